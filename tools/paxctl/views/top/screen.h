/* SPDX-License-Identifier: Apache-2.0 */
/*
 * screen: shows a page of text on a terminal and replaces it in place, until the user quits. The terminal's settings
 * are restored on q, SIGINT, SIGTERM and SIGHUP, and while the program is stopped.
 *
 * Used by: top.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_VIEWS_TOP_SCREEN_H
#define PAXSHM_TOOLS_PAXCTL_VIEWS_TOP_SCREEN_H

#include <stddef.h>
#include <stdint.h>
#include <sys/ioctl.h>

/* Installs the signal handlers. If `wanted` is set and standard output is a terminal, it also takes over the terminal
 * and returns true; only then may screen_show() be called. */
bool screen_open(bool wanted);
void screen_close(void);

/* Lines and columns that fit. */
struct winsize screen_size(void);

/* Shows a page, which print_to() has written, instead of the last. */
void screen_show(const char *page, size_t len);

enum screen_event {
	SCREEN_TIME,   /* `until_ns` has come (CLOCK_MONOTONIC) */
	SCREEN_RESIZE, /* the size changed, or the program was stopped and continued: show the page again */
	SCREEN_QUIT,   /* q, SIGINT */
	SCREEN_KILLED, /* SIGTERM, SIGHUP, or the terminal is gone: screen_close(), then screen_die() */
};

enum screen_event screen_wait(uint64_t until_ns);

/* Terminates the program with the signal that it received, or with SIGHUP if the terminal is gone. */
void screen_die(void);

#endif
