/* SPDX-License-Identifier: Apache-2.0 */
/* held: the calls that read and write the value of a held Lock, that convert it, and that release all. */
#include "lib/python/extension/module.h"

#include "lib/python/extension/file_holder.h"
#include "lib/python/extension/lock.h"
#include "lib/python/extension/session.h"

struct value {
	size_t len;
	char bytes[PAXSHM_VALUE_MAX];
};

typedef int held_call(paxshm_lock_handle *handle, struct value *value);

static int call_convert(paxshm_lock_handle *handle, struct value *Py_UNUSED(value))
{
	struct paxshm_acquire how = PAXSHM_INIT(how);

	how.no_quorum = PAXSHM_RETURN; /* like the value calls, it has no timeout and must not block an event loop */
	return paxshm_lock_convert(handle, PAXSHM_PR, &how, NULL);
}

static int call_read(paxshm_lock_handle *handle, struct value *value)
{
	int rc = paxshm_lock_value(handle, value->bytes, sizeof(value->bytes), &value->len);

	return rc == -ENODATA ? 0 : rc;
}

static int call_write(paxshm_lock_handle *handle, struct value *value)
{
	return paxshm_lock_set_value(handle, value->bytes, value->len);
}

/* Returns the handle of the calling thread or task, or NULL with an exception. */
static paxshm_lock_handle *held_handle(PyObject *self, struct key *ret_key)
{
	if (!PyType_IsSubtype(Py_TYPE(self), (PyTypeObject *)lock_type)) {
		PyErr_SetString(PyExc_TypeError, "this is a method of Lock");
		return NULL;
	}
	paxshm_lock_handle *handle = lock_thread_handle(self, ret_key);

	if (handle)
		return handle;
	PyObject *capsule = lock_task_handle(self);
	bool found = capsule && task_convert_handle(capsule, &handle);

	Py_XDECREF(capsule);
	return found ? handle : NULL;
}

/* The handle is looked up for each attempt, because a signal handler may release the lock. */
static int run_once(PyObject *self, held_call *call, struct value *value, struct key *ret_key)
{
	paxshm_lock_handle *handle = held_handle(self, ret_key);
	int rc = -EINVAL;

	if (handle)
		WITHOUT_GIL(rc, call(handle, value));
	return rc;
}

/* Runs the call, and repeats it after a signal, which is safe for each of them. Returns false with an exception. */
static bool run(PyObject *self, held_call *call, struct value *value)
{
	struct key key;
	int rc;

	WATCHING_SIGNALS(rc, rc = run_once(self, call, value, &key));
	if (PyErr_Occurred())
		return false;
	if (rc == -EBUSY && call == call_convert)
		PyErr_SetString(PyExc_RuntimeError, "a lock that was acquired more than once cannot be downgraded");
	else if (rc)
		lock_raise_unchecked(rc, &key);
	return rc == 0;
}

static PyObject *held_downgrade(PyObject *Py_UNUSED(module), PyObject *self)
{
	return run(self, call_convert, NULL) ? convert_none() : NULL;
}

static PyObject *held_get_value(PyObject *Py_UNUSED(module), PyObject *self)
{
	struct value value = { 0 };

	if (!run(self, call_read, &value))
		return NULL;
	if (!value.len)
		return convert_none();
	return PyBytes_FromStringAndSize(value.bytes, (Py_ssize_t)value.len);
}

/* Returns false with an exception. */
static bool convert_value(PyObject *object, struct value *ret)
{
	if (!PyBytes_Check(object) && !PyByteArray_Check(object) && !PyMemoryView_Check(object)) {
		PyErr_Format(PyExc_TypeError, "a value must be bytes or None, not %R", (PyObject *)Py_TYPE(object));
		return false;
	}
	PyObject *bytes = PyBytes_FromObject(object);

	if (!bytes)
		return false;
	ret->len = (size_t)PyBytes_Size(bytes);
	if (ret->len <= PAXSHM_VALUE_MAX)
		memcpy(ret->bytes, PyBytes_AsString(bytes), ret->len);
	else
		PyErr_Format(PyExc_ValueError, "a value has at most %d bytes, not %zu", PAXSHM_VALUE_MAX, ret->len);
	Py_DECREF(bytes);
	return ret->len <= PAXSHM_VALUE_MAX;
}

static PyObject *held_set_value(PyObject *Py_UNUSED(module), PyObject *arguments)
{
	struct value value = { 0 };
	PyObject *self, *object;

	if (!PyArg_ParseTuple(arguments, "OO", &self, &object) || (object != Py_None && !convert_value(object, &value)))
		return NULL;
	return run(self, call_write, &value) ? convert_none() : NULL;
}

/* Releases all locks of a rank that is exiting and will wait for the other ranks. It skips the threads in the set
 * `running`, which may still be writing. */
static PyObject *held_release_all(PyObject *Py_UNUSED(module), PyObject *running)
{
	claim_release_thread("its MPI rank exits");
	semaphore_release_all(running);
	file_holder_abandon_all(running);
	return convert_none_unless_raised();
}

PyMethodDef held_functions[] = {
	{ "release_all", held_release_all, METH_O, NULL },
	{ "downgrade", held_downgrade, METH_O, NULL },
	{ "get_value", held_get_value, METH_O, NULL },
	{ "set_value", held_set_value, METH_VARARGS, NULL },
	{ 0 },
};
