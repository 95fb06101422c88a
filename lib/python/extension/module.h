/* SPDX-License-Identifier: Apache-2.0 */
/* module: what the other files contribute to the module paxshm._paxshm. paxshm/_paxshm.pyi has its interface. */
#ifndef PAXSHM_LIB_PYTHON_EXTENSION_MODULE_H
#define PAXSHM_LIB_PYTHON_EXTENSION_MODULE_H

#include "lib/python/extension/convert.h"

/* Add the types of each file. They return 0, or -1 with an exception. */
int block_add_types(PyObject *module); /* must be called first */
int each_add_type(PyObject *module);
int file_lock_add_types(PyObject *module);
int lock_add_types(PyObject *module);
int multi_lock_add_type(PyObject *module);
int once_add_type(PyObject *module);
int semaphore_add_types(PyObject *module);

/* Whether the calling thread waits for a Hold that nobody wants any more. It needs no GIL. */
bool file_lock_wait_is_unwanted(void);

extern PyMethodDef lock_functions[], task_functions[], held_functions[], counter_functions[], name_functions[],
	message_functions[], status_functions[], group_functions[];

#endif
