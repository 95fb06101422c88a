/* SPDX-License-Identifier: Apache-2.0 */
/* deadlock_show: a cycle that was found, for programs and for the log. */
#include "tools/paxshmd/agent/internal.h"

#include <stdio.h>
#include <syslog.h>

#define CYCLE_BYTES 320u /* of a log line, which has about 500 */
#define KEY_SHOWN 48u

struct deadlock_member deadlock_member(const struct search *s, unsigned i)
{
	const struct search_node *node = &s->nodes[s->members[i]];
	const struct wanted_lock *held = &s->nodes[node->parent].edge.wanted;
	const struct edge *e = &node->edge;
	struct deadlock_member m = {
		.start = e->start,
		.token = e->token,
		.pid = e->pid,
		.host = e->rank.host,
		.session = e->session,
		.kind = e->kind,
		.held_mode = e->held_mode,
		.wanted_mode = e->wanted.access.mode,
		.key_len = held->key_len,
	};

	memcpy(m.program, e->program, sizeof(m.program) - 1);
	memcpy(m.key, held->key, held->key_len);
	return m;
}

/* Returns a printable copy for the log, because programs can put any bytes into keys and their own names. Of a long key
 * only the end is shown, because paths differ there. */
static const char *printable(const void *bytes, size_t len, char out[KEY_SHOWN + 1])
{
	size_t n = MIN(len, KEY_SHOWN);
	const unsigned char *from = (const unsigned char *)bytes + len - n;

	for (size_t i = 0; i < n; i++)
		out[i] = (char)(from[i] < ' ' || from[i] > '~' || from[i] == '"' || from[i] == '\\' ? '?' : from[i]);
	if (n < len)
		memset(out, '.', 3);
	out[n] = '\0';
	return out;
}

/* Returns the length that the text would have, as snprintf() does. */
static size_t print_member(const struct agent *a, const struct search *s, unsigned i, char *out, size_t cap)
{
	struct deadlock_member m = deadlock_member(s, i), next = deadlock_member(s, (i + 1) % s->n_members);
	const char *host = m.host < a->tables->n_hosts ? tables_host(a->tables, m.host)->name : "";
	char program[KEY_SHOWN + 1], held[KEY_SHOWN + 1], wanted[KEY_SHOWN + 1];

	return (size_t)snprintf(out, cap, "pid %u (%s) on %s %s %s and waits for %s; ", m.pid,
				printable(m.program, strlen(m.program), program), host,
				m.kind == HOLD_ENCLOSING ? "runs under" : "holds", printable(m.key, m.key_len, held),
				printable(next.key, next.key_len, wanted));
}

static const char *outcome(const struct search *s)
{
	if (s->rank.standing == RANK_POSSIBLE)
		return "if it lasts, terminate one of these programs";
	return s->rank.standing == RANK_ASKS ? "the first of these gets EDEADLK" : "terminate one of these programs";
}

/* Logs the cycle, beginning with the wait that found it, which is the last member. */
void deadlock_log(struct agent *a, const struct search *s)
{
	char cycle[CYCLE_BYTES];
	unsigned shown = 0;
	size_t len = 0;

	for (; shown < s->n_members; shown++) {
		unsigned i = (s->n_members - 1 + shown) % s->n_members;
		size_t more = print_member(a, s, i, cycle + len, sizeof(cycle) - len);

		if (len + more >= sizeof(cycle))
			break;
		len += more;
	}
	agent_log(a, LOG_WARNING, "event=deadlock certain=%s members=%u text=\"%.*s%s%s\"",
		  s->rank.standing == RANK_POSSIBLE ? "no" : "yes", s->n_members, (int)len, cycle,
		  shown < s->n_members ? "paxctl why KEY shows the rest; " : "", outcome(s));
}
