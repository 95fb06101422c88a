/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/python/extension/type.h"

long type_python_minor(void)
{
	static long minor;

	if (!minor)
		minor = strtol(Py_GetVersion() + strlen("3."), NULL, 10);
	return minor;
}

PyObject *type_refuse_new(PyTypeObject *type, PyObject *Py_UNUSED(arguments), PyObject *Py_UNUSED(keywords))
{
	return PyErr_Format(PyExc_TypeError, "only paxshm creates objects of %R", (PyObject *)type);
}

void type_free_object(PyObject *self)
{
	PyTypeObject *type = Py_TYPE(self);

	((freefunc)PyType_GetSlot(type, Py_tp_free))(self);
	if (type_python_minor() >= 8) /* older versions do this themselves for a subclass */
		Py_DECREF((PyObject *)type);
}

/* Since Python 3.10 the headers leave the version tag out of the default flags. Without it, older interpreters do not
 * cache the methods of a class, and 3.8 corrupts its memory when a subclass has a metaclass. */
PyObject *type_add(PyObject *module, const char *name, int size, unsigned flags, PyType_Slot *slots)
{
	flags |= Py_TPFLAGS_DEFAULT | Py_TPFLAGS_HAVE_VERSION_TAG;
	PyObject *type = PyType_FromSpec(&(PyType_Spec){ name, size, 0, flags, slots });

	if (type && PyModule_AddObject(module, strrchr(name, '.') + 1, type) < 0)
		Py_CLEAR(type);
	Py_XINCREF(type);
	return type;
}
