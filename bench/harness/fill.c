/* SPDX-License-Identifier: Apache-2.0 */
#include "bench/harness/fill.h"

#include <stdio.h>
#include <string.h>

#include "bench/harness/client.h"
#include "bench/harness/sync.h"

#define FILLERS 16u

size_t fill_key(char key[KEY_BYTES], unsigned i)
{
	char name[24];

	snprintf(name, sizeof(name), "%08u.nc", i);
	return key_path(key, i, name);
}

static bool take_lock(struct worker *w, const struct fill_keys *k, const char *key, paxshm_lock_handle **ret)
{
	const struct client *cl = w->own;

	return client_ref(w, cl->home, key, ret) == 0 && client_acquire(w, *ret) &&
	       (!k->release || client_release(w, *ret));
}

static bool take_name(struct worker *w, const char *key, paxshm_lock_handle **ret)
{
	struct paxshm_name_report ready = PAXSHM_INIT(ready);
	const struct client *cl = w->own;
	int rc = paxshm_name_ref(cl->home, key, strlen(key), ret);

	ready.state = PAXSHM_NAME_READY;
	if (rc == 0 && !client_acquire(w, *ret))
		return false;
	if (rc == 0)
		rc = paxshm_name_report(*ret, &ready, NULL);
	if (rc)
		worker_fail(w, "name: %s", paxshm_strerror(rc));
	return rc == 0;
}

void fill_begin(struct worker *w, const void *with)
{
	const struct fill_keys *k = with;
	int host = (int)(k->host + (k->hosts ? w->index % k->hosts : 0));
	char key[KEY_BYTES];

	if (!client_open_at(w, k->cluster, host, ROLE_ANY, (k->to - k->from) / w->n + 1))
		return;
	struct client *cl = w->own;

	for (unsigned i = k->from + w->index; i < k->to; i += w->n, cl->n_locks++) {
		paxshm_lock_handle **lock = &cl->lock[cl->n_locks];

		fill_key(key, i);
		if (!(k->names ? take_name(w, key, lock) : take_lock(w, k, key, lock)))
			return;
	}
}

void fill_close(struct worker *w, const void *with)
{
	const struct fill_keys *k = with;
	const struct client *cl = w->own;

	for (unsigned i = 0; cl && !k->release && i < cl->n_locks; i++)
		client_release(w, cl->lock[i]);
	client_end(w, with);
}

int fill_start(struct fill *f, const struct fill_keys *keys)
{
	struct group_plan plan = { .name = "fill",
				   .n = MAX(1u, MIN(FILLERS, keys->to - keys->from)),
				   .begin = fill_begin,
				   .end = fill_close,
				   .with = &f->keys };
	uint64_t begun = now_ns();

	*f = (struct fill){ .keys = *keys };
	int rc = group_start(&f->group, &plan);
	if (rc < 0)
		snprintf(f->why, sizeof(f->why), "the processes that hold locks did not start");
	else if (group_errors(&f->group, f->why))
		rc = -EIO;
	f->took_ns = now_ns() - begun;
	return rc;
}

void fill_end(struct fill *f)
{
	group_stop(&f->group);
}
