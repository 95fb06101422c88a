/* SPDX-License-Identifier: Apache-2.0 */
/* paxctl top: the locks that this host uses most or waits for, what happens to them in a second, live. And its
 * names. */
#define _GNU_SOURCE
#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "lib/base/base.h"
#include "lib/base/print.h"
#include "lib/base/usage.h"
#include "tools/paxctl/common/escape.h"
#include "tools/paxctl/common/paxctl.h"
#include "tools/paxctl/common/print_process.h"
#include "tools/paxctl/views/rates.h"
#include "tools/paxctl/views/screen.h"
#include "tools/paxctl/views/top_names.h"

#define SHOWN_MAX 200u
#define SHOWN_PLAIN 20u /* where it is no terminal */
#define NAMES_SHARE 4u  /* names get at most one line of so many */
#define HEADER_LINES 4u
#define KEY_LEAST 24 /* columns: for less of a key no field is worth its place */
#define DELAY_LEAST 0.01
#define LOOKS_AGAIN 20u /* a millisecond apart, in a sample */

struct top_options {
	struct common *common;
	unsigned long samples; /* 0: without end */
	bool samples_given;
	double delay_s;
};

struct sample {
	struct paxshm_status status;
	uint64_t interval_ns, revocations; /* since the look before */
	struct hottest hottest, last;      /* last: of the look before */
	struct people permits[SHOWN_MAX];  /* the holders of each semaphore in `hottest` */
	struct top_names names;
};

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct top_options *options = state->input;
	char *end;

	switch (key) {
	case ARGP_KEY_INIT: state->child_inputs[0] = options->common; return 0;
	case 'n':
		options->samples = strtoul(arg, &end, 10);
		options->samples_given = true;
		if (end == arg || *end || strchr(arg, '-') || !options->samples)
			usage_error(state, "\"%s\" is not a number of samples", arg);
		return 0;
	case 'd':
		options->delay_s = parse_seconds(state, arg);
		if (options->delay_s < DELAY_LEAST)
			usage_error(state, "\"%s\" is too short: at least %g seconds", arg, DELAY_LEAST);
		return 0;
	default: return parse_no_argument(key, arg, state);
	}
}

/* ---- taking a sample ---- */

/* This host has it, alone or with others, somebody here waits for it, or had it since the sample before. */
static bool concerns(const struct paxshm_lock_info *lock, const struct rate *rate, uint32_t host)
{
	return lock->owner.host_id == host || lock->waiters || rate->acquired > 0;
}

static bool is_shown(const struct hottest *h, const struct paxshm_lock_info *lock)
{
	for (size_t i = 0; i < h->n; i++)
		if (h->at[i].lock.key_len == lock->key_len && memcmp(h->at[i].lock.key, lock->key, lock->key_len) == 0)
			return true;
	return false;
}

/* A lock that hosts fight over is nobody's for a moment now and then, and stands in no table: what was hot is looked
 * for again. */
static int look_again(paxshm_session *s, const struct counts *before, struct counts *now, struct sample *sample)
{
	const struct timespec pause = { .tv_nsec = 1000000 };
	unsigned looks = LOOKS_AGAIN;
	int rc = 0;

	for (size_t i = 0; i < sample->last.n && looks && rc >= 0; i++) {
		const struct hot *was = &sample->last.at[i];
		struct paxshm_lock_info lock = PAXSHM_INIT(lock);

		if (!was->lock.series || (was->rate.known && !was->rate.acquired) ||
		    counts_have(now, was->lock.series) || is_shown(&sample->hottest, &was->lock))
			continue;
		while (!lock.series && looks-- > 1) {
			nanosleep(&pause, NULL);
			rc = paxshm_look(s, was->lock.key, was->lock.key_len, &lock);
			if (rc < 0 && rc != -ESRCH)
				return rc;
		}
		if (!lock.series)
			return 0;
		hottest_add(&sample->hottest, &lock, rate_since(before, &lock, now->taken_ns));
		rc = counts_add(now, &lock);
		counts_sort(now);
	}
	return rc;
}

/* A look at every lock: *ret_now for the next sample. */
static int look(paxshm_session *s, uint32_t host, const struct counts *before, struct counts *ret_now,
		struct sample *sample)
{
	struct paxshm_lock_info lock = PAXSHM_INIT(lock);
	struct counts now = { .taken_ns = paxshm_deadline_ms(0) };
	struct hottest last = sample->hottest;
	uint32_t cursor = 0;
	int rc;

	sample->hottest = (struct hottest){ .at = sample->last.at, .max = last.max };
	sample->last = last;
	while ((rc = paxshm_next_lock(s, &cursor, &lock)) > 0) {
		struct rate rate = rate_since(before, &lock, now.taken_ns);

		if (concerns(&lock, &rate, host))
			hottest_add(&sample->hottest, &lock, rate);
		rc = counts_add(&now, &lock);
		if (rc < 0)
			break;
	}
	counts_sort(&now);
	if (rc == 0)
		rc = look_again(s, before, &now, sample);
	if (rc < 0) {
		counts_release(&now);
		return rc;
	}
	*ret_now = now;
	return 0;
}

static void forget_permits(struct sample *sample)
{
	for (size_t i = 0; i < SHOWN_MAX; i++) {
		free(sample->permits[i].at);
		sample->permits[i] = (struct people){ 0 };
	}
}

static void find_holders(paxshm_session *s, struct sample *sample)
{
	job_view_begin();
	forget_permits(sample);
	for (size_t i = 0; i < sample->hottest.n; i++) {
		struct hot *hot = &sample->hottest.at[i];

		hot->job = job_find_holder(s, &hot->lock);
		if (hot->lock.limit)
			(void)people_find_sharers(s, &hot->lock, &sample->permits[i]); /* else only their number */
	}
}

static int take(paxshm_session *s, struct counts *counts, struct sample *sample)
{
	struct paxshm_status status = PAXSHM_INIT(status);
	struct counts now = { 0 };
	int rc = paxshm_status(s, 0, &status);

	if (rc == 0)
		rc = top_names_take(s, status.host_id, &sample->names);
	if (rc == 0)
		rc = look(s, status.host_id, counts, &now, sample);
	if (rc < 0)
		return rc;
	find_holders(s, sample);
	sample->interval_ns = counts->taken_ns ? now.taken_ns - counts->taken_ns : 0;
	sample->revocations = status.revocations - sample->status.revocations;
	sample->status = status;
	counts_release(counts);
	*counts = now;
	return 0;
}

/* ---- showing it ---- */

static const char *rate_text(const struct rate *rate, double value, char out[16])
{
	if (!rate->known)
		return "-";
	snprintf(out, 16, value < 99.95 ? "%.1f" : "%.0f", value);
	return out;
}

/* What stands before the key. */
enum field { TAKEN, HANDED, LOST, WAIT, HOSTS, PID, PROGRAM, JOB, RANK, FIELDS };

static const char *const names[FIELDS] = { "TAKEN/S", "HANDED/S", "LOST/S", "WAIT", "HOSTS",
					   "PID",     "PROGRAM",  "JOB",    "RANK" };
static const int widths[FIELDS] = { 9, 8, 6, 4, 5, 8, -15, -13, 5 }; /* below 0: it begins at the left */

struct layout {
	bool has[FIELDS];
	int key; /* columns that are left for it */
};

static bool has_jobs(const struct hottest *h)
{
	for (size_t i = 0; i < h->n; i++)
		if (job_is_known(&h->at[i].job))
			return true;
	return false;
}

static struct layout layout_for(int columns, bool jobs)
{
	static const enum field least_useful_first[] = { HANDED, PROGRAM, LOST, PID, JOB, RANK, HOSTS, WAIT };
	struct layout layout = { .key = columns - 1 }; /* the mark before it */

	for (int f = 0; f < FIELDS; f++) {
		layout.has[f] = jobs || (f != JOB && f != RANK);
		layout.key -= layout.has[f] ? abs(widths[f]) + 1 : 0;
	}
	for (size_t i = 0; i < ARRAY_LEN(least_useful_first) && layout.key < KEY_LEAST; i++) {
		enum field f = least_useful_first[i];

		layout.key += layout.has[f] ? abs(widths[f]) + 1 : 0;
		layout.has[f] = false;
	}
	return layout;
}

static void print_fields(FILE *out, const struct layout *layout, const char *const texts[FIELDS])
{
	for (int f = 0; f < FIELDS; f++)
		if (layout->has[f])
			print_to(out, "%*s ", widths[f], texts[f]);
}

static void print_row(FILE *out, const struct layout *layout, const struct hot *hot)
{
	const struct paxshm_lock_info *lock = &hot->lock;
	char key[ESCAPED_MAX], program[PROGRAM_TEXT], rates[3][16], waits[2][16], job[JOB_ID_TEXT], rank[16];

	snprintf(rank, sizeof(rank), "%d", hot->job.rank);
	snprintf(waits[0], sizeof(waits[0]), "%u", lock->waiters);
	snprintf(waits[1], sizeof(waits[1]), "%u", lock->waiting);
	print_fields(out, layout,
		     (const char *const[FIELDS]){
			     [TAKEN] = rate_text(&hot->rate, hot->rate.acquired, rates[0]),
			     [HANDED] = rate_text(&hot->rate, hot->rate.handed, rates[1]),
			     [LOST] = rate_text(&hot->rate, hot->rate.revoked, rates[2]),
			     [WAIT] = waits[0],
			     [HOSTS] = waits[1],
			     [PID] = lock->flags & PAXSHM_KEPT ? "kept" : column(lock->owner.pid),
			     [PROGRAM] = program_text(&lock->owner, program),
			     [JOB] = hot->job.id[0] ? job_id_text(&hot->job, job) : "-",
			     [RANK] = hot->job.rank >= 0 ? rank : "-",
		     });
	print_to(out, "%s%s\n", lock->flags & PAXSHM_RECALLED ? "<" : " ",
		 escape_key_within(lock->key, lock->key_len, layout->key, key));
}

static void print_permits(FILE *out, const struct paxshm_lock_info *lock, const struct people *holders, int columns)
{
	int left = columns - (int)sizeof(", ...") - print_to(out, "  %u of %u permits:", lock->holders, lock->limit);

	for (size_t i = 0; i < holders->n; i++) {
		const struct paxshm_who *who = &holders->at[i].who;
		char text[PAXSHM_NAME_BYTES + 8];

		left -= snprintf(text, sizeof(text), "%s %s%s", i ? "," : "", who->pid ? "pid " : "",
				 who->pid ? column(who->pid) : who->host);
		print_to(out, "%s", left < 0 ? " ..." : text);
		if (left < 0)
			break;
	}
	print_to(out, "\n");
}

static void print_page(FILE *out, const struct sample *sample, int columns)
{
	const struct paxshm_status *st = &sample->status;
	const struct layout layout = layout_for(columns, has_jobs(&sample->hottest));
	double seconds = (double)sample->interval_ns / 1e9;
	char lease[LEASE_TEXT];

	print_to(out, "%s in %s: %s, leader %s; lease %s\n", st->host, st->cluster, st->quorum ? "quorum" : "NO QUORUM",
		 st->leader_id ? st->leader : "unknown", lease_text(st, lease));
	print_to(out, "locks %u of %u, sessions %u; in %.1f s %" PRIu64 " given up to other hosts\n\n", st->locks,
		 st->locks_max, st->sessions, seconds, seconds > 0 ? sample->revocations : 0);
	print_fields(out, &layout, names);
	print_to(out, " KEY\n");
	for (size_t i = 0, lines = top_names_lines(&sample->names); i < sample->hottest.n; i++) {
		const struct hot *hot = &sample->hottest.at[i];

		lines += hot->lock.limit ? 2 : 1;
		if (lines > sample->hottest.max)
			break;
		print_row(out, &layout, hot);
		if (hot->lock.limit)
			print_permits(out, &hot->lock, &sample->permits[i], columns);
	}
	top_names_print(out, &sample->names, columns);
}

static json_t *rate_json(const struct rate *rate, double value)
{
	return rate->known ? json_real(value) : json_null();
}

static json_t *hot_json(const struct hot *hot, const struct people *permits)
{
	const struct paxshm_lock_info *lock = &hot->lock;
	json_t *object = json_object();

	json_add_key(object, lock->key, lock->key_len);
	json_object_set_new(object, "taken_per_s", rate_json(&hot->rate, hot->rate.acquired));
	json_object_set_new(object, "handed_per_s", rate_json(&hot->rate, hot->rate.handed));
	json_object_set_new(object, "lost_per_s", rate_json(&hot->rate, hot->rate.revoked));
	json_object_set_new(object, "waiting_here", json_integer(lock->waiters));
	json_object_set_new(object, "waiting_hosts", json_integer(lock->waiting));
	json_object_set_new(object, "owner",
			    lock->flags & PAXSHM_KEPT ? json_null() : json_add_job(who_json(&lock->owner), &hot->job));
	json_object_set_new(object, "limit", limit_json(lock->limit));
	json_object_set_new(object, "permits", lock->limit ? people_json(permits) : json_null());
	json_object_set_new(object, "kept", json_boolean(lock->flags & PAXSHM_KEPT));
	json_object_set_new(object, "recalled", json_boolean(lock->flags & PAXSHM_RECALLED));
	return object;
}

static int print_json(const struct sample *sample)
{
	const struct paxshm_status *st = &sample->status;
	json_t *locks = json_array();

	for (size_t i = 0; i < sample->hottest.n; i++)
		json_array_append_new(locks, hot_json(&sample->hottest.at[i], &sample->permits[i]));
	return json_print(json_pack(
		"{s:o, s:b, s:o, s:o, s:o, s:I, s:o, s:o}", "host", json_text(st->host, strlen(st->host)), "quorum",
		(int)st->quorum, "interval_ns", json_u64(sample->interval_ns), "now_ns",
		json_u64(paxshm_deadline_ms(0)), "lease_until_ns", json_u64(st->lease_until_ns), "revocations",
		(json_int_t)sample->revocations, "locks", locks, "names", top_names_json(&sample->names)));
}

/* `rc`: what the last look came to. */
static int show_on_screen(const struct sample *sample, int rc)
{
	char *page = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&page, &len);

	if (!out)
		return EXIT_OS;
	if (rc < 0)
		print_to(out, "%s\n", paxshm_strerror(rc));
	else
		print_page(out, sample, screen_size().ws_col);
	fclose(out);
	/* Not the last newline: it would scroll a full page away. */
	screen_show(page, len && page[len - 1] == '\n' ? len - 1 : len);
	free(page);
	return 0;
}

/* ---- going on ---- */

static bool passes(int rc) /* what may be over at the next look */
{
	return rc == -EAGAIN || rc == PAXSHM_NO_QUORUM;
}

static size_t room_for(bool terminal)
{
	unsigned lines = terminal ? screen_size().ws_row : SHOWN_PLAIN + HEADER_LINES;
	unsigned rows = lines > HEADER_LINES ? lines - HEADER_LINES : 1;

	return rows < SHOWN_MAX ? rows : SHOWN_MAX;
}

static void make_room(struct sample *sample, bool terminal)
{
	sample->hottest.max = room_for(terminal);
	sample->names.max = sample->hottest.max / NAMES_SHARE;
	sample->names.n = MIN(sample->names.n, sample->names.max);
}

static int show(const struct top_options *options, const struct sample *sample, bool terminal, int rc)
{
	int status = 0;

	if (terminal)
		return show_on_screen(sample, rc);
	if (options->common->json)
		status = print_json(sample);
	else
		print_page(stdout, sample, INT_MAX);
	fflush(stdout); /* a sample is of use while it is new */
	return ferror(stdout) ? EXIT_OS : status;
}

/* An exit status; *ret_event: why it ended, when it was not by itself. */
static int run(paxshm_session *s, const struct top_options *options, struct sample *sample, bool terminal,
	       enum screen_event *ret_event)
{
	uint64_t delay_ns = (uint64_t)(options->delay_s * 1e9), at_ns = paxshm_deadline_ms(0);
	struct counts counts = { 0 };
	unsigned long shown = 0;
	int status = 0, rc = 0;

	make_room(sample, terminal);
	rc = take(s, &counts, sample); /* the first look is what the first sample is compared with */
	if (terminal && rc == 0)
		status = show(options, sample, terminal, rc);
	while (status == 0 && (rc == 0 || (terminal && passes(rc)))) {
		enum screen_event event = screen_wait(at_ns + delay_ns);

		if (event == SCREEN_QUIT || event == SCREEN_KILLED) {
			*ret_event = event;
			break;
		}
		make_room(sample, terminal);
		if (event == SCREEN_TIME) {
			at_ns = paxshm_deadline_ms(0);
			rc = take(s, &counts, sample);
			if (rc < 0 && !(terminal && passes(rc)))
				break;
			shown++;
		} else if (sample->hottest.n > sample->hottest.max) {
			sample->hottest.n = sample->hottest.max;
		}
		status = show(options, sample, terminal, rc);
		if (options->samples && shown == options->samples)
			break;
	}
	counts_release(&counts);
	if (rc < 0 && !(terminal && passes(rc))) {
		screen_close();
		return fail("top", rc);
	}
	return status;
}

int command_top(int argc, char **argv, struct common *common)
{
	static const struct argp_option argp_options[] = {
		{ "samples", 'n', "COUNT", 0, "stop after COUNT samples (default: 1; on a terminal no limit)", 0 },
		{ "delay", 'd', "SEC", 0, "time between samples (default 2); fractions are allowed", 0 },
		{ 0 },
	};
	static const struct argp argp = {
		.options = argp_options,
		.parser = parse,
		.doc = "Shows the locks that this host has, shares or waits for, busiest first: how often per second "
		       "each was acquired, handed directly to a waiter, and lost to another host; how many threads and "
		       "hosts wait; and the holder. The names of this host follow. Press q to quit.",
		.children = common_json_children,
	};
	struct top_options options = { .common = common, .delay_s = 2 };
	enum screen_event event = SCREEN_TIME;
	struct sample sample = { 0 };

	command_parse(&argp, argc, argv, &options);
	sample.hottest.at = calloc(SHOWN_MAX, sizeof(*sample.hottest.at));
	sample.last.at = calloc(SHOWN_MAX, sizeof(*sample.last.at));
	sample.names.at = calloc(SHOWN_MAX / NAMES_SHARE, sizeof(*sample.names.at));
	if (!sample.hottest.at || !sample.last.at || !sample.names.at) {
		free(sample.hottest.at);
		free(sample.last.at);
		free(sample.names.at);
		return fail("top", -ENOMEM);
	}
	paxshm_session *s = open_session(common, PAXSHM_LOOK);
	bool terminal = screen_open(!common->json);

	if (!terminal && !options.samples_given)
		options.samples = 1;
	int status = run(s, &options, &sample, terminal, &event);

	screen_close();
	paxshm_close(s);
	forget_permits(&sample);
	free(sample.hottest.at);
	free(sample.last.at);
	free(sample.names.at);
	if (event == SCREEN_KILLED)
		screen_die();
	if (status == 0 && sample.status.size && !sample.status.quorum)
		status = EXIT_NO_QUORUM;
	return status;
}
