/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxctl/views/top/screen.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

#include "lib/base/clock.h"
#include "lib/base/print.h"
#include "tools/paxctl/common/paxctl.h"

/* ENTER switches to the alternate screen, hides the cursor and turns off line wrapping. LEAVE undoes that. */
#define ENTER "\033[?1049h\033[?25l\033[?7l"
#define LEAVE "\033[?7h\033[?25h\033[?1049l"
#define CLEAR_REST "\033[K" /* erases the rest of the line */

static const int signals[] = { SIGINT, SIGTERM, SIGHUP, SIGTSTP, SIGWINCH };
static volatile sig_atomic_t arrived; /* the last signal that arrived */
static sigset_t waiting_mask;         /* the signal mask during ppoll(); otherwise the signals are blocked */
static struct termios before;
/* `terminal`: pages go to a terminal. `keys`: standard input is a terminal too, whose mode was changed. */
static bool terminal, keys;

static void note(int signal)
{
	/* A signal that ends the program is never overwritten by a later one. */
	if (arrived != SIGINT && arrived != SIGTERM && arrived != SIGHUP)
		arrived = signal;
}

static void say(const char *text)
{
	print_verbatim(stdout, text, strlen(text));
	fflush(stdout);
}

static void enter(void)
{
	struct termios quiet;

	if (!terminal)
		return;
	keys = isatty(STDIN_FILENO) && tcgetattr(STDIN_FILENO, &before) == 0;
	if (keys) {
		quiet = before;
		quiet.c_lflag &= ~(tcflag_t)(ICANON | ECHO);
		quiet.c_cc[VMIN] = 0; /* a read does not wait */
		quiet.c_cc[VTIME] = 0;
		tcsetattr(STDIN_FILENO, TCSADRAIN, &quiet);
	}
	say(ENTER);
}

static void leave(void)
{
	if (!terminal)
		return;
	say(LEAVE);
	if (keys)
		tcsetattr(STDIN_FILENO, TCSADRAIN, &before);
}

bool screen_open(bool wanted)
{
	struct sigaction action = { .sa_handler = note };
	sigset_t blocked;

	sigemptyset(&blocked);
	for (size_t i = 0; i < sizeof(signals) / sizeof(signals[0]); i++) {
		struct sigaction was;

		/* A signal that nohup or a shell has set to be ignored stays ignored. */
		if (sigaction(signals[i], NULL, &was) == 0 && was.sa_handler == SIG_IGN)
			continue;
		sigaddset(&blocked, signals[i]);
		sigaction(signals[i], &action, NULL);
	}
	sigprocmask(SIG_BLOCK, &blocked, &waiting_mask);
	terminal = wanted && isatty(STDOUT_FILENO);
	enter();
	return terminal;
}

void screen_close(void)
{
	leave();
	terminal = false;
}

struct winsize screen_size(void)
{
	struct winsize size = { 0 };

	ioctl(STDOUT_FILENO, TIOCGWINSZ, &size);
	return (struct winsize){ .ws_row = size.ws_row ? size.ws_row : 24, .ws_col = size.ws_col ? size.ws_col : 80 };
}

void screen_show(const char *page, size_t len)
{
	say("\033[H");
	for (size_t i = 0; i < len; i++) {
		if (page[i] == '\n')
			print_verbatim(stdout, CLEAR_REST, strlen(CLEAR_REST));
		print_verbatim(stdout, page + i, 1);
	}
	say("\033[J");
}

/* Handles SIGTSTP: restores the terminal, stops the process, and takes the terminal again when it continues. */
static void stop(void)
{
	leave();
	raise(SIGSTOP);
	enter();
}

static bool quit_was_pressed(void)
{
	char key;

	while (keys && read(STDIN_FILENO, &key, 1) == 1)
		if (key == 'q' || key == 'Q')
			return true;
	return false;
}

enum screen_event screen_wait(uint64_t until_ns)
{
	for (;;) {
		uint64_t now_ns = paxshm_deadline_ms(0), left_ns = until_ns > now_ns ? until_ns - now_ns : 0;
		const struct timespec timeout = timespec_of(left_ns);
		struct pollfd in = { .fd = keys ? STDIN_FILENO : -1, .events = POLLIN };
		int n = ppoll(&in, 1, &timeout, &waiting_mask), got = arrived;

		if (got == SIGINT)
			return SCREEN_QUIT;
		if (got == SIGTERM || got == SIGHUP)
			return SCREEN_KILLED;
		arrived = 0;
		if (got == SIGTSTP)
			stop();
		if (got && terminal)
			return SCREEN_RESIZE;
		/* The terminal is gone. It then stays readable for ever, so ppoll() would never deliver a signal
		 * again. */
		if (n > 0 && (in.revents & (POLLHUP | POLLERR | POLLNVAL)))
			return SCREEN_KILLED;
		if (n > 0 && quit_was_pressed())
			return SCREEN_QUIT;
		if (n == 0)
			return SCREEN_TIME;
	}
}

void screen_die(void)
{
	int got = arrived ? arrived : SIGHUP;
	sigset_t set;

	signal(got, SIG_DFL);
	raise(got);
	sigemptyset(&set);
	sigaddset(&set, got);
	sigprocmask(SIG_UNBLOCK, &set, NULL);
}
