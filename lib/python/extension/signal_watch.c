/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/python/extension/signal_watch.h"

#include <fcntl.h>
#include <poll.h>

#include "lib/python/extension/own_pid.h"
#include "lib/session/descriptor.h"

#define REFUSED (-2)

static PyObject *set_wakeup_fd;
static struct {
	int read_end, write_end;
	struct file_id id;
	pid_t pid; /* that has opened it */
} wakeups;
static int program_fd = REFUSED; /* the wakeup descriptor that ours replaces; REFUSED: no thread watches */
static thread_local bool is_on;
/* The pid of the process in which Python refused set_wakeup_fd() to this thread. */
static thread_local pid_t refused_in;

int signal_watch_init(void)
{
	set_wakeup_fd = convert_import("_signal", "set_wakeup_fd");
	return set_wakeup_fd ? 0 : -1;
}

/* Sets Python's wakeup descriptor. Returns the previous one, -1 if there was none, or REFUSED. Python refuses every
 * thread but the one that runs its handlers. */
static int swap_wakeup_fd(int fd)
{
	PyObject *type, *value, *traceback;

	PyErr_Fetch(&type, &value, &traceback);
	PyObject *result = PyObject_CallFunction(set_wakeup_fd, "i", fd);
	int previous = result ? (int)PyLong_AsLong(result) : REFUSED;

	Py_XDECREF(result);
	PyErr_Restore(type, value, traceback);
	return previous;
}

/* Ensures that this process has its pipe. An earlier pipe is not closed, because it is the parent's, or the program has
 * reused its descriptor numbers. */
static bool open_pipe(void)
{
	int ends[2];

	if (wakeups.pid == own_pid() && descriptor_is_file(wakeups.read_end, &wakeups.id) &&
	    descriptor_is_file(wakeups.write_end, &wakeups.id))
		return true;
	if (pipe2(ends, O_CLOEXEC | O_NONBLOCK) < 0)
		return false;
	wakeups.read_end = descriptor_above_stdio(ends[0]);
	wakeups.write_end = descriptor_above_stdio(ends[1]);
	wakeups.id = descriptor_identify(wakeups.read_end, 0);
	wakeups.pid = own_pid();
	return true;
}

/* Handlers are run twice. The first time precedes the swap, so that they see the program's own wakeup descriptor. The
 * second time catches a signal that came just before the swap. */
bool signal_watch_begin(void)
{
	signal_watch_end();
	bool goes_on = PyErr_CheckSignals() == 0;

	if (refused_in == own_pid() || !open_pipe())
		return goes_on;
	int previous = swap_wakeup_fd(wakeups.write_end);

	is_on = previous != REFUSED;
	if (is_on)
		program_fd = previous;
	else
		refused_in = own_pid();
	return goes_on && PyErr_CheckSignals() == 0;
}

static void restore_program_fd(void)
{
	if (swap_wakeup_fd(program_fd) == REFUSED) { /* the program has closed it */
		swap_wakeup_fd(-1);
		program_fd = -1;
	}
}

void signal_watch_end(void)
{
	char signals[256];

	if (!is_on)
		return;
	restore_program_fd();
	for (ssize_t n; (n = read(wakeups.read_end, signals, sizeof(signals))) > 0;)
		if (program_fd >= 0)
			(void)!write(program_fd, signals, (size_t)n);
	program_fd = REFUSED;
	is_on = false;
}

bool signal_watch_is_on(void)
{
	return is_on;
}

bool signal_watch_has_fired(void)
{
	return is_on && poll(&(struct pollfd){ .fd = wakeups.read_end, .events = POLLIN }, 1, 0) != 0;
}

void signal_watch_after_fork(void)
{
	if (program_fd != REFUSED)
		restore_program_fd();
	program_fd = REFUSED;
	is_on = false;
}
