/* SPDX-License-Identifier: Apache-2.0 */
/* counter: the call behind paxshm/_counter.py. */
#include "lib/python/extension/module.h"

#include "lib/python/extension/claim.h"
#include "lib/python/extension/file_holder.h"

static PyObject *counter_count(PyObject *Py_UNUSED(module), PyObject *arguments)
{
	struct session *session;
	uint64_t deadline_ns;
	int64_t before = 0;
	struct key key;
	long long by;
	int rc;

	if (!PyArg_ParseTuple(arguments, "O&LO&", convert_key, &key, &by, session_convert_deadline, &deadline_ns))
		return NULL;
	if (claim_exists(&key)) /* the library knows only of the locks that paxshm_lock() has acquired */
		return convert_error(-EDEADLK, "this thread holds the counter's Lock: release it first", &key, NULL);
	if (!deadline_ns && file_holder_exists(&key))
		return convert_error(-EDEADLK, "this thread holds that file's lock: release it first", &key, NULL);
	if (!(session = session_ref(deadline_ns)))
		return NULL;
	RESTARTED(rc, paxshm_count(session->s, key.bytes, key.len, by, deadline_ns, &before));
	if (rc == -EOVERFLOW) /* paxshm_strerror() would also mention messages, so this has its own text */
		convert_error(rc, "the counter would overflow 64 bits, and is unchanged", &key, NULL);
	return session_finish(session, rc, &key) ? PyLong_FromLongLong(before) : NULL;
}

PyMethodDef counter_functions[] = {
	{ "count", counter_count, METH_VARARGS, NULL },
	{ 0 },
};
