/* SPDX-License-Identifier: Apache-2.0 */
/* once: what the pieces of each() have in common with a block of once(). */
#ifndef PAXSHM_LIB_PYTHON_EXTENSION_ONCE_H
#define PAXSHM_LIB_PYTHON_EXTENSION_ONCE_H

#include "lib/python/extension/convert.h"

/* Converts the argument `inputs`, which may be NULL. Returns a list of bytes, or NULL with an exception. A single path
 * is not taken for a sequence of letters. */
PyObject *once_convert_inputs(PyObject *inputs);

/* Returns an array that points into a list of bytes, or NULL if memory is short. The caller frees it. */
const char **once_point_to(PyObject *list);

/* Syncs the work if it is done, and waits for the lease. Call it before the work is ended, because the library's own
 * wait would end with any signal, and finished work would then be repeated. Only the long wait in a pool runs signal
 * handlers, and ends with their exception. */
void once_prepare_end(paxshm_once *work, bool done);

/* Returns None if the work has ended with the result 0, and otherwise NULL with an exception. */
PyObject *once_report_end(int rc, const struct key *key, PyObject *path);

#endif
