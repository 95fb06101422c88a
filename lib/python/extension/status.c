/* SPDX-License-Identifier: Apache-2.0 */
/* status: the calls behind paxshm/_status.py. */
#include "lib/python/extension/module.h"

#include "lib/python/extension/session.h"

#define JOB_MS 2000u /* the holder's host may be dead, and then never answers */

/* Returns the fields of Holder, or None. */
static PyObject *status_holder(PyObject *Py_UNUSED(module), PyObject *name)
{
	struct paxshm_who who = PAXSHM_INIT(who);
	struct paxshm_job job = PAXSHM_INIT(job);
	struct session *session;
	struct key key;
	int rc, job_rc = -ESRCH;

	if (!convert_lock_key(name, &key) || !(session = session_ref_to_look(PAXSHM_OPEN_RETURN, 0)))
		return NULL;
	RESTARTED(rc, paxshm_holder(session->s, key.bytes, key.len, PAXSHM_LINEARIZABLE, &who));
	uint64_t deadline_ns = paxshm_deadline_ms(JOB_MS);

	if (rc == 0)
		RESTARTED(job_rc, paxshm_job(session->s, &who, key.bytes, key.len, deadline_ns, &job));
	if (!session_finish(session, rc == -ESRCH ? 0 : rc, &key))
		return NULL;
	if (rc)
		return convert_none();
	return Py_BuildValue("NNN", convert_process(&who),
			     job_rc == 0 && *job.id ? convert_text(job.id) : convert_none(),
			     job_rc == 0 && job.rank >= 0 ? PyLong_FromLong(job.rank) : convert_none());
}

/* Returns the fields of Status. */
static PyObject *status_status(PyObject *Py_UNUSED(module), PyObject *Py_UNUSED(arguments))
{
	struct paxshm_status status = PAXSHM_INIT(status);
	struct session *session = session_ref_to_look(PAXSHM_OPEN_RETURN, 0);

	if (!session)
		return NULL;
	int rc = paxshm_status(session->s, 0, &status);
	const char *obstacle = paxshm_obstacle(session->s);

	if (!session_finish(session, rc, NULL))
		return NULL;
	return Py_BuildValue("NNNNNzIIIIIN", convert_text(status.cluster), convert_text(status.host),
			     status.leader_id ? convert_text(status.leader) : convert_none(),
			     PyBool_FromLong(status.role == PAXSHM_ROLE_VOTER), PyBool_FromLong(status.quorum),
			     obstacle, status.locks, status.locks_max, status.sessions, status.pid, status.uid,
			     convert_text(status.space));
}

static PyObject *convert_id(uint32_t id)
{
	return id == PAXSHM_NO_ID ? convert_none() : PyLong_FromUnsignedLong(id);
}

/* Returns a list with the fields of each Space. */
static PyObject *convert_spaces(const struct paxshm_space_info *spaces, int n)
{
	PyObject *list = PyList_New(n);

	for (int i = 0; list && i < n; i++) {
		PyObject *fields =
			Py_BuildValue("NNNNN", convert_text(spaces[i].name), convert_id(spaces[i].uid),
				      convert_id(spaces[i].gid), PyBool_FromLong(spaces[i].flags & PAXSHM_SPACE_RUNS),
				      PyBool_FromLong(spaces[i].flags & PAXSHM_SPACE_DEFAULT));

		if (!fields || PyList_SetItem(list, i, fields) < 0)
			Py_CLEAR(list);
	}
	return list;
}

/* It opens no session, because that would start the caller's space. */
static PyObject *status_spaces(PyObject *Py_UNUSED(module), PyObject *Py_UNUSED(arguments))
{
	struct paxshm_space_info *spaces = calloc(PAXSHM_SPACES_MAX, sizeof(*spaces));
	struct paxshm_options options = PAXSHM_INIT(options);
	int rc;

	if (!spaces)
		return PyErr_NoMemory();
	spaces->size = sizeof(*spaces);
	options.flags = PAXSHM_INTERRUPTIBLE;
	RESTARTED(rc, paxshm_spaces(&options, spaces, PAXSHM_SPACES_MAX));
	PyObject *list = rc < 0 ? convert_error(rc, paxshm_open_reason(), NULL, NULL) : convert_spaces(spaces, rc);

	free(spaces);
	return list;
}

/* Returns a list with the fields of each DeadlockMember. */
static PyObject *convert_members(const struct paxshm_deadlock_member *members, int n)
{
	PyObject *list = PyList_New(n);

	for (int i = 0; list && i < n; i++) {
		const struct paxshm_deadlock_member *m = &members[i];
		PyObject *key = PyBytes_FromStringAndSize((const char *)m->key, (Py_ssize_t)m->key_len);
		PyObject *fields = Py_BuildValue("NNN", convert_process(&m->who), key, PyBool_FromLong(!m->flags));

		if (!fields || PyList_SetItem(list, i, fields) < 0)
			Py_CLEAR(list);
	}
	return list;
}

static PyObject *status_find_deadlock(PyObject *Py_UNUSED(module), PyObject *name)
{
	struct paxshm_deadlock_member *members = calloc(PAXSHM_DEADLOCK_MAX, sizeof(*members));
	struct session *session;
	PyObject *list = NULL;
	struct key key;
	int rc;

	if (!members)
		return PyErr_NoMemory();
	members->size = sizeof(*members);
	if (convert_lock_key(name, &key) && (session = session_ref_to_look(PAXSHM_OPEN_RETURN, 0))) {
		RESTARTED(rc, paxshm_deadlock(session->s, key.bytes, key.len, 0, members, PAXSHM_DEADLOCK_MAX));
		if (session_finish(session, rc < 0 ? rc : 0, &key))
			list = convert_members(members, rc);
	}
	free(members);
	return list;
}

static PyObject *status_raise_on_deadlock(PyObject *Py_UNUSED(module), PyObject *enabled)
{
	session_ask_for_deadlocks(enabled == Py_True);
	Py_RETURN_NONE;
}

static PyObject *status_keep_running(PyObject *Py_UNUSED(module), PyObject *Py_UNUSED(arguments))
{
	session_keep_running();
	Py_RETURN_NONE;
}

PyMethodDef status_functions[] = {
	{ "find_deadlock", status_find_deadlock, METH_O, NULL },
	{ "holder", status_holder, METH_O, NULL },
	{ "keep_running", status_keep_running, METH_NOARGS, NULL },
	{ "raise_on_deadlock", status_raise_on_deadlock, METH_O, NULL },
	{ "spaces", status_spaces, METH_NOARGS, NULL },
	{ "status", status_status, METH_NOARGS, NULL },
	{ 0 },
};
