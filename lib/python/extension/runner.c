/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/python/extension/runner.h"

#include "lib/key/handle.h"

/* A function without arguments that returns the running loop or greenlet. It must be cheap, because each warm `with`
 * block calls it. */
struct probe {
	PyObject *function; /* NULL: its package is not imported */
	PyCFunction direct; /* NULL: it is written in Python */
	PyObject *self;
};

enum thread_kind { THREAD_UNKNOWN, THREAD_PLAIN, THREAD_OF_EXECUTOR };

/* _runners.py keeps all these objects alive. */
static PyObject *runners, *modules;
static Py_ssize_t modules_seen;
static struct probe running_loop, current_greenlet;
static PyObject *running_tasks; /* asyncio's dict of running tasks, cheaper to check than running_loop; may be NULL */
static thread_local enum thread_kind thread_kind;

/* ---- asyncio and greenlet ---- */

static struct probe probe_of(PyObject *function)
{
	if (function == Py_None)
		return (struct probe){ 0 };
	if (Py_TYPE(function) != &PyCFunction_Type || PyCFunction_GetFlags(function) != METH_NOARGS)
		return (struct probe){ .function = function };
	return (struct probe){ function, PyCFunction_GetFunction(function), PyCFunction_GetSelf(function) };
}

/* Returns the result, which the thread keeps alive, or NULL with an exception. */
static inline PyObject *probe_call(const struct probe *probe)
{
	PyObject *result =
		probe->direct ? probe->direct(probe->self, NULL) : PyObject_CallObject(probe->function, NULL);

	Py_XDECREF(result);
	return result;
}

/* Looks for asyncio and greenlet among the imported modules. A program may import them at any time, and a program that
 * never does must not pay for them. */
static bool find_probes(void)
{
	PyObject *found, *all, *loop, *tasks, *greenlet;
	Py_ssize_t seen;

	if (!runners)
		runners = PyImport_ImportModule("paxshm._runners");
	if (!runners)
		return false;
	found = PyObject_CallMethod(runners, "find_probes", NULL);
	bool parsed = found && PyArg_ParseTuple(found, "O!nOOO", &PyDict_Type, &all, &seen, &loop, &tasks, &greenlet);

	if (parsed) {
		modules = all;
		modules_seen = seen;
		running_loop = probe_of(loop);
		running_tasks = PyDict_Check(tasks) ? tasks : NULL;
		current_greenlet = probe_of(greenlet);
	}
	Py_XDECREF(found);
	return parsed;
}

static inline bool knows_imports(void)
{
	return modules && PyDict_Size(modules) == modules_seen;
}

/* Returns whether the thread may be running a task. After true, an exception may be set. */
static inline bool may_run_task(void)
{
	if (!running_loop.function)
		return false;
	if (running_tasks)
		return PyDict_Size(running_tasks) != 0;
	return probe_call(&running_loop) != Py_None;
}

/* Returns true if the thread certainly runs no task and no spawned greenlet. After false, an exception may be set. */
static inline bool runs_plainly(const struct holder *holder)
{
	if (may_run_task())
		return false;
	return !current_greenlet.function ||
	       (holder->main_greenlet && probe_call(&current_greenlet) == holder->main_greenlet);
}

/* ---- the current runner ---- */

/* Returns false with an exception. */
static bool learn_thread(struct holder *holder, bool kind_matters)
{
	if (current_greenlet.function && !holder->main_greenlet) {
		holder->main_greenlet = PyObject_CallMethod(runners, "main_greenlet", NULL);
		if (!holder->main_greenlet)
			return false;
	}
	if (!kind_matters || thread_kind != THREAD_UNKNOWN)
		return true;
	PyObject *answer = PyObject_CallMethod(runners, "is_worker", NULL);

	if (answer)
		thread_kind = answer == Py_True ? THREAD_OF_EXECUTOR : THREAD_PLAIN;
	Py_XDECREF(answer);
	return answer;
}

/* Sets *ret to a weak reference to the current runner, or to NULL if the thread itself runs. A strong reference would
 * keep an abandoned task alive, and so its lock. Python reuses one weak reference for each object, so they can be
 * compared by address. Returns false with an exception. */
static bool runner_now(struct holder *holder, bool may_be_call, PyObject **ret)
{
	*ret = NULL;
	if (!learn_thread(holder, may_be_call))
		return false;
	may_be_call = may_be_call && thread_kind == THREAD_OF_EXECUTOR;
	if (!may_be_call && runs_plainly(holder))
		return true;
	if (PyErr_Occurred())
		return false;
	PyObject *runner = PyObject_CallMethod(runners, "current", "i", may_be_call);

	if (runner && runner != Py_None)
		*ret = PyWeakref_NewRef(runner, NULL);
	Py_XDECREF(runner);
	return !PyErr_Occurred();
}

static void replace(PyObject **place, PyObject *reference)
{
	PyObject *earlier = *place;

	*place = reference;
	Py_XDECREF(earlier);
}

/* Makes the runner `now` the lock's guest, if _runners.py lets it in beside the one that is `inside`. Either may be
 * NULL, which stands for the thread itself. Returns false with an exception. */
static bool admit_guest(struct holder *holder, PyObject *inside, PyObject *now)
{
	PyObject *verdict = PyObject_CallMethod(runners, "admit", "OOO", holder->key, inside ? inside : Py_None,
						now ? now : Py_None);

	if (!verdict)
		return false;
	Py_XINCREF(now);
	replace(&holder->guest, now);
	holder->guest_above = holder->depth;
	Py_DECREF(verdict);
	return true;
}

/* Checks a recursive acquire, and raises if another runner is inside. A thread may hold a lock while it runs a loop,
 * and one task at a time may then re-enter. */
static bool reenter(struct holder *holder)
{
	PyObject *now;

	if (holder->handle->mode != PAXSHM_EX)
		return true;
	if (!runner_now(holder, true, &now))
		return false;
	if (holder->depth <= holder->guest_above)
		Py_CLEAR(holder->guest);
	PyObject *inside = holder->guest ? holder->guest : holder->runner;
	bool may_enter = inside == now || admit_guest(holder, inside, now);

	Py_XDECREF(now);
	return may_enter;
}

/* The slow path of runner_enter(). For a `with` block it does not look for an executor's call, because the block ends
 * before that call does. */
static __attribute__((noinline)) bool enter(struct holder *holder, bool in_block)
{
	PyObject *now;

	if (PyErr_Occurred() || (!knows_imports() && !find_probes()))
		return false;
	if (holder->depth)
		return reenter(holder);
	if (!runner_now(holder, !in_block, &now))
		return false;
	replace(&holder->runner, now);
	return true;
}

bool runner_enter(struct holder *holder, bool in_block)
{
	bool is_first_block = in_block && !holder->depth && !holder->runner;

	if (is_first_block && knows_imports() && runs_plainly(holder))
		return true;
	return enter(holder, in_block);
}
