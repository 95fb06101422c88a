/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxctl/views/top/top_page.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "lib/base/base.h"
#include "lib/base/print.h"
#include "tools/paxctl/common/account_names.h"
#include "tools/paxctl/common/escape.h"

#define KEY_LEAST 24 /* fields are dropped until the key has at least this many columns */

static const char *rate_text(const struct rate *rate, double value, char out[16])
{
	if (!rate->known)
		return "-";
	snprintf(out, 16, value < 99.95 ? "%.1f" : "%.0f", value);
	return out;
}

/* The columns before the key. */
enum field { SPACE, TAKEN, HANDED, LOST, WAIT, HOSTS, PID, PROGRAM, JOB, RANK, FIELDS };

static const char *const names[FIELDS] = { "SPACE", "TAKEN/S", "HANDED/S", "LOST/S", "WAIT",
					   "HOSTS", "PID",     "PROGRAM",  "JOB",    "RANK" };
/* A negative width means that the column is left-aligned. */
static const int widths[FIELDS] = { -SPACE_COLUMN, 9, 8, 6, 4, 5, 8, -15, -13, 5 };

struct layout {
	bool has[FIELDS];
	int key; /* the columns that are left for the key */
};

static bool has_jobs(const struct hottest *h)
{
	for (size_t i = 0; i < h->n; i++)
		if (job_is_known(&h->at[i].job))
			return true;
	return false;
}

static struct layout layout_for(int columns, bool spaces, bool jobs)
{
	static const enum field least_useful_first[] = { HANDED, PROGRAM, LOST, PID, JOB, RANK, HOSTS, WAIT };
	struct layout layout = { .key = columns - 1 }; /* one column is for the mark before the key */

	for (int f = 0; f < FIELDS; f++) {
		layout.has[f] = f == SPACE ? spaces : jobs || (f != JOB && f != RANK);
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
	char space[SPACE_TEXT];

	snprintf(rank, sizeof(rank), "%d", hot->job.rank);
	snprintf(waits[0], sizeof(waits[0]), "%u", lock->waiters);
	snprintf(waits[1], sizeof(waits[1]), "%u", lock->waiting);
	print_fields(out, layout,
		     (const char *const[FIELDS]){
			     [SPACE] = layout->has[SPACE] ? space_with_user(hot->space, space) : "",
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

static void print_head_of_one(FILE *out, const struct paxshm_status *st)
{
	char lease[LEASE_TEXT];

	print_to(out, "%s in %s: %s, leader %s; lease %s\n", st->host, st->cluster, st->quorum ? "quorum" : "NO QUORUM",
		 st->leader_id ? st->leader : "unknown", lease_text(st, lease));
	print_to(out, "locks %u of %u, ", st->locks, st->locks_max);
}

static void print_head_of_all(FILE *out, const struct sample *sample)
{
	const struct paxshm_status *st = &sample->status;
	unsigned answers = 0, silent = 0, no_quorum = 0;

	for (unsigned i = 0; i < sample->all.n; i++) {
		const struct space_state *space = &sample->all.spaces[i];

		answers += space->answers;
		silent += space_is_silent(space);
		no_quorum += space_lacks_quorum(space);
	}
	if (st->size)
		print_to(out, "%s in %s: ", st->host, st->cluster);
	print_to(out, "%u space%s", answers, answers == 1 ? "" : "s");
	if (no_quorum)
		print_to(out, ", %u with NO QUORUM", no_quorum);
	if (silent)
		print_to(out, "; NO ANSWER from %u more", silent);
	print_to(out, "\nlocks %u, ", st->locks);
}

/* The third line is empty on a site without spaces, so that the table begins on the same line everywhere. */
static void print_head(FILE *out, const struct sample *sample)
{
	if (sample->covers_all)
		print_head_of_all(out, sample);
	else
		print_head_of_one(out, &sample->status);
	print_to(out, "sessions %u; %" PRIu64 " revoked in the last %.1f s\n", sample->status.sessions,
		 sample->revocations, (double)sample->interval_ns / 1e9);
	if (sample->covers_all && all_spaces_on_observer(&sample->all))
		print_to(out, "an observer sees only the spaces that run on it");
	else if (sample->has_other_spaces)
		print_to(out, "only the space \"%s\"" ALL_SPACES_ADVICE, sample->status.space);
	print_to(out, "\n");
}

void top_page_print(FILE *out, const struct sample *sample, int columns)
{
	const struct layout layout = layout_for(columns, sample->covers_all, has_jobs(&sample->hottest));

	print_head(out, sample);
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
	top_names_print(out, &sample->names, sample->covers_all, columns);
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
	return json_add_space(object, hot->space);
}

json_t *top_page_json(const struct sample *sample)
{
	const struct paxshm_status *st = &sample->status;
	json_t *locks = json_array();

	for (size_t i = 0; i < sample->hottest.n; i++)
		json_array_append_new(locks, hot_json(&sample->hottest.at[i], &sample->permits[i]));
	json_t *out =
		json_pack("{s:o, s:b, s:o, s:o, s:o, s:I, s:o, s:o}", "host",
			  st->size ? json_text(st->host, strlen(st->host)) : json_null(), "quorum", (int)st->quorum,
			  "interval_ns", json_u64(sample->interval_ns), "now_ns", json_u64(paxshm_deadline_ms(0)),
			  "lease_until_ns", json_u64(st->lease_until_ns), "revocations",
			  (json_int_t)sample->revocations, "locks", locks, "names", top_names_json(&sample->names));

	return sample->covers_all ? all_spaces_add_json(&sample->all, out) : json_add_space(out, st->space);
}
