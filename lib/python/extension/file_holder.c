/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/python/extension/file_holder.h"

#include <pthread.h>

#include "lib/python/extension/own_pid.h"

LIST_HEAD(file_holder_list, file_holder);

static struct file_holder_list holders;

void file_holder_add(struct file_holder *holder, PyObject *owner, void (*abandon)(PyObject *owner))
{
	file_holder_remove(holder);
	holder->owner = owner;
	holder->abandon = abandon;
	holder->thread = pthread_self();
	holder->pid = own_pid();
	LIST_INSERT_HEAD(&holders, holder, link);
}

void file_holder_remove(struct file_holder *holder)
{
	if (holder->owner)
		LIST_REMOVE(holder, link);
	holder->owner = NULL;
}

static bool is_bound_to_this_thread(const struct file_holder *holder)
{
	return !holder->any_thread_releases && pthread_equal(holder->thread, pthread_self());
}

static bool has_key(const struct file_holder *holder, const struct key *key)
{
	return holder->key.len == key->len && memcmp(holder->key.bytes, key->bytes, key->len) == 0;
}

bool file_holder_exists(const struct key *key)
{
	for (const struct file_holder *holder = LIST_FIRST(&holders); holder; holder = LIST_NEXT(holder, link))
		if (is_bound_to_this_thread(holder) && has_key(holder, key) && holder->pid == own_pid())
			return true;
	return false;
}

/* Abandons a holder, and returns the head of the list, from which the caller must restart. Other threads run during a
 * release, and may drop the owner or change the list. */
static struct file_holder *abandon(const struct file_holder *holder)
{
	PyObject *owner = holder->owner;

	Py_INCREF(owner);
	holder->abandon(owner);
	Py_DECREF(owner);
	return LIST_FIRST(&holders);
}

void file_holder_abandon_all(PyObject *running)
{
	const struct file_holder *holder = LIST_FIRST(&holders);

	while (holder) {
		if (convert_has_thread(running, holder->thread))
			holder = LIST_NEXT(holder, link);
		else
			holder = abandon(holder);
	}
}

void file_holder_abandon_inherited(void)
{
	const struct file_holder *holder = LIST_FIRST(&holders);

	while (holder) {
		if (holder->pid == own_pid())
			holder = LIST_NEXT(holder, link);
		else
			holder = abandon(holder);
	}
}
