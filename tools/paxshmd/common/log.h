/* SPDX-License-Identifier: Apache-2.0 */
/*
 * log: one line on standard error for each event on which a person may have to act, written by one write().
 *
 * 	<4>part=agent event=session.refused peer=uid:1000 reason="other cluster"      in the journal
 * 	time=2026-11-22T22:58:02.123Z level=warning part=agent event=…                elsewhere, in UTC
 *
 * Each line consists of key=value pairs. Values with blanks, quotes or control characters are quoted (log_quote), so no
 * peer can forge a line. Lines that a peer can provoke go through log_peer(): ten a minute for each peer, then one line
 * that counts the suppressed ones.
 *
 * These functions are not thread-safe. The pure agent does not call them; it returns its lines as actions.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_COMMON_LOG_H
#define PAXSHM_TOOLS_PAXSHMD_COMMON_LOG_H

#include <stdint.h>
#include <syslog.h> /* LOG_ERR, … */

/* `part`: "keeper" or "agent"; not copied. Checks whether standard error is the journal. */
void log_begin(const char *part);

/* From now on each line has space=NAME behind the part. `name` is copied. */
void log_set_space(const char *name);

/* Writes one line. `format` gives the rest of it: event=… and more pairs. */
void log_line(int level, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* The same for a line that `peer` caused. now_ns: CLOCK_MONOTONIC. */
void log_peer(const char *peer, uint64_t now_ns, int level, const char *format, ...)
	__attribute__((format(printf, 4, 5)));

/* Works like log_peer(), but writes only one line a minute for each peer. It is for faults that persist until somebody
 * repairs them. */
void log_peer_once(const char *peer, uint64_t now_ns, int level, const char *format, ...)
	__attribute__((format(printf, 4, 5)));

/* Returns the value for use after "key=", quoted and escaped if necessary. The result stays valid during the next seven
 * calls. */
const char *log_quote(const char *value);

/* ---- the counting behind log_peer ---- */

#define LOG_LINES_A_MINUTE 10u
#define LOG_PEERS 64u /* peers tracked at once; a new one replaces the one whose minute began first */

struct log_limits {
	unsigned most; /* lines a minute; 0: LOG_LINES_A_MINUTE */
	struct log_limit {
		uint64_t name;     /* hash of the peer; 0: free */
		uint64_t since_ns; /* start of its minute */
		unsigned lines, suppressed;
	} peer[LOG_PEERS];
};

/* Returns whether another line of this peer may be written. At the first call of a new minute, *ret_suppressed is the
 * number of lines that were suppressed in the previous one; otherwise it is 0. */
bool log_allows(struct log_limits *limits, const char *peer, uint64_t now_ns, unsigned *ret_suppressed);

#endif
