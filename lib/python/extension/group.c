/* SPDX-License-Identifier: Apache-2.0 */
/*
 * group: the calls behind paxshm/_pool.py and paxshm/_mpi.py, whose class _Collective performs the operations of struct
 * paxshm_group.
 */
#include "lib/private.h"
#include "lib/python/extension/module.h"

#include "lib/open/pool.h"
#include "lib/python/extension/session.h"

#define CAPSULE "paxshm session"

struct operation {
	PyObject *collective;
	int32_t *values;
	Py_ssize_t size; /* in bytes */
};

/* Starts the operation in Python. After the first exception all operations fail, and the whole call raises that
 * exception. */
static int begin_max(void *context, int among, int32_t *values, int count)
{
	struct operation *operation = context;
	PyGILState_STATE state = PyGILState_Ensure();

	operation->values = values;
	operation->size = count * (Py_ssize_t)sizeof(*values);
	if (!PyErr_Occurred())
		Py_DecRef(PyObject_CallMethod(operation->collective, "begin_max", "iN", among == PAXSHM_AMONG_NODES,
					      PyBytes_FromStringAndSize((const char *)values, operation->size)));
	int rc = PyErr_Occurred() ? -1 : 0;

	PyGILState_Release(state);
	return rc;
}

static int test(void *context)
{
	const struct operation *operation = context;
	PyGILState_STATE state = PyGILState_Ensure();
	PyObject *result = PyObject_CallMethod(operation->collective, "test", NULL);
	bool complete = result && result != Py_None && PyBytes_Size(result) == operation->size;

	if (complete)
		memcpy(operation->values, PyBytes_AsString(result), (size_t)operation->size);
	Py_XDECREF(result);
	int rc = PyErr_Occurred() ? -1 : complete;

	PyGILState_Release(state);
	return rc;
}

static struct paxshm_group group_of(struct operation *operation)
{
	struct paxshm_group group = PAXSHM_INIT(group);

	group.begin_max = begin_max;
	group.test = test;
	group.context = operation;
	return group;
}

/* Returns a capsule with a reference to the session, and the path of the agent's socket. */
static PyObject *group_open(PyObject *Py_UNUSED(module), PyObject *arguments)
{
	struct paxshm_options options = PAXSHM_INIT(options);
	struct operation operation = { 0 };
	struct paxshm_group group = group_of(&operation);
	int rc;

	if (!PyArg_ParseTuple(arguments, "Oiii", &operation.collective, &group.rank, &group.node, &group.nodes))
		return NULL;
	struct session *session = malloc(sizeof(*session));

	if (!session)
		return PyErr_NoMemory();
	options.flags = PAXSHM_INTERRUPTIBLE | OPEN_EXPLAINS_WAITS;
	WITHOUT_GIL(rc, paxshm_group_open(&session->s, &group, &options));
	if (rc) {
		free(session);
		return convert_error(rc, paxshm_open_reason(), NULL, NULL);
	}
	session_adopt(session);
	return Py_BuildValue("NNN", PyCapsule_New(session, CAPSULE, NULL),
			     PyUnicode_DecodeFSDefault(paxshm_socket(session->s)),
			     convert_text(paxshm_space(session->s)));
}

static PyObject *group_close(PyObject *Py_UNUSED(module), PyObject *arguments)
{
	struct operation operation = { 0 };
	struct paxshm_group group = group_of(&operation);
	struct session *session;
	PyObject *capsule;
	int rc;

	if (!PyArg_ParseTuple(arguments, "OO", &operation.collective, &capsule) ||
	    !(session = PyCapsule_GetPointer(capsule, CAPSULE)))
		return NULL;
	if (session->refs > 1u + session_is_current(session)) {
		PyErr_SetString(
			PyExc_RuntimeError,
			"cannot close the MPI session: a lock is still held, or another thread waits in paxshm");
		return NULL;
	}
	PyCapsule_SetName(capsule, NULL); /* this makes a second close fail */
	session_drop(session);
	WITHOUT_GIL(rc, paxshm_group_close(session->s, &group));
	free(session);
	return rc ? convert_error(rc, paxshm_strerror(rc), NULL, NULL) : convert_none();
}

/* Returns the values of PAXSHM_SOCKET and PAXSHM_JOIN if it has set them, else None. */
static PyObject *join(PyObject *Py_UNUSED(module), PyObject *name)
{
	const char *bytes = PyBytes_AsString(name);
	struct pool pool = { 0 };
	int rc;

	if (!bytes)
		return NULL;
	RESTARTED(rc, pool_find_agent(bytes, PAXSHM_INTERRUPTIBLE, &pool));
	if (rc)
		return convert_error(rc, paxshm_open_reason(), NULL, NULL);
	if (!pool.was_member && !session_give_up()) {
		pool_abandon(&pool);
		return convert_error(-EBUSY,
				     "this process holds or waits for a lock or name outside the pool; release it, or "
				     "call join() first",
				     NULL, NULL);
	}
	rc = pool_enter(&pool);
	if (rc)
		return convert_error(rc, paxshm_open_reason(), NULL, NULL);
	if (pool.agent.channel < 0)
		return convert_none();
	return Py_BuildValue("NN", PyUnicode_DecodeFSDefault(pool.socket), PyUnicode_DecodeFSDefault(pool.directory));
}

/* Py_AtExit() runs its function after the exit handler of multiprocessing, which ends the workers. */
static PyObject *leave_pool_at_exit(PyObject *Py_UNUSED(module), PyObject *Py_UNUSED(unused))
{
	return PyBool_FromLong(Py_AtExit(pool_leave_for_children) == 0);
}

PyMethodDef group_functions[] = {
	{ "join", join, METH_O, NULL },
	{ "leave_pool_at_exit", leave_pool_at_exit, METH_NOARGS, NULL },
	{ "group_open", group_open, METH_VARARGS, NULL },
	{ "group_close", group_close, METH_VARARGS, NULL },
	{ 0 },
};
