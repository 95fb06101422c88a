/* SPDX-License-Identifier: Apache-2.0 */
/* type: what the classes of the extension have in common. */
#ifndef PAXSHM_LIB_PYTHON_EXTENSION_TYPE_H
#define PAXSHM_LIB_PYTHON_EXTENSION_TYPE_H

#include "lib/python/extension/convert.h"

/* Of the running interpreter. */
long type_python_minor(void);

/* Returns a reference that lasts as long as the process, or NULL with an exception. */
PyObject *type_add(PyObject *module, const char *name, int size, unsigned flags, PyType_Slot *slots);

/* Py_tp_new of a type whose objects only the extension makes. */
PyObject *type_refuse_new(PyTypeObject *type, PyObject *arguments, PyObject *keywords);

/* The last step of such a type's Py_tp_dealloc. */
void type_free_object(PyObject *self);

#endif
