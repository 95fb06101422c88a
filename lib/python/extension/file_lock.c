/* SPDX-License-Identifier: Apache-2.0 */
/*
 * file_lock: the part of paxshm.FileLock that Ctrl-C must not interrupt. paxshm/_file_lock.py takes the two locks and
 * puts them into a Hold. This file counts the acquisitions, and empties the Hold after the last release or a failed
 * attempt.
 *
 * A Hold has a handle of its own, as it has a descriptor of its own. So two objects for one file exclude each other
 * even in one thread, and any thread can release.
 */
#include "lib/python/extension/module.h"

#include <fcntl.h>
#include <structmember.h>
#include <sys/file.h>
#include <sys/stat.h>

#include "lib/file/file_system.h"
#include "lib/locks/lock.h"
#include "lib/python/extension/file_holder.h"
#include "lib/python/extension/lock.h"
#include "lib/python/extension/own_pid.h"
#include "lib/python/extension/type.h"
#include "lib/session/session.h"

struct locks {
	struct session *session;    /* a reference, while there is a handle */
	paxshm_lock_handle *handle; /* NULL: the cluster's lock is not held */
	int fd;                     /* of the lock file; -1: none */
	char *created;              /* its path, if O_EXCL has created it; else NULL */
	struct key key;
};

struct hold {
	PyObject base;
	struct locks locks;
	size_t count; /* acquisitions that are not released yet */
	/* The thread whose attempt is under way, or 0. Other threads that share this Hold wait for its outcome. */
	uint64_t taker;
	bool unwanted; /* set by another thread: ends the wait in lock() within a second */
	pid_t pid;
	struct file_holder holder;
};

static PyObject *hold_type;
static thread_local const struct hold *queued; /* the Hold for which this thread waits in the library */

/* ---- Hold ---- */

/* Returns the Hold, which it first resets in a forked child, because a child holds nothing. The child closes its
 * descriptor without LOCK_UN, which would release its parent's flock. */
static struct hold *hold_in_this_process(PyObject *self)
{
	struct hold *hold = (struct hold *)self;

	if (hold->pid != own_pid()) {
		if (hold->pid && hold->locks.fd >= 0)
			close(hold->locks.fd);
		free(hold->locks.created);
		file_holder_remove(&hold->holder);
		*hold = (struct hold){ .base = hold->base, .locks.fd = -1, .pid = own_pid() };
	}
	return hold;
}

/* Removes the lock file where flock does not exist, because a file that O_EXCL created is then itself the lock. It
 * leaves a file that somebody has replaced. */
static void remove_marker(const struct locks *locks)
{
	struct stat ours, present;

	if (!locks->created)
		return;
	bool lacks_flock = flock(locks->fd, LOCK_UN) < 0 && errno == ENOSYS;

	if (!lacks_flock)
		return;
	if (fstat(locks->fd, &ours) == 0 && lstat(locks->created, &present) == 0 && ours.st_ino == present.st_ino)
		unlink(locks->created);
}

/* It unlocks explicitly, because close() alone would keep the flock if a child has a copy of the descriptor. */
static void release_file(const struct locks *locks)
{
	PyThreadState *saved_state = PyEval_SaveThread();

	remove_marker(locks);
	flock(locks->fd, LOCK_UN);
	close(locks->fd);
	PyEval_RestoreThread(saved_state);
}

/* Releases both locks. Raises an exception if the cluster's lock was lost, unless `quietly`. */
static void hold_empty(struct hold *hold, bool quietly)
{
	struct locks locks = hold->locks;
	int rc;

	hold->locks = (struct locks){ .fd = -1 }; /* this must precede the release of the GIL */
	hold->count = 0;
	file_holder_remove(&hold->holder);
	if (locks.fd >= 0)
		release_file(&locks);
	free(locks.created);
	if (!locks.handle)
		return;
	if (quietly)
		WITHOUT_GIL(rc, session_release_unconfirmed(locks.handle));
	else
		rc = session_release(locks.handle);
	paxshm_lock_unref(locks.handle);
	if (rc)
		session_drop_if_ended(locks.session);
	session_unref(locks.session);
	if (rc && !quietly)
		lock_raise_lost(rc, &locks.key);
}

static void hold_abandon(PyObject *self)
{
	hold_empty(hold_in_this_process(self), true);
}

/* The holder is recorded at once, so that a signal handler that now wants the file gets an error and does not hang. */
static void hold_granted(struct hold *hold, struct session *session, paxshm_lock_handle *handle, const struct key *key)
{
	hold->locks.session = session;
	hold->locks.handle = handle;
	hold->locks.key = hold->holder.key = *key;
	file_holder_add(&hold->holder, &hold->base, hold_abandon);
}

bool file_lock_wait_is_unwanted(void)
{
	return queued && __atomic_load_n(&queued->unwanted, __ATOMIC_RELAXED);
}

/* Returns 1 if a signal handler has acquired the FileLock, and has kept it; else as paxshm_lock_acquire(). */
static int acquire_once(const struct hold *hold, paxshm_lock_handle *handle, const struct paxshm_acquire *how,
			struct paxshm_grant *grant)
{
	int rc;

	if (hold->count)
		return 1;
	if (hold->unwanted)
		return -ECANCELED;
	queued = hold;
	WITHOUT_GIL(rc, paxshm_lock_acquire(handle, how, grant));
	queued = NULL;
	return rc;
}

static PyObject *hold_lock(PyObject *self, PyObject *arguments)
{
	struct hold *hold = hold_in_this_process(self);
	struct paxshm_grant grant = PAXSHM_INIT(grant);
	paxshm_lock_handle *handle = NULL;
	struct key key;
	double timeout;
	int is_first = 0;

	if (!PyArg_ParseTuple(arguments, "O&O&|p", convert_key, &key, convert_timeout, &timeout, &is_first))
		return NULL;
	uint64_t deadline_ns;

	if (session_prepare(&key, timeout, &deadline_ns) < 0)
		return NULL;
	struct paxshm_acquire how = lock_options(PAXSHM_EX, timeout, deadline_ns, is_first);
	struct session *session = session_ref(deadline_ns);

	if (!session)
		return NULL;
	int rc = paxshm_lock_ref(session->s, key.bytes, key.len, &handle);
	bool taken = false;

	if (rc == 0 && !hold->count && !hold->unwanted)
		WITHOUT_GIL(taken, lock_acquire_if_free(handle, PAXSHM_EX));
	if (rc == 0 && !taken)
		WATCHING_SIGNALS(rc, rc = acquire_once(hold, handle, &how, &grant));
	if (rc == 0) {
		hold_granted(hold, session, handle, &key);
		return convert_none();
	}
	paxshm_lock_unref(handle);
	if (rc < 0)
		lock_raise_refused(session->s, rc, &key, &grant);
	if (!session_finish(session, rc, &key))
		return NULL;
	return convert_none();
}

static PyObject *hold_take_from(PyObject *self, PyObject *arguments)
{
	struct hold *hold = hold_in_this_process(self), *other;

	if (!PyArg_ParseTuple(arguments, "O!", hold_type, &other))
		return NULL;
	struct locks *theirs = &hold_in_this_process(&other->base)->locks;

	if (!theirs->handle)
		return PyBool_FromLong(0);
	theirs->handle->acquirer = bias_this_thread(); /* deadlock reports must name the new thread */
	hold_granted(hold, theirs->session, theirs->handle, &theirs->key);
	theirs->handle = NULL;
	file_holder_remove(&other->holder);
	return PyBool_FromLong(1);
}

static PyObject *hold_await_tick(PyObject *self, PyObject *Py_UNUSED(arguments))
{
	const paxshm_lock_handle *handle = hold_in_this_process(self)->locks.handle;

	if (handle && handle->writes_back) {
		PyThreadState *saved_state = PyEval_SaveThread();

		file_cache_await_tick(handle);
		PyEval_RestoreThread(saved_state);
	}
	return convert_none();
}

static int open_file(const char *path, int flags, mode_t mode)
{
	int fd = open(path, flags | O_CLOEXEC, mode);

	return fd < 0 ? -errno : fd;
}

/* Opens the lock file into the Hold. This is in C because Ctrl-C could come between os.open() and the assignment of its
 * result. It opens nothing if a signal handler has acquired the FileLock meanwhile. */
static PyObject *hold_open(PyObject *self, PyObject *arguments)
{
	struct hold *hold = hold_in_this_process(self);
	PyObject *path, *bytes;
	int flags, mode, fd;

	if (!PyArg_ParseTuple(arguments, "Oii", &path, &flags, &mode) || !PyUnicode_FSConverter(path, &bytes))
		return NULL;
	const char *text = PyBytes_AsString(bytes);

	do
		WITHOUT_GIL(fd, hold->count ? hold->locks.fd : open_file(text, flags, (mode_t)mode));
	while (fd == -EINTR && PyErr_CheckSignals() == 0);
	if (fd >= 0 && flags & O_EXCL && !hold->count)
		hold->locks.created = realpath(text, NULL);
	Py_DECREF(bytes);
	if (fd < 0 && PyErr_Occurred()) /* A signal handler has raised. */
		return NULL;
	if (fd < 0)
		return convert_path_error(fd, path);
	hold->locks.fd = fd;
	return convert_none();
}

static PyObject *hold_record(PyObject *self, PyObject *arguments)
{
	struct file_holder *holder = &hold_in_this_process(self)->holder;
	int is_local;

	if (!PyArg_ParseTuple(arguments, "O&p", convert_key, &holder->key, &is_local))
		return NULL;
	holder->any_thread_releases = !is_local;
	file_holder_add(holder, self, hold_abandon);
	return convert_none();
}

static PyObject *hold_release(PyObject *self, PyObject *Py_UNUSED(arguments))
{
	hold_empty(hold_in_this_process(self), false);
	return convert_none_unless_raised();
}

static PyObject *hold_count(PyObject *self, PyObject *Py_UNUSED(arguments))
{
	return PyLong_FromSize_t(hold_in_this_process(self)->count);
}

static PyObject *hold_has_created(PyObject *self, PyObject *Py_UNUSED(arguments))
{
	return PyBool_FromLong(hold_in_this_process(self)->locks.created != NULL);
}

/* While the interpreter shuts down, locks stay held (see claim_end_all()). A marker file is still removed, because it
 * would outlast the process. */
static void hold_dealloc(PyObject *self)
{
	if (Py_IsInitialized())
		hold_abandon(self);
	else
		remove_marker(&hold_in_this_process(self)->locks);
	file_holder_remove(&((struct hold *)self)->holder);
	type_free_object(self);
}

/* ---- FileLock ---- */

/* Returns a reference to the calling thread's Hold; NULL: it has none, or there is an exception. */
static PyObject *hold_of(PyObject *self)
{
	PyObject *state = PyObject_GetAttrString(self, "_paxshm_state");
	PyObject *hold = state ? PyObject_GetAttrString(state, "hold") : NULL;

	Py_XDECREF(state);
	if (!hold && PyErr_ExceptionMatches(PyExc_AttributeError))
		PyErr_Clear();
	if (hold && !PyType_IsSubtype(Py_TYPE(hold), (PyTypeObject *)hold_type))
		Py_CLEAR(hold);
	return hold;
}

/* Makes one attempt, and returns whether the Hold now has its locks. A signal handler may make a nested attempt, and
 * may keep the lock. */
static bool attempt(PyObject *wait, struct hold *hold)
{
	uint64_t outer = hold->taker;

	if (outer && outer != bias_this_thread())
		return false;
	if (outer && (hold->locks.handle || hold->locks.fd >= 0)) {
		PyErr_SetString(PyExc_RuntimeError, "Deadlock: this thread is just being granted this FileLock, so a "
						    "signal handler or on_acquired cannot acquire it");
		return false;
	}
	hold->taker = bias_this_thread();
	PyObject *result = PyObject_CallMethod(wait, "attempt", NULL);
	bool taken = result == Py_True;

	Py_XDECREF(result);
	if (!taken && !hold->count)
		hold_empty(hold, true);
	hold->taker = outer;
	return taken || (hold->count && !PyErr_Occurred());
}

/* Returns false with an exception. */
static bool count_acquisition(PyObject *wait, struct hold *hold)
{
	while (!hold->count && !attempt(wait, hold)) {
		if (!PyErr_Occurred())
			Py_DecRef(PyObject_CallMethod(wait, "pause", NULL));
		if (PyErr_Occurred())
			return false;
	}
	hold->count++;
	return true;
}

/* A subclass may override release() and acquire(), so a `with` block looks them up. */
static PyObject *leave(PyObject *self, uint64_t Py_UNUSED(mark))
{
	Py_DecRef(PyObject_CallMethod(self, "release", NULL));
	return convert_none_unless_raised();
}

/* A surplus release has no effect, so all acquisitions can have the same mark. */
static bool holds(PyObject *Py_UNUSED(self), uint64_t Py_UNUSED(mark))
{
	return true;
}

static const struct block_kind kind = { .leave = leave, .holds = holds };

static PyObject *file_lock_acquire(PyObject *self, PyObject *arguments, PyObject *keywords)
{
	PyObject *acquired = acquired_new(self, &kind);
	PyObject *begin = acquired ? PyObject_GetAttrString(self, "_paxshm_wait") : NULL;
	PyObject *wait = begin ? PyObject_Call(begin, arguments, keywords) : NULL;
	PyObject *hold = wait ? hold_of(self) : NULL;

	if (hold && count_acquisition(wait, hold_in_this_process(hold)))
		acquired_granted(acquired, 1);
	else
		Py_CLEAR(acquired);
	Py_XDECREF(hold);
	Py_XDECREF(wait);
	Py_XDECREF(begin);
	return acquired;
}

static PyObject *file_lock_enter(PyObject *self, PyObject *Py_UNUSED(arguments))
{
	struct block *block = block_begin(self);
	PyObject *acquired = PyObject_CallMethod(self, "acquire", NULL);

	block_end(block, acquired != NULL);
	if (!acquired)
		return NULL;
	Py_DECREF(acquired);
	Py_INCREF(self);
	return self;
}

static PyObject *file_lock_release(PyObject *self, PyObject *arguments, PyObject *keywords)
{
	static char *names[] = { "force", NULL };
	int force = 0;

	if (!PyArg_ParseTupleAndKeywords(arguments, keywords, "|p:release", names, &force))
		return NULL;
	PyObject *object = hold_of(self);

	if (!object)
		return convert_none_unless_raised();
	struct hold *hold = hold_in_this_process(object);

	if (hold->count == 1 || (hold->count && force))
		hold_empty(hold, false);
	else if (hold->count)
		hold->count--;
	Py_DECREF(object);
	return convert_none_unless_raised();
}

static PyObject *check_deadlock(PyObject *Py_UNUSED(module), PyObject *object)
{
	struct key key;

	if (!convert_key(object, &key))
		return NULL;
	if (file_holder_exists(&key))
		return lock_raise_deadlock(&key,
					   "another FileLock or once(): use one FileLock object, or is_singleton=True");
	if (claim_exists(&key))
		return lock_raise_deadlock(&key, "a Lock: release that first");
	return convert_none();
}

static PyObject *close_inherited(PyObject *Py_UNUSED(module), PyObject *Py_UNUSED(arguments))
{
	signal_watch_after_fork();
	file_holder_abandon_inherited();
	return convert_none();
}

static PyObject *file_system_type(PyObject *Py_UNUSED(module), PyObject *arguments)
{
	struct statfs about;
	const char *path;
	int rc;

	if (!PyArg_ParseTuple(arguments, "y", &path))
		return NULL;
	WITHOUT_GIL(rc, file_system_statfs(path, &about));
	return PyLong_FromUnsignedLong(rc ? 0 : (uint32_t)about.f_type);
}

int file_lock_add_types(PyObject *module)
{
	static PyMethodDef functions[] = {
		{ "check_deadlock", check_deadlock, METH_O, NULL },
		{ "close_inherited", close_inherited, METH_NOARGS, NULL },
		{ "file_system_type", file_system_type, METH_VARARGS, "Return f_type of statfs(2), or 0." },
		{ 0 },
	};
	static PyMethodDef hold_methods[] = {
		{ "lock", hold_lock, METH_VARARGS, "Acquire the cluster's lock. The Hold is empty." },
		{ "take_from", hold_take_from, METH_VARARGS, "Take the cluster's lock from that Hold, if it has it." },
		{ "await_tick", hold_await_tick, METH_NOARGS,
		  "Wait for an NFS server's clock if the lock is new here." },
		{ "has_created", hold_has_created, METH_NOARGS, "Return whether open() has used O_EXCL." },
		{ "open", hold_open, METH_VARARGS, "Set fd as os.open() would." },
		{ "record", hold_record, METH_VARARGS,
		  "Record that it has the key, and whether only this thread releases it." },
		{ "release", hold_release, METH_NOARGS, "Release whatever it holds." },
		{ "count", hold_count, METH_NOARGS, "Return the number of acquires that are not yet released." },
		{ 0 },
	};
	static PyMemberDef hold_members[] = {
		{ "fd", T_INT, offsetof(struct hold, locks.fd), 0, "The lock file, which this object closes." },
		{ "unwanted", T_BOOL, offsetof(struct hold, unwanted), 0, "Makes lock() fail with ECANCELED." },
		{ 0 },
	};
	static PyMethodDef methods[] = {
		{ "__enter__", file_lock_enter, METH_NOARGS, NULL },
		{ "acquire", (PyCFunction)(void (*)(void))file_lock_acquire, METH_VARARGS | METH_KEYWORDS,
		  "acquire($self, /, timeout=None, poll_interval=None, *, blocking=None, cancel_check=None)\n--\n\n"
		  "Acquire the lock, or raise Timeout. None selects the setting of this object.\n"
		  "The result releases the lock if it is used in a with statement." },
		{ "release", (PyCFunction)(void (*)(void))file_lock_release, METH_VARARGS | METH_KEYWORDS,
		  "release($self, /, force=False)\n--\n\n"
		  "Undo one acquire, if there was one, or with force all. Raise LockLost if the lock was lost." },
		{ 0 },
	};
	PyType_Slot hold_slots[] = {
		{ Py_tp_new, PyType_GenericNew },
		{ Py_tp_dealloc, hold_dealloc },
		{ Py_tp_methods, hold_methods },
		{ Py_tp_members, hold_members },
		{ 0 },
	};
	PyType_Slot slots[] = { { Py_tp_methods, methods }, { 0 } };

	PyObject *base = type_add(module, "paxshm._paxshm.FileLockBase", sizeof(PyObject), Py_TPFLAGS_BASETYPE, slots);

	if (!base || block_add_exit(base, &kind) < 0 || PyModule_AddFunctions(module, functions) < 0)
		return -1;
	hold_type = type_add(module, "paxshm._paxshm.Hold", sizeof(struct hold), 0, hold_slots);
	return hold_type ? 0 : -1;
}
