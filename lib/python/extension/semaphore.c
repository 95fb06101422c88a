/* SPDX-License-Identifier: Apache-2.0 */
/*
 * semaphore: the classes paxshm.Semaphore and paxshm.Permit. They are in C for the same reason as Lock.
 *
 * Each permit has a handle of its own. So every acquire takes one more permit, and any thread can release it, as with
 * threading.Semaphore. A Semaphore has a reference to each permit that it may have to release; a permit has none back.
 */
#include "lib/python/extension/module.h"

#include <structmember.h>
#include <sys/queue.h>

#include "lib/locks/handle.h"
#include "lib/python/extension/lock.h"
#include "lib/python/extension/session.h"
#include "lib/python/extension/type.h"

struct permit {
	PyObject base;
	paxshm_lock_handle *handle; /* NULL: released */
	struct session *session;    /* a reference, while it has the handle of a thread */
	PyObject *task_handle;      /* the capsule, while it has the handle of a task */
	unsigned long long token;
	unsigned long taker; /* identifies the thread or task that acquired it */
	bool of_block;       /* it stays in the list until its `with` block ends, even if it is released earlier */
	bool listed;
	LIST_ENTRY(permit) link;
	struct key key;
};

LIST_HEAD(permit_list, permit);

struct semaphore {
	PyObject base;
	struct permit_list permits; /* the latest first */
	double timeout;
	uint32_t limit;
	bool blocking;
	struct key key;
};

static PyObject *permit_type;

/* ---- Permit ---- */

static bool permit_is_ours(const struct permit *permit)
{
	return handle_check(permit->handle) == 0;
}

/* Gives up the list's reference. */
static void permit_unlist(struct permit *permit)
{
	LIST_REMOVE(permit, link);
	permit->listed = false;
	Py_DECREF((PyObject *)permit);
}

/* Returns what paxshm_lock_release() returns. In a forked child it has no effect, and returns 0. */
static int permit_give_back(struct permit *permit)
{
	paxshm_lock_handle *handle = permit->handle;
	int rc;

	permit->handle = NULL; /* before other threads run */
	WITHOUT_GIL(rc, paxshm_lock_release(handle));
	if (permit->session) {
		paxshm_lock_unref(handle);
		if (rc)
			session_drop_if_ended(permit->session);
		session_unref(permit->session);
	}
	Py_CLEAR(permit->task_handle);
	return rc == -EPERM ? 0 : rc;
}

/* Releases the permit unless that was done. */
static PyObject *permit_end(struct permit *permit, bool ends_block)
{
	Py_INCREF((PyObject *)permit);
	if (permit->listed && (ends_block || !permit->of_block))
		permit_unlist(permit);
	int rc = permit->handle ? permit_give_back(permit) : 0;
	PyObject *result = rc ? lock_raise_lost(rc, &permit->key) : convert_none();

	Py_DECREF((PyObject *)permit);
	return result;
}

static PyObject *raise_released(void)
{
	PyErr_SetString(PyExc_RuntimeError, "this Permit was released, or belongs to the parent process");
	return NULL;
}

static PyObject *permit_release(PyObject *self, PyObject *Py_UNUSED(arguments))
{
	struct permit *permit = (struct permit *)self;

	return permit->handle ? permit_end(permit, false) : raise_released();
}

static PyObject *permit_enter(PyObject *self, PyObject *Py_UNUSED(arguments))
{
	if (!permit_is_ours((struct permit *)self))
		return raise_released();
	Py_INCREF(self);
	return self;
}

static PyObject *permit_exit(PyObject *self, PyObject *Py_UNUSED(arguments))
{
	return permit_end((struct permit *)self, false);
}

static PyObject *permit_check(PyObject *self, PyObject *Py_UNUSED(arguments))
{
	const struct permit *permit = (struct permit *)self;

	if (!permit_is_ours(permit))
		return raise_released();
	int rc = paxshm_lock_check(permit->handle);

	return rc ? lock_raise_unchecked(rc, &permit->key) : convert_none();
}

static PyObject *get_number(PyObject *self, void *Py_UNUSED(closure))
{
	return PyLong_FromUnsignedLong(PAXSHM_PERMIT(((struct permit *)self)->token));
}

static PyObject *permit_new(PyTypeObject *Py_UNUSED(type), PyObject *Py_UNUSED(arguments),
			    PyObject *Py_UNUSED(keywords))
{
	PyErr_SetString(PyExc_TypeError, "only a Semaphore makes these objects");
	return NULL;
}

/* As the end of a claim: the program may believe that it still has the permit. */
static void permit_abandon(struct permit *permit)
{
	PyObject *type, *value, *traceback;
	bool ours = permit_is_ours(permit);

	PyErr_Fetch(&type, &value, &traceback);
	permit_give_back(permit);
	PyObject *key = ours ? PyBytes_FromStringAndSize(permit->key.bytes, (Py_ssize_t)permit->key.len) : NULL;

	if (key && PyErr_WarnFormat(PyExc_RuntimeWarning, 1,
				    "paxshm released a permit of %R because it and its Semaphore were garbage "
				    "collected: keep a reference to either",
				    key) < 0)
		PyErr_WriteUnraisable(key);
	Py_XDECREF(key);
	PyErr_Restore(type, value, traceback);
}

/* While the interpreter shuts down, permits stay held, as locks do: claim_end_all(). */
static void permit_dealloc(PyObject *self)
{
	if (((struct permit *)self)->handle && Py_IsInitialized())
		permit_abandon((struct permit *)self);
	type_free_object(self);
}

/* ---- Semaphore ---- */

/* Returns a permit without a handle, or NULL with an exception. */
static struct permit *permit_make(const struct semaphore *semaphore, unsigned long taker, bool of_block)
{
	struct permit *permit = (struct permit *)PyType_GenericAlloc((PyTypeObject *)permit_type, 0);

	if (permit) {
		permit->key = semaphore->key;
		permit->taker = taker;
		permit->of_block = of_block;
	}
	return permit;
}

static PyObject *permit_granted(struct semaphore *semaphore, struct permit *permit, paxshm_lock_handle *handle)
{
	permit->handle = handle;
	permit->token = handle->token;
	permit->listed = true;
	LIST_INSERT_HEAD(&semaphore->permits, permit, link);
	Py_INCREF((PyObject *)permit);
	return (PyObject *)permit;
}

/* Returns a handle that has a permit, or NULL with an exception. */
static paxshm_lock_handle *acquire_handle(struct session *session, const struct key *key, uint32_t limit,
					  const struct paxshm_acquire *how)
{
	struct paxshm_grant grant = PAXSHM_INIT(grant);
	paxshm_lock_handle *handle = NULL;
	int rc = paxshm_semaphore_ref(session->s, key->bytes, key->len, limit, &handle);

	if (rc == 0)
		RESTARTED(rc, paxshm_lock_acquire(handle, how, &grant));
	if (rc == 0)
		return handle;
	paxshm_lock_unref(handle);
	lock_raise_refused(session->s, rc, key, &grant);
	if (rc == -ENOTCONN)
		session_drop_if_ended(session);
	return NULL;
}

static PyObject *acquire(struct semaphore *semaphore, double timeout, bool of_block)
{
	uint64_t deadline_ns = deadline_after(timeout);
	struct paxshm_acquire how = lock_options(PAXSHM_PR, timeout, deadline_ns);
	struct permit *permit = permit_make(semaphore, (unsigned long)pthread_self(), of_block);

	if (!permit)
		return NULL;
	permit->session = session_ref(deadline_ns);
	if (permit->session) {
		paxshm_lock_handle *handle = acquire_handle(permit->session, &permit->key, semaphore->limit, &how);

		if (handle)
			return permit_granted(semaphore, permit, handle);
		session_unref(permit->session);
	}
	Py_DECREF((PyObject *)permit);
	return NULL;
}

/* Prefers the taker's latest permit, and then one of this process to one of its parent. */
static PyObject *release(struct semaphore *semaphore, unsigned long taker, bool of_block)
{
	struct permit *best = NULL;
	int best_rank = -1;

	for (struct permit *permit = LIST_FIRST(&semaphore->permits); permit; permit = LIST_NEXT(permit, link)) {
		int rank = 2 * (permit->taker == taker) + (handle_check(permit->handle) != -EPERM);

		if (permit->of_block == of_block && rank > best_rank) {
			best = permit;
			best_rank = rank;
		}
	}
	if (best)
		return permit_end(best, of_block);
	PyErr_SetString(PyExc_RuntimeError, "this Semaphore is released more often than it was acquired");
	return NULL;
}

static PyObject *semaphore_enter(PyObject *self, PyObject *Py_UNUSED(arguments))
{
	struct semaphore *semaphore = (struct semaphore *)self;

	return acquire(semaphore, semaphore->blocking ? semaphore->timeout : 0, true);
}

static PyObject *semaphore_exit(PyObject *self, PyObject *Py_UNUSED(arguments))
{
	return release((struct semaphore *)self, (unsigned long)pthread_self(), true);
}

static PyObject *semaphore_acquire(PyObject *self, PyObject *arguments, PyObject *keywords)
{
	struct semaphore *semaphore = (struct semaphore *)self;
	double timeout = semaphore->timeout;

	return convert_wait(arguments, keywords, semaphore->blocking, &timeout) ? acquire(semaphore, timeout, false)
										: NULL;
}

static PyObject *semaphore_release(PyObject *self, PyObject *Py_UNUSED(arguments))
{
	return release((struct semaphore *)self, (unsigned long)pthread_self(), false);
}

static PyObject *semaphore_task_granted(PyObject *self, PyObject *arguments)
{
	paxshm_lock_handle *handle;
	unsigned long task;
	PyObject *capsule;

	if (!PyArg_ParseTuple(arguments, "Ok", &capsule, &task) || !task_convert_handle(capsule, &handle))
		return NULL;
	struct permit *permit = permit_make((struct semaphore *)self, task, true);

	if (!permit)
		return NULL;
	Py_INCREF(capsule);
	permit->task_handle = capsule;
	return permit_granted((struct semaphore *)self, permit, handle);
}

static PyObject *semaphore_task_exit(PyObject *self, PyObject *arguments)
{
	unsigned long task;

	return PyArg_ParseTuple(arguments, "k", &task) ? release((struct semaphore *)self, task, true) : NULL;
}

static PyObject *get_key(PyObject *self, void *Py_UNUSED(closure))
{
	const struct key *key = &((struct semaphore *)self)->key;

	return PyBytes_FromStringAndSize(key->bytes, (Py_ssize_t)key->len);
}

static int semaphore_init(PyObject *self, PyObject *arguments, PyObject *keywords)
{
	static char *names[] = { "key", "limit", "timeout", "blocking", NULL };
	struct semaphore *semaphore = (struct semaphore *)self;
	int blocking = 1;
	long long limit;

	semaphore->timeout = -1;
	if (!PyArg_ParseTupleAndKeywords(arguments, keywords, "O&L|O&$p:Semaphore", names, convert_key, &semaphore->key,
					 &limit, convert_timeout, &semaphore->timeout, &blocking))
		return -1;
	if (limit < 1 || limit > PAXSHM_PERMITS_MAX) {
		PyErr_Format(PyExc_ValueError, "a semaphore has 1 to %d permits, not %lld", PAXSHM_PERMITS_MAX, limit);
		return -1;
	}
	semaphore->limit = (uint32_t)limit;
	semaphore->blocking = blocking;
	return 0;
}

static void semaphore_dealloc(PyObject *self)
{
	struct semaphore *semaphore = (struct semaphore *)self;

	while (!LIST_EMPTY(&semaphore->permits))
		permit_unlist(LIST_FIRST(&semaphore->permits));
	type_free_object(self);
}

/* ---- the types ---- */

static PyMethodDef permit_methods[] = {
	{ "__enter__", permit_enter, METH_NOARGS, NULL },
	{ "__exit__", permit_exit, METH_VARARGS, NULL },
	{ "release", permit_release, METH_NOARGS,
	  "release($self, /)\n--\n\nRelease this permit, from any thread. Raise LockLost if it was lost." },
	{ "check", permit_check, METH_NOARGS,
	  "check($self, /)\n--\n\nRaise LockLost if the permit was lost, and NoQuorum while this host is cut off." },
	{ 0 },
};

static PyMemberDef permit_members[] = {
	{ "token", T_ULONGLONG, offsetof(struct permit, token), READONLY, "The fencing token." },
	{ 0 },
};

static PyGetSetDef permit_attributes[] = {
	{ "number", get_number, NULL, "0 to limit - 1. No other holder has the same number.", NULL },
	{ 0 },
};

static PyMethodDef semaphore_methods[] = {
	{ "__enter__", semaphore_enter, METH_NOARGS, NULL },
	{ "__exit__", semaphore_exit, METH_VARARGS, NULL },
	{ "acquire", (PyCFunction)(void (*)(void))semaphore_acquire, METH_VARARGS | METH_KEYWORDS,
	  "acquire($self, /, timeout=None, blocking=None)\n--\n\n"
	  "Return one more Permit, or raise Timeout. None selects the setting of this object." },
	{ "release", semaphore_release, METH_NOARGS,
	  "release($self, /)\n--\n\nRelease a permit of acquire(): this thread's latest, or else another thread's." },
	{ "_task_granted", semaphore_task_granted, METH_VARARGS, "Return the Permit of a task's acquired handle." },
	{ "_task_exit", semaphore_task_exit, METH_VARARGS, "End the task's latest block." },
	{ 0 },
};

static PyMemberDef semaphore_members[] = {
	{ "limit", T_UINT, offsetof(struct semaphore, limit), READONLY, "The number of permits." },
	{ "timeout", T_DOUBLE, offsetof(struct semaphore, timeout), READONLY, "Seconds to wait. Below 0: no limit." },
	{ "blocking", T_BOOL, offsetof(struct semaphore, blocking), READONLY, "Whether an acquire waits for others." },
	{ 0 },
};

static PyGetSetDef semaphore_attributes[] = {
	{ "key", get_key, NULL, "The key, as bytes.", NULL },
	{ 0 },
};

static const char semaphore_doc[] = "Semaphore(key, limit, timeout=-1, *, blocking=True)\n--\n\n"
				    "At most `limit` holders in the cluster, each with a Permit of its own number.\n\n"
				    "Each acquire takes one more permit, and any thread may release it.\n"
				    "An acquire raises Timeout after timeout seconds, or at once if blocking is false.";

int semaphore_add_types(PyObject *module)
{
	PyType_Slot permit_slots[] = {
		{ Py_tp_new, permit_new },
		{ Py_tp_dealloc, permit_dealloc },
		{ Py_tp_methods, permit_methods },
		{ Py_tp_members, permit_members },
		{ Py_tp_getset, permit_attributes },
		{ Py_tp_doc, "One permit of a Semaphore. A with statement releases it." },
		{ 0 },
	};
	PyType_Slot semaphore_slots[] = {
		{ Py_tp_new, PyType_GenericNew },     { Py_tp_init, semaphore_init },
		{ Py_tp_dealloc, semaphore_dealloc }, { Py_tp_methods, semaphore_methods },
		{ Py_tp_members, semaphore_members }, { Py_tp_getset, semaphore_attributes },
		{ Py_tp_doc, (void *)semaphore_doc }, { 0 },
	};

	permit_type = type_add(module, "paxshm.Permit", sizeof(struct permit), 0, permit_slots);
	if (!permit_type)
		return -1;
	Py_INCREF(permit_type);
	PyObject *type =
		type_add(module, "paxshm.Semaphore", sizeof(struct semaphore), Py_TPFLAGS_BASETYPE, semaphore_slots);

	return type ? 0 : -1;
}
