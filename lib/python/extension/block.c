/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/python/extension/block.h"

#include <structmember.h>

#include "lib/base/base.h"
#include "lib/python/extension/bare_acquire.h"
#include "lib/python/extension/module.h"
#include "lib/python/extension/type.h"

/* Py_TPFLAGS_HAVE_VECTORCALL, which saves the tuple of arguments, and the first Python 3 that has it for our
 * classes. */
#define VECTORCALL (1u << 11)
#define VECTORCALL_MINOR 9

/* The descriptor object that a class has as its attribute __exit__. */
struct exit {
	PyObject base;
	PyTypeObject *type;
	PyObject *enter_name, *enter; /* the __enter__ that belongs to it */
	const struct block_kind *kind;
};

struct block {
	PyObject base;
	PyObject *(*call)(PyObject *self, PyObject *const *arguments, size_t count, PyObject *keywords);
	PyObject *owner;
	const struct block_kind *kind;
	uint64_t mark; /* 0: it has nothing to release */
};

struct acquired {
	PyObject base;
	PyObject *owner;
	const struct block_kind *kind;
	uint64_t mark;
	struct call_site site;
};

static PyObject *exit_type, *block_type, *acquired_type, *instruction_name;
/* The block whose `with` statement is about to call __enter__(). No other code runs before that call. */
static struct block *entering;
static struct block *spare; /* a freed block, kept to save the next statement an allocation */
static thread_local uint64_t calls;

/* ---- blocks ---- */

static PyObject *leave(const struct block_kind *kind, PyObject *owner, uint64_t mark, bool raised)
{
	if (raised && kind->leave_raised)
		return kind->leave_raised(owner, mark);
	return kind->leave(owner, mark);
}

/* It does not release while the interpreter shuts down; claim_end_all() says why. */
void block_abandon(const struct block_kind *kind, PyObject *self, uint64_t mark)
{
	PyObject *type, *value, *traceback;

	PyErr_Fetch(&type, &value, &traceback);
	if (mark && Py_IsInitialized() && kind->holds(self, mark))
		Py_DecRef(leave(kind, self, mark, true));
	PyErr_Restore(type, value, traceback);
}

struct block *block_begin(PyObject *self)
{
	struct block *block = entering;

	entering = NULL;
	if (!block || block->owner != self)
		return NULL;
	Py_INCREF((PyObject *)block);
	return block;
}

void block_end(struct block *block, uint64_t mark)
{
	if (!block)
		return;
	block->mark = mark;
	Py_DECREF((PyObject *)block);
}

uint64_t block_new_mark(void)
{
	static uint64_t marks;

	return ++marks;
}

static PyObject *block_leave(struct block *block, bool raised)
{
	uint64_t mark = block->mark;

	block->mark = 0;
	entering = NULL;
	PyObject *result = leave(block->kind, block->owner, mark, raised);

	if (unlikely(!result) && block->kind->is_async)
		block_abandon(block->kind, block->owner, mark);
	return result;
}

static PyObject *block_vectorcall(PyObject *self, PyObject *const *arguments, size_t count,
				  PyObject *Py_UNUSED(keywords))
{
	return block_leave((struct block *)self, (count & PY_SSIZE_T_MAX) && arguments[0] != Py_None);
}

static bool is_given(PyObject *arguments, Py_ssize_t i)
{
	return i < PyTuple_Size(arguments) && PyTuple_GetItem(arguments, i) != Py_None;
}

static PyObject *block_call(PyObject *self, PyObject *arguments, PyObject *Py_UNUSED(keywords))
{
	struct block *block = (struct block *)self;

	return block_leave(block, block->kind->leave_raised && is_given(arguments, 0));
}

static void block_dealloc(PyObject *self)
{
	struct block *block = (struct block *)self;

	if (block == entering)
		entering = NULL;
	if (unlikely(block->mark) && PyErr_Occurred())
		block_abandon(block->kind, block->owner, block->mark);
	Py_DECREF(block->owner);
	if (unlikely(spare != NULL))
		type_free_object(&spare->base);
	spare = block;
}

/* Returns NULL with an exception. */
static struct block *block_new(void)
{
	struct block *block = spare;

	if (unlikely(!block))
		return PyObject_New(struct block, (PyTypeObject *)block_type);
	spare = NULL;
	Py_INCREF(&block->base);
	return block;
}

/* ---- the attribute __exit__ ---- */

static bool applies_to(const struct exit *exit, PyObject *owner)
{
	if (PyType_IsSubtype(Py_TYPE(owner), exit->type))
		return true;
	PyErr_Format(PyExc_TypeError, "this is a method of %R", (PyObject *)exit->type);
	return false;
}

/* Returns whether the owner's class has not overridden __enter__(). An override cannot use `entering`, because other
 * threads and greenlets may begin blocks while its Python code runs. */
static bool inherits_enter(const struct exit *exit, PyObject *owner)
{
	PyObject *enter = PyObject_GetAttr((PyObject *)Py_TYPE(owner), exit->enter_name);
	bool inherits = enter == exit->enter;

	if (!enter)
		PyErr_Clear();
	Py_XDECREF(enter);
	return inherits;
}

static PyObject *exit_bind(PyObject *self, PyObject *owner, PyObject *Py_UNUSED(type))
{
	const struct exit *exit = (struct exit *)self;

	if (!owner) {
		Py_INCREF(self);
		return self;
	}
	bool exact = Py_TYPE(owner) == exit->type;

	if (!exact && !applies_to(exit, owner))
		return NULL;
	struct block *block = block_new();

	if (!block)
		return NULL;
	Py_INCREF(owner);
	block->call = block_vectorcall;
	block->owner = owner;
	block->kind = exit->kind;
	block->mark = 0;
	entering = exact || inherits_enter(exit, owner) ? block : NULL;
	return (PyObject *)block;
}

/* Handles a call through the class, Lock.__exit__(lock, ...), as contextlib makes it. */
static PyObject *exit_call(PyObject *self, PyObject *arguments, PyObject *Py_UNUSED(keywords))
{
	const struct exit *exit = (struct exit *)self;
	PyObject *owner = PyTuple_Size(arguments) ? PyTuple_GetItem(arguments, 0) : Py_None;

	if (!applies_to(exit, owner))
		return NULL;
	return leave(exit->kind, owner, 0, is_given(arguments, 1));
}

/* The descriptor lives as long as its class, which is never freed. */
int block_add_exit(PyObject *type, const struct block_kind *kind)
{
	struct exit *exit = (struct exit *)PyType_GenericAlloc((PyTypeObject *)exit_type, 0);
	int rc = -1;

	if (!exit)
		return -1;
	exit->type = (PyTypeObject *)type;
	exit->kind = kind;
	exit->enter_name = PyUnicode_InternFromString(kind->is_async ? "__aenter__" : "__enter__");
	if (exit->enter_name)
		exit->enter = PyObject_GetAttr(type, exit->enter_name);
	if (exit->enter)
		rc = PyObject_SetAttrString(type, kind->is_async ? "__aexit__" : "__exit__", &exit->base);
	Py_DECREF((PyObject *)exit);
	return rc;
}

/* ---- async with ---- */

PyObject *task_block_enter(PyObject *self, PyObject *Py_UNUSED(arguments))
{
	uint64_t mark = block_new_mark();

	block_end(block_begin(self), mark);
	return PyObject_CallMethod(self, "_enter_task", "K", (unsigned long long)mark);
}

/* Releases at once, because Ctrl-C could prevent the await that follows. */
static PyObject *task_block_leave(PyObject *self, uint64_t mark)
{
	return PyObject_CallMethod(self, "_exit_task", "KO", (unsigned long long)mark, Py_False);
}

static PyObject *task_block_leave_raised(PyObject *self, uint64_t mark)
{
	return PyObject_CallMethod(self, "_exit_task", "KO", (unsigned long long)mark, Py_True);
}

static bool task_block_holds(PyObject *self, uint64_t mark)
{
	PyObject *result = PyObject_CallMethod(self, "_task_holds", "K", (unsigned long long)mark);
	bool holds = result == Py_True;

	Py_XDECREF(result);
	return holds;
}

const struct block_kind task_block = {
	.leave = task_block_leave, .leave_raised = task_block_leave_raised, .holds = task_block_holds, .is_async = true
};

/* ---- the result of acquire() ---- */

static struct call_site call_site_now(void)
{
	PyObject *frame = (PyObject *)PyEval_GetFrame();
	PyObject *number = frame ? PyObject_GetAttr(frame, instruction_name) : NULL;

	if (!number) {
		PyErr_Clear();
		return (struct call_site){ 0 };
	}
	struct call_site site = { .frame = frame, .instruction = PyLong_AsLong(number), .serial = calls };

	Py_DECREF(number);
	return site;
}

void call_site_note(struct call_site *ret)
{
	calls++;
	*ret = call_site_now();
}

/* The serial distinguishes the iterations of a loop. If one acquire of [lock.acquire() for lock in locks] fails, the
 * earlier ones stay held. */
bool call_site_interrupted(const struct call_site *site)
{
	PyObject *type, *value, *traceback;

	if (!site->frame || !PyErr_Occurred())
		return false;
	PyErr_Fetch(&type, &value, &traceback);
	struct call_site now = call_site_now();

	PyErr_Restore(type, value, traceback);
	return now.frame == site->frame && now.instruction == site->instruction && now.serial == site->serial;
}

PyObject *acquired_new(PyObject *self, const struct block_kind *kind)
{
	struct acquired *acquired = (struct acquired *)PyType_GenericAlloc((PyTypeObject *)acquired_type, 0);

	if (!acquired)
		return NULL;
	Py_INCREF(self);
	acquired->owner = self;
	acquired->kind = kind;
	call_site_note(&acquired->site);
	return (PyObject *)acquired;
}

void acquired_granted(PyObject *acquired, uint64_t mark)
{
	((struct acquired *)acquired)->mark = mark;
}

static PyObject *acquired_enter(PyObject *self, PyObject *Py_UNUSED(arguments))
{
	const struct acquired *acquired = (struct acquired *)self;

	block_end(block_begin(self), acquired->mark);
	Py_INCREF(acquired->owner);
	return acquired->owner;
}

static PyObject *acquired_leave(PyObject *self, uint64_t mark)
{
	return leave(((struct acquired *)self)->kind, ((struct acquired *)self)->owner, mark, false);
}

static PyObject *acquired_leave_raised(PyObject *self, uint64_t mark)
{
	return leave(((struct acquired *)self)->kind, ((struct acquired *)self)->owner, mark, true);
}

static bool acquired_holds(PyObject *self, uint64_t mark)
{
	return ((struct acquired *)self)->kind->holds(((struct acquired *)self)->owner, mark);
}

/* Returns whether the lock comes from a bare acquire (bare_acquire.h), and must be kept. The class that replaces
 * filelock's own releases it as that package does, because its callers have not chosen paxshm. */
static bool is_bare(const struct acquired *acquired)
{
	PyObject *owner = acquired->owner;

	if (Py_REFCNT(owner) > 1 || !acquired->mark || !acquired->kind->holds(owner, acquired->mark))
		return false;
	return bare_acquire_is_ending() && !PyObject_HasAttrString((PyObject *)Py_TYPE(owner), "_paxshm_is_takeover");
}

static void acquired_dealloc(PyObject *self)
{
	struct acquired *acquired = (struct acquired *)self;

	if (call_site_interrupted(&acquired->site))
		block_abandon(acquired->kind, acquired->owner, acquired->mark);
	else if (is_bare(acquired))
		bare_acquire_keep(acquired->owner);
	Py_DECREF(acquired->owner);
	type_free_object(self);
}

/* ---- the types ---- */

int block_add_types(PyObject *module)
{
	static const struct block_kind acquired_kind = {
		.leave = acquired_leave,
		.leave_raised = acquired_leave_raised,
		.holds = acquired_holds,
	};
	static PyMethodDef acquired_methods[] = { { "__enter__", acquired_enter, METH_NOARGS, NULL }, { 0 } };
	static PyMemberDef acquired_members[] = {
		{ "lock", T_OBJECT, offsetof(struct acquired, owner), READONLY, "The lock that was acquired." },
		{ 0 },
	};
	static PyMemberDef block_members[] = {
		{ "__vectorcalloffset__", T_PYSSIZET, offsetof(struct block, call), READONLY, NULL },
		{ 0 },
	};
	PyType_Slot exit_slots[] = {
		{ Py_tp_new, type_refuse_new },
		{ Py_tp_descr_get, exit_bind },
		{ Py_tp_call, exit_call },
		{ 0 },
	};
	PyType_Slot block_slots[] = {
		{ Py_tp_new, type_refuse_new },
		{ Py_tp_dealloc, block_dealloc },
		{ Py_tp_call, block_call },
		{ Py_tp_members, block_members },
		{ 0 },
	};
	PyType_Slot acquired_slots[] = {
		{ Py_tp_new, type_refuse_new },
		{ Py_tp_dealloc, acquired_dealloc },
		{ Py_tp_methods, acquired_methods },
		{ Py_tp_members, acquired_members },
		{ 0 },
	};
	unsigned fast = type_python_minor() >= VECTORCALL_MINOR ? VECTORCALL : 0;

	if (bare_acquire_init() < 0)
		return -1;
	instruction_name = PyUnicode_InternFromString("f_lasti");
	if (!instruction_name)
		return -1;
	exit_type = type_add(module, "paxshm._paxshm.Exit", sizeof(struct exit), 0, exit_slots);
	if (!exit_type)
		return -1;
	block_type = type_add(module, "paxshm._paxshm.Block", sizeof(struct block), fast, block_slots);
	if (!block_type)
		return -1;
	acquired_type = type_add(module, "paxshm._paxshm.Acquired", sizeof(struct acquired), 0, acquired_slots);
	if (!acquired_type)
		return -1;
	return block_add_exit(acquired_type, &acquired_kind);
}
