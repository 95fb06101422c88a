/* SPDX-License-Identifier: Apache-2.0 */
/* each: the class Worker around a paxshm_each. paxshm/_each.py makes the loop of paxshm.each() from it. */
#include "lib/private.h"
#include "lib/python/extension/module.h"

#include "lib/each/each.h"
#include "lib/python/extension/file_holder.h"
#include "lib/python/extension/once.h"
#include "lib/python/extension/own_pid.h"
#include "lib/python/extension/session.h"
#include "lib/python/extension/type.h"

struct worker {
	PyObject base;
	PyObject *arguments; /* The options point into these, and into `inputs`. */
	PyObject *inputs;    /* a list of bytes */
	struct paxshm_each_options options;
	pid_t pid;
	bool is_busy; /* A call is under way, and has released the GIL or runs a signal handler. */

	/* Until the worker is closed: */
	paxshm_each *each;
	struct session *session; /* a reference */

	/* This is in its list while the worker has a piece. */
	struct file_holder holder;
	unsigned long long attempt; /* counts the pieces that the worker has begun */
};

static bool has_piece(const struct worker *w)
{
	return w->holder.owner != NULL;
}

/* Returns false with an exception if the library must not be called now. */
static bool is_callable(const struct worker *w)
{
	if (w->pid != own_pid())
		PyErr_SetString(PyExc_RuntimeError,
				"this loop belongs to the parent process: call each() in the child");
	else if (w->is_busy)
		PyErr_SetString(PyExc_RuntimeError, "this loop is in use: call each() in every thread that works");
	return !PyErr_Occurred();
}

/* ---- closing ---- */

/* A piece that has not ended counts as killed. A forked child only closes a descriptor: the work is the parent's. */
static void close_worker(PyObject *self)
{
	struct worker *w = (struct worker *)self;
	paxshm_each *each = w->each;
	bool had_piece = has_piece(w);
	int rc;

	w->each = NULL; /* this must precede the release of the GIL */
	file_holder_remove(&w->holder);
	if (!each)
		return;
	if (w->pid != own_pid()) {
		if (had_piece)
			(void)!paxshm_once_end(paxshm_each_once(each), 0);
		return;
	}
	WITHOUT_GIL(rc, paxshm_each_close(each));
	if (rc < 0)
		session_drop_if_ended(w->session);
	session_unref(w->session);
}

static PyObject *worker_close(PyObject *self, PyObject *Py_UNUSED(arguments))
{
	const struct worker *w = (struct worker *)self;

	if (w->pid == own_pid() && !is_callable(w))
		return NULL;
	close_worker(self);
	return convert_none();
}

/* While the interpreter shuts down, locks stay held: claim_end_all(). */
static void worker_dealloc(PyObject *self)
{
	struct worker *w = (struct worker *)self;

	if (w->each && !Py_IsInitialized())
		return;
	close_worker(self);
	free((void *)w->options.items);
	free((void *)w->options.outputs);
	free((void *)w->options.inputs);
	Py_XDECREF(w->arguments);
	Py_XDECREF(w->inputs);
	type_free_object(self);
}

/* ---- pieces ---- */

/* Returns the indexes of the items that are not done, or NULL with an exception. */
static PyObject *list_undone(const struct worker *w)
{
	struct paxshm_piece piece = PAXSHM_INIT(piece);
	PyObject *indexes = PyList_New(0);

	for (uint32_t cursor = 0; indexes && paxshm_each_next_undone(w->each, &cursor, &piece) == 1;) {
		PyObject *index = PyLong_FromUnsignedLong(piece.index);

		if (!index || PyList_Append(indexes, index) < 0)
			Py_CLEAR(indexes);
		Py_XDECREF(index);
	}
	return indexes;
}

static void record_piece(struct worker *w)
{
	const char *key = paxshm_once_key(paxshm_each_once(w->each));

	w->holder.key.len = strlen(key);
	memcpy(w->holder.key.bytes, key, w->holder.key.len);
	file_holder_add(&w->holder, &w->base, close_worker);
	w->attempt++;
}

static PyObject *worker_take(PyObject *self, PyObject *Py_UNUSED(arguments))
{
	struct worker *w = (struct worker *)self;
	struct paxshm_piece piece = PAXSHM_INIT(piece);
	int rc;

	if (!is_callable(w))
		return NULL;
	if (!w->each)
		return PyList_New(0);
	w->is_busy = true;
	file_holder_remove(&w->holder);
	RESTARTED(rc, paxshm_each_next(w->each, 0, &piece));
	w->is_busy = false;
	if (rc == 1) {
		record_piece(w);
		return Py_BuildValue("KIIy", w->attempt, piece.index, piece.number, piece.output);
	}
	if (rc == 0)
		return PyList_New(0);
	if (rc == PAXSHM_INCOMPLETE)
		return list_undone(w);
	session_drop_if_ended(w->session);
	return convert_error(rc, paxshm_strerror(rc), NULL, NULL);
}

static PyObject *worker_finish(PyObject *self, PyObject *arguments)
{
	struct worker *w = (struct worker *)self;
	unsigned long long attempt;
	PyObject *output;
	int rc;

	if (!PyArg_ParseTuple(arguments, "KO", &attempt, &output))
		return NULL;
	if (w->pid == own_pid() && (!has_piece(w) || attempt != w->attempt))
		Py_RETURN_FALSE;
	if (!is_callable(w))
		return NULL;
	w->is_busy = true;
	file_holder_remove(&w->holder);
	once_prepare_end(paxshm_each_once(w->each), true);
	WITHOUT_GIL(rc, paxshm_each_done(w->each));
	w->is_busy = false;
	if (rc == 0 && !PyErr_Occurred())
		Py_RETURN_TRUE;
	session_drop_if_ended(w->session);
	return once_report_end(rc, &w->holder.key, output);
}

/* ---- opening ---- */

/* Fills in the options. Returns false with an exception. */
static bool parse(struct worker *w)
{
	struct paxshm_each_options *o = &w->options;
	PyObject *items, *outputs, *inputs, *stamp;
	int clean, resume, leave;

	if (!PyArg_ParseTuple(w->arguments, "O!OOOpppI", &PyList_Type, &items, &outputs, &inputs, &stamp, &clean,
			      &resume, &leave, &o->max_failures))
		return false;
	w->inputs = once_convert_inputs(inputs);
	if (!w->inputs)
		return false;
	o->size = sizeof(*o);
	if (clean)
		o->flags |= PAXSHM_ONCE_CLEAN;
	if (resume)
		o->flags |= PAXSHM_ONCE_RESUME;
	if (leave)
		o->flags |= PAXSHM_EACH_LEAVE;
	o->items = once_point_to(items);
	o->n_items = (size_t)PyList_Size(items);
	o->inputs = once_point_to(w->inputs);
	o->n_inputs = (uint32_t)PyList_Size(w->inputs);
	if (PyList_Check(outputs))
		o->outputs = once_point_to(outputs);
	else
		o->output = PyBytes_AsString(outputs);
	if (stamp != Py_None)
		o->stamp = PyBytes_AsString(stamp);
	bool has_arrays = o->items && o->inputs && (o->output || o->outputs);

	if (!has_arrays && !PyErr_Occurred())
		PyErr_NoMemory();
	return !PyErr_Occurred();
}

static bool is_about_list(int rc)
{
	return rc == -EINVAL || rc == -E2BIG || rc == -ENAMETOOLONG;
}

/* Returns false with an exception. */
static bool open_worker(struct worker *w)
{
	uint64_t deadline_ns;
	int rc;

	if (!session_deadline(-1, 0, &deadline_ns))
		return false;
	w->session = session_ref(deadline_ns);
	if (!w->session)
		return false;
	WITHOUT_GIL(rc, paxshm_each_open(w->session->s, &w->options, &w->each));
	if (rc == 0)
		return true;
	if (is_about_list(rc))
		PyErr_Format(PyExc_ValueError, "%s", paxshm_open_reason());
	else
		convert_error(rc, paxshm_open_reason(), NULL, NULL);
	session_unref(w->session);
	return false;
}

static PyObject *worker_new(PyTypeObject *type, PyObject *arguments, PyObject *Py_UNUSED(keywords))
{
	struct worker *w = (struct worker *)PyType_GenericAlloc(type, 0);

	if (!w)
		return NULL;
	Py_INCREF(arguments);
	w->arguments = arguments;
	w->pid = own_pid();
	if (parse(w) && open_worker(w))
		return &w->base;
	Py_DECREF(&w->base);
	return NULL;
}

int each_add_type(PyObject *module)
{
	static PyMethodDef methods[] = {
		{ "_take", worker_take, METH_NOARGS,
		  "Wait for a piece, and return its attempt, index, number and output.\n\n"
		  "At the end, return a list of the indexes that are not done." },
		{ "_finish", worker_finish, METH_VARARGS,
		  "Mark an attempt as done. Return False if it has ended already." },
		{ "close", worker_close, METH_NOARGS, "End the loop. A piece that is not done counts as killed." },
		{ 0 },
	};
	PyType_Slot slots[] = {
		{ Py_tp_new, worker_new }, { Py_tp_dealloc, worker_dealloc }, { Py_tp_methods, methods }, { 0 }
	};

	return type_add(module, "paxshm._paxshm.Worker", sizeof(struct worker), Py_TPFLAGS_BASETYPE, slots) ? 0 : -1;
}
