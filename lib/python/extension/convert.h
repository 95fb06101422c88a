/* SPDX-License-Identifier: Apache-2.0 */
/*
 * convert: Python's arguments as C values, and the library's results and errors as Python objects. Each file of the
 * extension includes this header first, because Python.h must precede the system's headers.
 */
#ifndef PAXSHM_LIB_PYTHON_EXTENSION_CONVERT_H
#define PAXSHM_LIB_PYTHON_EXTENSION_CONVERT_H

/* No format string of PyArg_ParseTuple() or Py_BuildValue() may contain `#`. That needs PY_SSIZE_T_CLEAN, which the
 * headers of Python 3.13 ignore, so a wheel built with them would fail in older versions. */
#define Py_LIMITED_API 0x03060000
#include <Python.h>

#include "lib/paxshm.h"

/* Imports the classes of results and errors. Returns 0, or -1 with an exception. */
int convert_init(void);

/* Returns an attribute of a module, or NULL with an exception. */
PyObject *convert_import(const char *module_name, const char *name);

struct key {
	size_t len;
	char bytes[PAXSHM_KEY_MAX];
};

/* For "O&" of PyArg_ParseTuple(): they return 1, or 0 with an exception. */
int convert_key(PyObject *object, void *ret_key);         /* struct key */
int convert_timeout(PyObject *object, void *ret_seconds); /* double; below 0: no limit */

/* As convert_key(), for the key of a lock. An absolute path that is too long becomes its file's key. A relative path
 * object is refused: as a plain key it would miss other jobs and users, and as a file's key the programs that lock its
 * text. */
int convert_lock_key(PyObject *object, void *ret_key);

/* Makes the key of a file. Returns the path as bytes, or NULL with an exception. */
PyObject *convert_file_key(PyObject *path, struct key *ret_key);

/* Converts the arguments of acquire(timeout=None, blocking=None), which are passed as `timeout` and `given`. `blocking`
 * and *seconds are the object's settings. Sets *seconds to the time that this call may wait. Returns false with an
 * exception. */
bool convert_wait(PyObject *timeout, PyObject *given, bool blocking, double *seconds);

uint64_t deadline_after(double seconds);

/* Returns whether `thread` is in `threads`, a set of results of threading.get_ident(). */
bool convert_has_thread(PyObject *threads, pthread_t thread);

/* These return a new reference, or NULL with an exception. */
PyObject *convert_none(void);
PyObject *convert_none_unless_raised(void);
PyObject *convert_text(const char *text);
PyObject *convert_shown_key(const char *bytes, size_t len); /* for %R: as errors show it */
PyObject *convert_process(const struct paxshm_who *who);
PyObject *convert_message(const struct paxshm_message *message);

/* Raises the exception for `rc`, unless a signal handler has raised one, and returns NULL. `key` and `holder` may be
 * NULL. */
PyObject *convert_error(int rc, const char *reason, const struct key *key, const struct paxshm_who *holder);
/* The same for a refusal that has lasted until the timeout. Its exception is a Timeout, too. */
PyObject *convert_timed_out(int rc, const char *reason, const struct key *key);

/* Raises the OSError of a file, and returns NULL. */
PyObject *convert_path_error(int rc, PyObject *path);

#endif
