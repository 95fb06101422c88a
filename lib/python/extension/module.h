/* SPDX-License-Identifier: Apache-2.0 */
/* module: what the other files contribute to the module paxshm._paxshm. paxshm/_paxshm.pyi has its interface. */
#ifndef PAXSHM_LIB_PYTHON_EXTENSION_MODULE_H
#define PAXSHM_LIB_PYTHON_EXTENSION_MODULE_H

#include "lib/python/extension/convert.h"

extern long python_minor; /* of the running interpreter */

/* Returns a reference that the module owns, or NULL with an exception. */
PyObject *module_add_type(PyObject *module, const char *name, int size, unsigned flags, PyType_Slot *slots);

/* The last step of such a type's Py_tp_dealloc. */
void module_free_object(PyObject *self);

/* Add the types of lock.c and semaphore.c. They return 0, or -1 with an exception. */
int lock_add_types(PyObject *module);
int semaphore_add_types(PyObject *module);

extern PyMethodDef lock_functions[], task_functions[], counter_functions[], name_functions[], message_functions[],
	status_functions[], group_functions[];

#endif
