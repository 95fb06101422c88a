/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/python/extension/convert.h"

#include "shm/sys.h"
#include "lib/base/base.h"

#define SECONDS_MAX 1e9 /* a longer timeout is no limit, so that its nanoseconds cannot overflow */

static PyObject *process_class, *message_class, *make_error;

PyObject *convert_import(const char *module_name, const char *name)
{
	PyObject *module = PyImport_ImportModule(module_name);
	PyObject *object = module ? PyObject_GetAttrString(module, name) : NULL;

	Py_XDECREF(module);
	return object;
}

int convert_init(void)
{
	process_class = convert_import("paxshm._records", "Process");
	message_class = process_class ? convert_import("paxshm._records", "Message") : NULL;
	make_error = message_class ? convert_import("paxshm._errors", "make_error") : NULL;
	return make_error ? 0 : -1;
}

/* ---- arguments ---- */

/* With "surrogateescape", a word of sys.argv that is not UTF-8 is the same key as in the shell. */
static PyObject *key_bytes(PyObject *object)
{
	if (PyUnicode_Check(object))
		return PyUnicode_AsEncodedString(object, "utf-8", "surrogateescape");
	PyObject *path = PyOS_FSPath(object);

	if (!path || PyBytes_Check(path))
		return path;
	PyObject *bytes = PyUnicode_EncodeFSDefault(path);

	Py_DECREF(path);
	return bytes;
}

static bool copy_key(PyObject *bytes, struct key *key)
{
	Py_ssize_t len = PyBytes_Size(bytes);
	bool fits = len >= 1 && len <= PAXSHM_KEY_MAX;

	if (fits) {
		key->len = (size_t)len;
		memcpy(key->bytes, PyBytes_AsString(bytes), key->len);
	} else {
		PyErr_Format(PyExc_ValueError, "a key must have 1 to %d bytes, not %zd%s", PAXSHM_KEY_MAX, len,
			     len ? "; for a path, use paxshm.file_key(path) as the key, or paxshm.FileLock" : "");
	}
	return fits;
}

int convert_key(PyObject *object, void *ret_key)
{
	PyObject *bytes = key_bytes(object);
	bool is_converted = bytes && copy_key(bytes, ret_key);

	Py_XDECREF(bytes);
	return is_converted;
}

PyObject *convert_file_key(PyObject *path, struct key *ret_key)
{
	PyObject *bytes;

	if (!PyUnicode_FSConverter(path, &bytes))
		return NULL;
	const char *text = PyBytes_AsString(bytes);
	PyThreadState *saved_state = PyEval_SaveThread();
	int len = paxshm_file_key(text, ret_key->bytes);

	PyEval_RestoreThread(saved_state);
	if (len >= 0) {
		ret_key->len = (size_t)len;
		return bytes;
	}
	if (*text)
		convert_path_error(len, path);
	else
		PyErr_SetString(PyExc_ValueError, "the path is empty");
	Py_DECREF(bytes);
	return NULL;
}

int convert_lock_key(PyObject *object, void *ret_key)
{
	PyObject *bytes = key_bytes(object), *path = NULL;

	if (!bytes)
		return 0;
	bool is_path_object = !PyUnicode_Check(object) && !PyBytes_Check(object);
	bool is_absolute = *PyBytes_AsString(bytes) == '/';

	if (is_path_object && !is_absolute)
		PyErr_Format(
			PyExc_ValueError,
			"the relative path %R would not exclude all users of its file; use paxshm.file_key(path) as "
			"the key, or str(path) for a plain key",
			object);
	else if (is_absolute && PyBytes_Size(bytes) > PAXSHM_KEY_MAX)
		path = convert_file_key(bytes, ret_key);
	else
		(void)copy_key(bytes, ret_key);
	Py_XDECREF(path);
	Py_DECREF(bytes);
	return !PyErr_Occurred();
}

int convert_timeout(PyObject *object, void *ret_seconds)
{
	/* A bool is refused, because threading's acquire(True) waits without a limit, and here it would silently mean
	 * one second. */
	if (PyBool_Check(object)) {
		PyErr_SetString(PyExc_TypeError, "timeout must be a number of seconds, not a bool");
		return 0;
	}
	double seconds = object == Py_None ? -1 : PyFloat_AsDouble(object);

	if (isnan(seconds))
		PyErr_SetString(PyExc_ValueError, "timeout must be a number of seconds, not NaN");
	if (PyErr_Occurred())
		return 0;
	*(double *)ret_seconds = seconds;
	return 1;
}

bool convert_wait(PyObject *timeout, PyObject *given, bool blocking, double *seconds)
{
	if (timeout != Py_None && !convert_timeout(timeout, seconds))
		return false;
	int blocks = given == Py_None ? blocking : PyObject_IsTrue(given);

	if (!blocks)
		*seconds = 0;
	return blocks >= 0;
}

uint64_t deadline_after(double seconds)
{
	return seconds < 0 || seconds > SECONDS_MAX ? 0 : sys_now_ns() + (uint64_t)(seconds * NS_PER_S);
}

bool convert_has_thread(PyObject *threads, pthread_t thread)
{
	PyObject *ident = PyLong_FromUnsignedLong((unsigned long)thread);
	bool has = !ident || PySet_Contains(threads, ident) != 0;

	Py_XDECREF(ident);
	return has;
}

/* ---- results ---- */

/* This calls Py_IncRef() and not the macro. None is immortal since Python 3.12, and the macros assume the version of
 * the headers, which may not be the one that runs. */
PyObject *convert_none(void)
{
	Py_IncRef(Py_None);
	return Py_None;
}

PyObject *convert_none_unless_raised(void)
{
	if (PyErr_Occurred())
		return NULL;
	return convert_none();
}

PyObject *convert_text(const char *text)
{
	return PyUnicode_DecodeUTF8(text, (Py_ssize_t)strlen(text), "backslashreplace");
}

PyObject *convert_shown_key(const char *bytes, size_t len)
{
	return PyUnicode_DecodeUTF8(bytes, (Py_ssize_t)len, "backslashreplace");
}

PyObject *convert_process(const struct paxshm_who *who)
{
	return PyObject_CallFunction(process_class, "NINK", convert_text(who->host), who->pid,
				     convert_text(who->program), (unsigned long long)who->token);
}

PyObject *convert_message(const struct paxshm_message *message)
{
	/* The bytes are copied first, because Python code that runs later may receive another message into the same
	 * buffer. */
	PyObject *data = PyBytes_FromStringAndSize(message->bytes, message->len);

	if (!data)
		return NULL;
	bool known = message->size == sizeof(*message) && message->uid != PAXSHM_UID_UNKNOWN;

	return PyObject_CallFunction(message_class, "NNKN", data, convert_process(&message->from),
				     (unsigned long long)message->call,
				     known ? PyLong_FromUnsignedLong(message->uid) : convert_none());
}

static PyObject *raise_error(int rc, const char *reason, const struct key *key, const struct paxshm_who *holder,
			     bool has_timed_out)
{
	if (PyErr_Occurred())
		return NULL;
	PyObject *text = convert_text(reason);
	PyObject *process = holder && holder->host_id ? convert_process(holder) : convert_none();
	PyObject *bytes = key ? PyBytes_FromStringAndSize(key->bytes, (Py_ssize_t)key->len) : convert_none();
	PyObject *error = PyObject_CallFunction(make_error, "iNNNi", -rc, text, bytes, process, has_timed_out);

	if (error)
		PyErr_SetObject((PyObject *)Py_TYPE(error), error);
	Py_XDECREF(error);
	return NULL;
}

PyObject *convert_error(int rc, const char *reason, const struct key *key, const struct paxshm_who *holder)
{
	return raise_error(rc, reason, key, holder, false);
}

PyObject *convert_timed_out(int rc, const char *reason, const struct key *key)
{
	return raise_error(rc, reason, key, NULL, true);
}

PyObject *convert_path_error(int rc, PyObject *path)
{
	errno = -rc;
	return PyErr_SetFromErrnoWithFilenameObject(PyExc_OSError, path);
}
