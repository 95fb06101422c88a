/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lock: the class paxshm.Lock. Acquire and release are in C, so that no KeyboardInterrupt can come between a grant and
 * the `with` block that will release it.
 *
 * The library's uncontended path (local_lock.h) waits for no holder and no answer, so it keeps the GIL. A thread that
 * gave up the GIL would wait 5 ms for it whenever another thread computes.
 */
#include "lib/python/extension/module.h"

#include <structmember.h>

#include "lib/locks/lock.h"
#include "lib/python/extension/claim.h"
#include "lib/python/extension/lock.h"
#include "lib/python/extension/type.h"

/* METH_FASTCALL, which saves the tuple of arguments, and the first Python 3 that has it in the stable ABI. */
#define FASTCALL 0x80
#define FASTCALL_MINOR 10

struct lock {
	PyObject base;
	struct claim_list claims;
	PyObject *weak_references;
	double timeout;
	uint32_t mode;
	bool blocking;
	struct key key; /* len 0: __init__() was not called */
};

/* What acquire() returns. */
struct acquired {
	PyObject base;
	struct lock *lock;
};

PyObject *lock_type;
static PyObject *acquired_type;
static PyObject *task_lookup; /* Lock → what the running task holds of it, or None. NULL: no task has used a Lock */

/* ---- acquire ---- */

/* Returns a reference to the session of the holder's handle, or NULL with an exception. */
static struct session *holder_bind(struct holder *holder, const struct key *key, uint64_t deadline_ns)
{
	if (!holder->depth && !session_open(deadline_ns))
		return NULL;
	if (holder->depth) { /* also if a signal handler has just acquired the lock */
		holder->session->refs++;
		return holder->session;
	}
	struct session *session = session_ref(deadline_ns);

	if (!session || holder->generation == session_generation)
		return session;
	int rc = paxshm_lock_ref(session->s, key->bytes, key->len, &holder->handle);

	if (rc) {
		session_finish(session, rc, key);
		return NULL;
	}
	holder->session = session;
	holder->generation = session_generation;
	return session;
}

/* Reads only shared memory, because the caller's time is up. `holder` NULL: the tables tell. */
static PyObject *raise_timeout(paxshm_session *s, int rc, const struct key *key, const struct paxshm_who *holder)
{
	struct paxshm_lock_info info = PAXSHM_INIT(info);
	const char *obstacle = holder ? NULL : paxshm_obstacle(s);
	const char *reason = holder ? "not free" : paxshm_strerror(rc);
	char text[128];

	if (obstacle || paxshm_look(s, key->bytes, key->len, &info) != 0)
		return convert_error(rc, obstacle ? obstacle : reason, key, holder);
	snprintf(text, sizeof(text), "%s (%u of %u permits are taken)", reason, info.holders, info.limit);
	return convert_error(rc, info.limit ? text : reason, key, holder ? holder : &info.owner);
}

PyObject *lock_raise_refused(paxshm_session *s, int rc, const struct key *key, const struct paxshm_grant *grant)
{
	const char *obstacle = rc == -ENETUNREACH ? paxshm_obstacle(s) : NULL;

	if (rc == -ETIMEDOUT || rc == -EBUSY)
		return raise_timeout(s, rc, key, rc == -EBUSY ? &grant->holder : NULL);
	if (rc == -ESTALE)
		return convert_error(rc, "the lock was lost: release it before you acquire it again", key, NULL);
	return convert_error(rc, obstacle ? obstacle : paxshm_strerror(rc), key, NULL);
}

struct paxshm_acquire lock_options(uint32_t mode, double timeout, uint64_t deadline_ns)
{
	struct paxshm_acquire how = PAXSHM_INIT(how);

	how.mode = mode;
	if (timeout == 0) {
		how.flags = PAXSHM_NOWAIT;
		how.no_quorum = PAXSHM_RETURN;
	} else {
		how.deadline_ns = deadline_ns;
	}
	return how;
}

/* Returns 0; -EINTR: a signal came; or another error, with an exception. */
static int acquire_once(struct lock *lock, const struct paxshm_acquire *how, uint64_t deadline_ns)
{
	struct paxshm_grant grant = PAXSHM_INIT(grant);
	struct claim *claim = claim_get(&lock->claims, &lock->key);
	struct session *session = claim ? holder_bind(claim->holder, &lock->key, deadline_ns) : NULL;
	int rc;

	if (!session)
		return -ENOTCONN;
	paxshm_lock_handle *handle = claim->holder->handle;

	WITHOUT_GIL(rc, paxshm_lock_acquire(handle, how, &grant));
	if (rc == 0)
		claim_acquired(claim);
	else if (rc != -EINTR)
		lock_raise_refused(session->s, rc, &lock->key, &grant);
	session_finish(session, rc == -EINTR ? 0 : rc, &lock->key);
	return rc;
}

static __attribute__((noinline)) bool acquire_waiting(struct lock *lock, double timeout)
{
	uint64_t deadline_ns = deadline_after(timeout);
	struct paxshm_acquire how = lock_options(lock->mode, timeout, deadline_ns);
	int rc;

	do
		rc = acquire_once(lock, &how, deadline_ns);
	while (rc == -EINTR && PyErr_CheckSignals() == 0);
	return rc == 0;
}

/* Returns false with an exception. */
static inline bool acquire(struct lock *lock, double timeout, bool blocking)
{
	struct claim *claim = claim_find(&lock->claims);

	if (RARELY(!claim) && !(claim = claim_get(&lock->claims, &lock->key)))
		return false;
	const struct holder *holder = claim->holder;

	if (holder->generation != session_generation || handle_check(holder->handle) ||
	    lock_acquire_at_once(holder->handle, lock->mode, NULL) != LOCAL_LOCK_OWNED)
		return acquire_waiting(lock, blocking ? timeout : 0);
	claim_acquired(claim);
	return true;
}

static PyObject *lock_enter(PyObject *self, PyObject *Py_UNUSED(arguments))
{
	struct lock *lock = (struct lock *)self;

	if (!acquire(lock, lock->timeout, lock->blocking))
		return NULL;
	Py_INCREF(self);
	return self;
}

static PyObject *lock_acquire(PyObject *self, PyObject *arguments, PyObject *keywords)
{
	struct lock *lock = (struct lock *)self;
	double seconds = lock->timeout;

	if (!convert_wait(arguments, keywords, lock->blocking, &seconds))
		return NULL;
	PyObject *acquired = PyType_GenericAlloc((PyTypeObject *)acquired_type, 0);

	if (!acquired)
		return NULL;
	Py_INCREF(self);
	((struct acquired *)acquired)->lock = lock;
	if (!acquire(lock, seconds, true))
		Py_CLEAR(acquired);
	return acquired;
}

/* ---- several at once ---- */

struct many {
	PyObject *locks; /* a tuple of Lock objects */
	size_t n;
	struct claim **claims;
	paxshm_lock_handle **handles;
	struct paxshm_grant *grants;
};

static struct lock *many_lock(const struct many *m, size_t i)
{
	return (struct lock *)PyTuple_GetItem(m->locks, (Py_ssize_t)i);
}

/* Finds the calling thread's handles. Returns how many it found, each with a reference to its session; fewer than all
 * with an exception. */
static size_t many_bind(struct many *m, uint64_t deadline_ns)
{
	for (size_t i = 0; i < m->n; i++) {
		struct lock *lock = many_lock(m, i);

		m->claims[i] = claim_get(&lock->claims, &lock->key);
		if (!m->claims[i] || !holder_bind(m->claims[i]->holder, &lock->key, deadline_ns))
			return i;
		m->handles[i] = m->claims[i]->holder->handle;
		m->grants[i] = (struct paxshm_grant)PAXSHM_INIT(m->grants[i]);
	}
	return m->n;
}

static void many_raise(const struct many *m, int rc)
{
	size_t i = m->n - 1;

	while (i && !m->grants[i].flags)
		i--;
	struct session *session = m->claims[i]->holder->session;

	lock_raise_refused(session->s, rc, &many_lock(m, i)->key, &m->grants[i]);
	if (rc == -ENOTCONN)
		session_drop_if_ended(session);
}

/* As acquire_once(). */
static int many_acquire_once(struct many *m, const struct paxshm_acquire *how, uint64_t deadline_ns)
{
	size_t bound = many_bind(m, deadline_ns);
	int rc = -ENOTCONN;

	if (bound == m->n) {
		WITHOUT_GIL(rc, paxshm_lock_many(m->handles, m->n, how, m->grants));
		if (rc && rc != -EINTR)
			many_raise(m, rc);
	}
	for (size_t i = 0; i < bound; i++) {
		if (rc == 0)
			claim_acquired(m->claims[i]);
		session_unref(m->claims[i]->holder->session);
	}
	return rc;
}

static void many_acquire(struct many *m, double timeout)
{
	uint64_t deadline_ns = deadline_after(timeout);
	struct paxshm_acquire how = lock_options(many_lock(m, 0)->mode, timeout, deadline_ns);

	while (many_acquire_once(m, &how, deadline_ns) == -EINTR && PyErr_CheckSignals() == 0)
		;
}

static PyObject *acquire_many(PyObject *Py_UNUSED(module), PyObject *arguments)
{
	struct many m;
	double timeout;

	if (!PyArg_ParseTuple(arguments, "O!O&", &PyTuple_Type, &m.locks, convert_timeout, &timeout))
		return NULL;
	m.n = (size_t)PyTuple_Size(m.locks);
	if (!m.n)
		return convert_none();
	for (size_t i = 0; i < m.n; i++)
		if (!PyType_IsSubtype(Py_TYPE((PyObject *)many_lock(&m, i)), (PyTypeObject *)lock_type))
			return PyErr_Format(PyExc_TypeError, "item %zu is no Lock", i);
	m.claims = calloc(m.n, sizeof(struct claim *));
	m.handles = calloc(m.n, sizeof(paxshm_lock_handle *));
	m.grants = calloc(m.n, sizeof(*m.grants));
	if (m.claims && m.handles && m.grants)
		many_acquire(&m, timeout);
	else
		PyErr_NoMemory();
	free(m.claims);
	free(m.handles);
	free(m.grants);
	return PyErr_Occurred() ? NULL : convert_none();
}

/* ---- release ---- */

static PyObject *raise_not_held(void)
{
	PyErr_SetString(PyExc_RuntimeError, "this thread has not acquired this Lock");
	return NULL;
}

PyObject *lock_raise_lost(int rc, const struct key *key)
{
	if (rc == -ENETUNREACH)
		return convert_error(
			-ESTALE, "the lock may have been lost: this host has no quorum (see paxctl status)", key, NULL);
	return convert_error(rc,
			     rc == -ESTALE
				     ? "the lock was lost: this host was cut off for longer than its lease, or its "
				       "agent ended"
				     : paxshm_strerror(rc),
			     key, NULL);
}

PyObject *lock_raise_unchecked(int rc, const struct key *key)
{
	return rc == -ENETUNREACH ? convert_error(rc, paxshm_strerror(rc), key, NULL) : lock_raise_lost(rc, key);
}

static struct claim *held_claim(PyObject *self)
{
	struct claim *claim = claim_find(&((struct lock *)self)->claims);

	return claim && claim->count ? claim : NULL;
}

static PyObject *lock_exit(PyObject *self, PyObject *Py_UNUSED(arguments))
{
	struct lock *lock = (struct lock *)self;
	struct claim *claim = held_claim(self);

	if (!claim)
		return claim_release_inherited(&lock->claims) ? convert_none() : raise_not_held();
	int rc = claim_release(claim);

	return rc ? lock_raise_lost(rc, &lock->key) : convert_none();
}

static PyObject *lock_exit_fast(PyObject *self, PyObject *const *Py_UNUSED(arguments), Py_ssize_t Py_UNUSED(count))
{
	return lock_exit(self, NULL);
}

static PyObject *lock_release(PyObject *self, PyObject *arguments, PyObject *keywords)
{
	static char *names[] = { "force", NULL };
	int force = 0, failure = 0;

	if (!PyArg_ParseTupleAndKeywords(arguments, keywords, "|p:release", names, &force))
		return NULL;
	if (!force)
		return lock_exit(self, NULL);
	for (struct claim *claim; (claim = held_claim(self));) {
		int rc = claim_release(claim);

		failure = failure ? failure : rc;
	}
	return failure ? lock_raise_lost(failure, &((struct lock *)self)->key) : convert_none();
}

/* ---- what the calling thread or task holds ---- */

static PyObject *set_task_lookup(PyObject *Py_UNUSED(module), PyObject *function)
{
	Py_INCREF(function);
	Py_XDECREF(task_lookup);
	task_lookup = function;
	return convert_none();
}

/* For a Lock that the calling thread has not acquired: the attribute of the running task's acquisition. If there is
 * none either, `otherwise` gives the result. */
static PyObject *of_task(PyObject *self, const char *attribute, PyObject *(*otherwise)(void))
{
	PyObject *held = task_lookup ? PyObject_CallFunctionObjArgs(task_lookup, self, NULL) : convert_none();

	if (!held)
		return NULL;
	PyObject *value = held == Py_None ? otherwise() : PyObject_GetAttrString(held, attribute);

	Py_DECREF(held);
	return value;
}

static PyObject *new_false(void)
{
	return PyBool_FromLong(0);
}

static PyObject *new_zero(void)
{
	return PyLong_FromLong(0);
}

static PyObject *lock_check(PyObject *self, PyObject *Py_UNUSED(arguments))
{
	const struct claim *claim = held_claim(self);

	if (!claim) {
		PyObject *check = of_task(self, "check", raise_not_held);
		PyObject *result = check ? PyObject_CallObject(check, NULL) : NULL;

		Py_XDECREF(check);
		return result;
	}
	int rc = paxshm_lock_check(claim->holder->handle);

	return rc ? lock_raise_unchecked(rc, &((struct lock *)self)->key) : convert_none();
}

paxshm_lock_handle *lock_thread_handle(PyObject *self, struct key *ret_key)
{
	const struct claim *claim = held_claim(self);

	*ret_key = ((struct lock *)self)->key;
	return claim ? claim->holder->handle : NULL;
}

PyObject *lock_task_handle(PyObject *self)
{
	return of_task(self, "handle", raise_not_held);
}

static PyObject *get_is_locked(PyObject *self, void *Py_UNUSED(closure))
{
	const struct claim *claim = held_claim(self);

	return claim ? PyBool_FromLong(paxshm_lock_check(claim->holder->handle) != -ESTALE)
		     : of_task(self, "is_locked", new_false);
}

static PyObject *get_lock_counter(PyObject *self, void *Py_UNUSED(closure))
{
	const struct claim *claim = held_claim(self);

	return claim ? PyLong_FromSize_t(claim->count) : of_task(self, "lock_counter", new_zero);
}

static PyObject *get_token(PyObject *self, void *Py_UNUSED(closure))
{
	const struct claim *claim = held_claim(self);

	return claim ? PyLong_FromUnsignedLongLong(claim->holder->handle->token)
		     : of_task(self, "token", raise_not_held);
}

static PyObject *get_owner_died(PyObject *self, void *Py_UNUSED(closure))
{
	const struct claim *claim = held_claim(self);

	return claim ? PyBool_FromLong(claim->holder->handle->died) : of_task(self, "owner_died", raise_not_held);
}

PyMethodDef lock_functions[] = {
	{ "acquire_many", acquire_many, METH_VARARGS, "Acquire a tuple of Lock objects of one mode, all or none." },
	{ "set_task_lookup", set_task_lookup, METH_O, "Set the function that finds what the running task holds." },
	{ 0 },
};

/* ---- settings ---- */

static PyObject *get_key(PyObject *self, void *Py_UNUSED(closure))
{
	const struct key *key = &((struct lock *)self)->key;

	return PyBytes_FromStringAndSize(key->bytes, (Py_ssize_t)key->len);
}

static PyObject *get_shared(PyObject *self, void *Py_UNUSED(closure))
{
	return PyBool_FromLong(((struct lock *)self)->mode == PAXSHM_PR);
}

static PyObject *get_timeout(PyObject *self, void *Py_UNUSED(closure))
{
	return PyFloat_FromDouble(((struct lock *)self)->timeout);
}

static PyObject *get_blocking(PyObject *self, void *Py_UNUSED(closure))
{
	return PyBool_FromLong(((struct lock *)self)->blocking);
}

static int refuse_deletion(void)
{
	PyErr_SetString(PyExc_AttributeError, "this attribute cannot be deleted");
	return -1;
}

static int set_timeout(PyObject *self, PyObject *value, void *Py_UNUSED(closure))
{
	if (!value)
		return refuse_deletion();
	return convert_timeout(value, &((struct lock *)self)->timeout) ? 0 : -1;
}

static int set_blocking(PyObject *self, PyObject *value, void *Py_UNUSED(closure))
{
	int blocking = value ? PyObject_IsTrue(value) : refuse_deletion();

	if (blocking < 0)
		return -1;
	((struct lock *)self)->blocking = blocking;
	return 0;
}

/* ---- the types ---- */

static int lock_init(PyObject *self, PyObject *arguments, PyObject *keywords)
{
	static char *names[] = { "key", "timeout", "shared", "blocking", NULL };
	struct lock *lock = (struct lock *)self;
	int shared = 0, blocking = 1;

	if (!LIST_EMPTY(&lock->claims)) {
		PyErr_SetString(PyExc_RuntimeError, "a Lock that was used cannot be initialized again");
		return -1;
	}
	lock->timeout = -1;
	if (!PyArg_ParseTupleAndKeywords(arguments, keywords, "O&|O&$pp:Lock", names, convert_key, &lock->key,
					 convert_timeout, &lock->timeout, &shared, &blocking))
		return -1;
	lock->mode = shared ? PAXSHM_PR : PAXSHM_EX;
	lock->blocking = blocking;
	return 0;
}

static void lock_dealloc(PyObject *self)
{
	struct lock *lock = (struct lock *)self;

	if (lock->weak_references)
		PyObject_ClearWeakRefs(self);
	claim_end_all(&lock->claims);
	type_free_object(self);
}

static PyMethodDef lock_methods[] = {
	{ "__exit__", lock_exit, METH_VARARGS, NULL }, /* first: see lock_add_types() */
	{ "__enter__", lock_enter, METH_NOARGS, NULL },
	{ "acquire", (PyCFunction)(void (*)(void))lock_acquire, METH_VARARGS | METH_KEYWORDS,
	  "acquire($self, /, timeout=None, blocking=None)\n--\n\n"
	  "Acquire the lock, or raise Timeout. None selects the setting of this object.\n"
	  "The result is true, and releases the lock if it is used in a with statement." },
	{ "release", (PyCFunction)(void (*)(void))lock_release, METH_VARARGS | METH_KEYWORDS,
	  "release($self, /, force=False)\n--\n\n"
	  "Undo one acquire of this thread, or with force all of them. Raise LockLost if the lock was lost." },
	{ "check", lock_check, METH_NOARGS,
	  "check($self, /)\n--\n\nRaise LockLost if the lock was lost, and NoQuorum while this host is cut off." },
	{ 0 },
};

static PyGetSetDef lock_attributes[] = {
	{ "is_locked", get_is_locked, NULL, "Whether this thread has acquired the lock and has not lost it.", NULL },
	{ "lock_counter", get_lock_counter, NULL, "How many releases this thread owes.", NULL },
	{ "token", get_token, NULL, "The fencing token of this thread's acquisition.", NULL },
	{ "owner_died", get_owner_died, NULL, "Whether the last exclusive holder died with the lock.", NULL },
	{ "key", get_key, NULL, "The key, as bytes.", NULL },
	{ "shared", get_shared, NULL, "Whether several holders are allowed.", NULL },
	{ "timeout", get_timeout, set_timeout, "Seconds that an acquire waits. Below 0: no limit.", NULL },
	{ "blocking", get_blocking, set_blocking, "Whether an acquire waits for another holder.", NULL },
	{ 0 },
};

/* Older interpreters than Python 3.9 ignore this, and allow no weak reference. */
static PyMemberDef lock_members[] = {
	{ "__weaklistoffset__", T_PYSSIZET, offsetof(struct lock, weak_references), READONLY, NULL },
	{ 0 },
};

static const char lock_doc[] = "Lock(key, timeout=-1, *, shared=False, blocking=True)\n--\n\n"
			       "A lock that all processes of the cluster know by its key: a str, bytes or a path.\n\n"
			       "Threads exclude each other, and so do tasks in `async with`.\n"
			       "A thread or task that holds the lock may acquire it again.\n"
			       "An acquire raises Timeout after timeout seconds, or at once if blocking is false.\n"
			       "With shared, the lock admits other shared holders.";

static PyObject *acquired_enter(PyObject *self, PyObject *Py_UNUSED(arguments))
{
	PyObject *lock = (PyObject *)((struct acquired *)self)->lock;

	Py_INCREF(lock);
	return lock;
}

static PyObject *acquired_exit(PyObject *self, PyObject *arguments)
{
	return lock_exit((PyObject *)((struct acquired *)self)->lock, arguments);
}

static PyObject *acquired_new(PyTypeObject *Py_UNUSED(type), PyObject *Py_UNUSED(arguments),
			      PyObject *Py_UNUSED(keywords))
{
	PyErr_SetString(PyExc_TypeError, "only Lock.acquire() makes these objects");
	return NULL;
}

static void acquired_dealloc(PyObject *self)
{
	Py_XDECREF((PyObject *)((struct acquired *)self)->lock);
	type_free_object(self);
}

static PyMethodDef acquired_methods[] = {
	{ "__enter__", acquired_enter, METH_NOARGS, NULL },
	{ "__exit__", acquired_exit, METH_VARARGS, NULL },
	{ 0 },
};

int lock_add_types(PyObject *module)
{
	PyType_Slot lock_slots[] = {
		{ Py_tp_new, PyType_GenericNew }, { Py_tp_init, lock_init },
		{ Py_tp_dealloc, lock_dealloc },  { Py_tp_methods, lock_methods },
		{ Py_tp_members, lock_members },  { Py_tp_getset, lock_attributes },
		{ Py_tp_doc, (void *)lock_doc },  { 0 },
	};
	PyType_Slot acquired_slots[] = {
		{ Py_tp_new, acquired_new },
		{ Py_tp_dealloc, acquired_dealloc },
		{ Py_tp_methods, acquired_methods },
		{ 0 },
	};

	if (type_python_minor() >= FASTCALL_MINOR)
		lock_methods[0] =
			(PyMethodDef){ "__exit__", (PyCFunction)(void (*)(void))lock_exit_fast, FASTCALL, NULL };
	lock_type = type_add(module, "paxshm.Lock", sizeof(struct lock), Py_TPFLAGS_BASETYPE, lock_slots);
	if (!lock_type)
		return -1;
	Py_INCREF(lock_type);
	acquired_type = type_add(module, "paxshm._paxshm.Acquired", sizeof(struct acquired), 0, acquired_slots);
	Py_XINCREF(acquired_type);
	return acquired_type ? 0 : -1;
}
