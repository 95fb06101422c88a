/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxctl/job/starter.h"

#include <stdarg.h>
#include <sys/wait.h>

#include "lib/base/base.h"

#define NAMES_SHOWN 16u
#define NAMES_BYTES (NAMES_SHOWN * (PAXSHM_NAME_BYTES + 2) + 32)
#define SHELL_CANNOT_RUN 126
#define SHELL_NOT_FOUND 127

/* "paxshm KIND NODE REST" */
struct message {
	const char *line, *rest;
	char kind[32], node[PAXSHM_NAME_BYTES];
};

/* Prints the launcher's log, which may explain the trouble, and then one line. Trouble ends a start. */
static __attribute__((format(printf, 3, 4))) void trouble(struct starter *s, struct launch *l, const char *format, ...)
{
	char text[NAMES_BYTES + PATH_MAX];
	va_list arguments;

	if (s->state == STARTER_FAILED)
		return;
	if (s->state == STARTER_STARTING)
		s->state = STARTER_FAILED;
	if (l)
		launch_print_log(l);
	va_start(arguments, format);
	vsnprintf(text, sizeof(text), format, arguments);
	va_end(arguments);
	fprintf(stderr, "paxctl: %s\n", text);
}

/* ---- naming nodes ---- */

static bool has_arrived(const struct node *n)
{
	return n->name[0];
}

static bool has_answered(const struct node *n)
{
	return n->answered;
}

static bool is_gone(const struct node *n)
{
	return n->gone;
}

static bool has_node(const struct starter *s, const char *host, bool (*is_done)(const struct node *))
{
	for (const struct node *n = s->nodes; n < s->nodes + s->named; n++)
		if (host_is(n->name, host) && is_done(n))
			return true;
	return false;
}

/* Writes the names of the nodes that are not done, and returns the launcher of the first. NULL: all are done. */
static struct launch *name_others(const struct starter *s, bool (*is_done)(const struct node *), char ret[NAMES_BYTES])
{
	const struct hosts *hosts = &s->launcher->hosts;
	unsigned count = 0, first = 0;

	for (unsigned i = 0; i < hosts->count; i++) {
		/* Until all agents have reported their names, only the list of hosts can tell which are missing. */
		const char *name = s->named == hosts->count ? s->nodes[i].name : hosts->names[i];

		if (has_node(s, name, is_done))
			continue;
		first = count ? first : i;
		if (count < NAMES_SHOWN)
			ret = stpcpy(stpcpy(ret, count ? ", " : ""), name);
		count++;
	}
	*ret = '\0';
	if (count > NAMES_SHOWN)
		sprintf(ret, " and %u more", count - NAMES_SHOWN);
	return count ? &s->channel.launches[s->launcher->per_host ? first : 0] : NULL;
}

/* The nodes that the start waits for. */
static struct launch *name_silent(const struct starter *s, char ret[NAMES_BYTES])
{
	return name_others(s, s->named < s->launcher->hosts.count ? has_arrived : has_answered, ret);
}

void starter_give_up(struct starter *s, double seconds)
{
	char names[NAMES_BYTES];
	struct launch *l = name_silent(s, names);

	if (s->round == 0)
		trouble(s, l,
			"no answer from %s within %g s; check that %s can start programs there, or raise --timeout",
			names, seconds, s->launcher->name);
	else
		trouble(s, l,
			"no cluster within %g s, still waiting for %s; try another --interface, or raise --timeout",
			seconds, names);
}

void starter_name_remaining(struct starter *s)
{
	char names[NAMES_BYTES];
	struct launch *l = s->state == STARTER_ENDING ? name_others(s, is_gone, names) : NULL;

	if (l)
		trouble(s, l, "no answer from %s at the end of the job; your next job there removes what is left",
			names);
}

/* ---- what the agents write ---- */

static bool read_message(const char *line, struct message *ret)
{
	int len = 0;

	_Static_assert(sizeof(ret->node) == 64, "the format has this size");
	if (strncmp(line, JOB_CHANNEL_PREFIX, strlen(JOB_CHANNEL_PREFIX)) != 0 ||
	    sscanf(line, JOB_CHANNEL_PREFIX "%31s %63s %n", ret->kind, ret->node, &len) != 2)
		return false;
	ret->line = line;
	ret->rest = line + len;
	return true;
}

/* A login script may print text that begins like a message, or that lacks its last newline. */
static bool find_message(const struct launch *from, const char *line, struct message *ret)
{
	if (!from->host)
		return read_message(line, ret);
	for (; (line = strstr(line, JOB_CHANNEL_PREFIX)); line++)
		if (read_message(line, ret) && strcmp(ret->node, from->host) == 0)
			return true;
	return false;
}

/* NULL: there are more agents than nodes. */
static struct node *node_named(struct starter *s, const char name[PAXSHM_NAME_BYTES])
{
	for (struct node *n = s->nodes; n < s->nodes + s->named; n++)
		if (strcmp(n->name, name) == 0)
			return n;
	if (s->named == s->launcher->hosts.count)
		return NULL;
	memcpy(s->nodes[s->named].name, name, PAXSHM_NAME_BYTES);
	return &s->nodes[s->named++];
}

/* In the order of the nodes, not of the lines' arrival, so that a start can be repeated. */
static void end_round(struct starter *s)
{
	bool all_ready = true;

	for (struct node *n = s->nodes; n < s->nodes + s->named; n++) {
		if (n->line)
			fprintf(s->channel.input, "%s\n", n->line);
		all_ready &= !n->line;
		free(n->line);
		n->line = NULL;
		n->answered = false;
	}
	s->answers = 0;
	s->round++;
	if (all_ready)
		s->state = STARTER_SERVING;
}

static void take_answer(struct starter *s, struct launch *from, struct node *n, const struct message *m)
{
	if (n->answered) {
		trouble(s, from, "%s has started two agents on %s; it must start one on each node", s->launcher->name,
			n->name);
		return;
	}
	if (strcmp(m->kind, "ready") != 0 && !(n->line = strdup(m->line))) {
		trouble(s, NULL, "%m");
		return;
	}
	n->answered = true;
	if (++s->answers == s->launcher->hosts.count)
		end_round(s);
}

static bool on_line(void *context, struct launch *from, const char *line)
{
	struct starter *s = context;
	struct message m;

	if (!find_message(from, line, &m))
		return false;
	struct node *n = node_named(s, m.node);
	if (!n) {
		trouble(s, from, "%s has started more than %u agents; name all its nodes with --hosts",
			s->launcher->name, s->named);
	} else if (strcmp(m.kind, "failed") == 0) {
		n->gone = true;
		trouble(s, from, "%s: %s", n->name, m.rest);
	} else if (strcmp(m.kind, "ended") == 0) {
		n->gone = true;
		if (s->state == STARTER_STARTING)
			trouble(s, from, "%s: the agent was ended during the start", n->name);
	} else if (strcmp(m.kind, "acquires") == 0) {
		return report_add_node(&s->report, m.rest);
	} else if (strcmp(m.kind, "key") == 0) {
		return report_add_key(&s->report, m.rest);
	} else if (s->state == STARTER_STARTING && strcmp(m.kind, LAUNCHER_ARRIVED) != 0) {
		take_answer(s, from, n, &m);
	}
	return true;
}

/* ---- launchers that end ---- */

static void say_start_ended(struct starter *s, struct launch *l, const char *how)
{
	enum launcher_kind kind = s->launcher->kind;
	int code = WIFEXITED(l->status) ? WEXITSTATUS(l->status) : 0;
	char names[NAMES_BYTES];

	if (l->host)
		snprintf(names, sizeof(names), "%s", l->host);
	else
		name_silent(s, names);
	if ((code == SHELL_CANNOT_RUN || code == SHELL_NOT_FOUND) && kind != LAUNCHER_COMMAND)
		trouble(s, l, "%s: cannot run %s; " LAUNCHER_INSTALL, names, s->launcher->agent);
	else if (kind == LAUNCHER_SSH || kind == LAUNCHER_PBS)
		trouble(s, l, "no answer from %s: ssh %s; check that \"ssh %s\" logs in without a question", names, how,
			names);
	else
		trouble(s, l, "no answer from %s: %s %s; correct what it reports, or choose another --launcher", names,
			s->launcher->name, how);
}

static void on_launcher_ended(void *context, struct launch *l)
{
	struct starter *s = context;
	struct node *n = l->host ? &s->nodes[l - s->channel.launches] : NULL;
	char how[64], names[NAMES_BYTES];

	if (WIFEXITED(l->status))
		snprintf(how, sizeof(how), "ended with status %d", WEXITSTATUS(l->status));
	else
		snprintf(how, sizeof(how), "was killed by signal %d", WTERMSIG(l->status));
	if (s->state == STARTER_STARTING)
		say_start_ended(s, l, how);
	if (s->state != STARTER_SERVING)
		return;
	if (!s->job_is_ending && (n ? !n->gone : name_others(s, is_gone, names) != NULL))
		trouble(s, l, "lost contact with %s: %s %s; programs there may get no more locks", n ? n->name : names,
			s->launcher->name, how);
	for (unsigned i = 0; i < s->named; i++)
		s->nodes[i].gone |= !n || n == &s->nodes[i];
}

/* ---- what the starter writes ---- */

static void send_settings(FILE *out, const struct job_settings *settings, unsigned nodes)
{
	fputs(JOB_CHANNEL_GREETING "\n", out);
	if (settings->join)
		fprintf(out, "join %s\n", settings->join);
	else
		fprintf(out, "cluster %s\nkey %s\n", settings->cluster, settings->key);
	fprintf(out, "folder %s\nnodes %u\n", settings->folder, nodes);
	if (settings->locks)
		fprintf(out, "locks %u\n", settings->locks);
	if (settings->interface)
		fprintf(out, "interface %s\n", settings->interface);
	if (settings->first_port)
		fprintf(out, "ports %u-%u\n", settings->first_port, settings->last_port);
	if (settings->report)
		fputs("report\n", out);
	fputs("start\n", out);
}

void starter_begin(struct starter *s, const struct launcher *l, const struct job_settings *settings, bool verbose)
{
	s->launcher = l;
	s->channel = (struct channel){ .line = on_line, .ended = on_launcher_ended, .context = s, .verbose = verbose };
	for (unsigned i = 0; l->per_host && i < l->hosts.count; i++)
		node_named(s, l->hosts.names[i]);
	if (channel_open(&s->channel, l))
		send_settings(s->channel.input, settings, l->hosts.count);
	else
		s->state = STARTER_FAILED;
}

void starter_end(struct starter *s, bool at_once)
{
	s->state = s->state == STARTER_SERVING ? STARTER_ENDING : STARTER_FAILED;
	if (at_once && s->channel.input)
		fputs("end\n", s->channel.input);
	channel_close_input(&s->channel);
}

void starter_release(struct starter *s)
{
	for (unsigned i = 0; i < s->named; i++)
		free(s->nodes[i].line);
	channel_release(&s->channel);
	report_release(&s->report);
}
