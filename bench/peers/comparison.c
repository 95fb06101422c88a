/* SPDX-License-Identifier: Apache-2.0 */
#include "bench/peers/comparison.h"

#include <errno.h>
#include <limits.h>
#include <math.h>
#include <string.h>

#include "lib/base/base.h"
#include "lib/base/print.h"

#define FIGURE_COLUMNS 7 /* the width of a figure such as "35.2 us" */

const struct peer *const peers[PEERS] = {
	[VOTERS] = &peer_voters,
	[OBSERVERS] = &peer_observers,
	[SINGLE] = &peer_single,
	[FIVE] = &peer_five,
	[REDIS] = &peer_redis,
	[REDIS_REPLICATED] = &peer_redis_replicated,
	[REDIS_QUEUE] = &peer_redis_queue,
	[ETCD] = &peer_etcd,
	[MPI] = &peer_mpi,
	[FLOCK] = &peer_flock,
	[RWLOCK] = &peer_rwlock,
};

static const struct {
	const char *name, *title;
} details[DETAILS] = { { "pairs", "pairs/s" },
		       { "wait", "longest wait" },
		       { "leader", "leader's processor time per pair" },
		       { "frames", "frames" } };

/* ---- figures ---- */

struct text comparison_bench(enum placement placement, const char *table)
{
	bool named = placement != PLACEMENT_FREE;
	struct text t;

	snprintf(t.is, sizeof(t.is), "peers-%.16s%s%s", table, named ? "-" : "",
		 named ? placement_names[placement] : "");
	return t;
}

struct text comparison_detail(enum placement placement, unsigned work, enum detail detail)
{
	struct text t = comparison_bench(placement, works[work].pattern.name);

	snprintf(t.is + strlen(t.is), sizeof(t.is) - strlen(t.is), "-%s", details[detail].name);
	return t;
}

static const struct row *find_row(const struct comparison *c, const char *bench, unsigned peer)
{
	for (const struct row *row = c->report->rows; row < c->report->rows + c->report->n; row++)
		if (strcmp(row->bench, bench) == 0 && strcmp(row->metric, peers[peer]->name) == 0)
			return row;
	return NULL;
}

double comparison_figure(const struct comparison *c, enum placement placement, unsigned work, unsigned peer)
{
	const struct row *row = find_row(c, comparison_bench(placement, works[work].pattern.name).is, peer);

	if (!row || (!row->errors && isnan(row->p50)))
		return 0;
	if (row->errors)
		return NAN;
	return works[work].unit ? row->p50 * ps_in(row->unit) / ps_in("s") : row->p50;
}

/* Formats a value with three significant digits, in the unit that keeps it below 1,000. Units rise by 1,000. */
static struct text scaled(double value, const char *const *units, size_t n)
{
	struct text t;
	size_t unit = 0;

	for (; value >= 999.5 && unit + 1 < n; unit++)
		value /= 1000;
	snprintf(t.is, sizeof(t.is), "%.*f%s", value < 9.995 ? 2 : value < 99.95 ? 1 : 0, value, units[unit]);
	return t;
}

static struct text number(double value)
{
	static const char *const units[] = { "", "k", "M" };

	return isfinite(value) ? scaled(value, units, ARRAY_LEN(units)) : (struct text){ "-" };
}

static struct text duration(double seconds)
{
	static const char *const units[] = { " ns", " us", " ms", " s" };

	return scaled(seconds * (double)NS_PER_S, units, ARRAY_LEN(units));
}

/* Formats the row's p50 or p99. The row may be NULL. */
static struct text row_text(const struct row *row, bool is_p99)
{
	double value = !row ? NAN : is_p99 ? row->p99 : row->p50;
	bool is_time = row && isfinite(value) && strlen(row->unit) == 2 && row->unit[1] == 's'; /* ns, us or ms */

	return is_time ? duration(value * ps_in(row->unit) / ps_in("s")) : number(value);
}

struct text comparison_text(unsigned work, double figure)
{
	if (isnan(figure))
		return (struct text){ "ERRORS" };
	if (figure == 0)
		return (struct text){ "-" };
	return works[work].unit ? duration(figure) : number(figure);
}

/* Returns the kind of this workload's figure: "time", "pairs/s" or "turns/s". */
static const char *comparison_unit(unsigned work)
{
	if (works[work].unit)
		return "time";
	return works[work].pattern.figure == FIGURE_TURNS ? "turns/s" : "pairs/s";
}

struct text comparison_plain(const char *text)
{
	struct text t;

	snprintf(t.is, sizeof(t.is), "%s", text);
	for (unsigned char *at = (unsigned char *)t.is; *at; at++)
		if (*at < ' ' || *at > '~' || strchr("\"\\`", *at))
			*at = ' ';
	return t;
}

static const char *yes_no(bool yes)
{
	return yes ? "yes" : "no";
}

static bool is_ready(const struct comparison *c, unsigned peer)
{
	return c->status[peer].state == PEER_READY;
}

bool comparison_shows(const struct comparison *c, unsigned peer)
{
	return is_ready(c, peer) && !peers[peer]->baseline;
}

static bool has_line(const struct comparison *c, const char *bench)
{
	for (unsigned i = 0; i < PEERS; i++)
		if (find_row(c, bench, i))
			return true;
	return false;
}

static bool has_work(const struct comparison *c, enum placement placement, unsigned work)
{
	return has_line(c, comparison_bench(placement, works[work].pattern.name).is);
}

static bool has_placement(const struct comparison *c, enum placement placement)
{
	for (unsigned work = 0; work < WORKS; work++)
		if (has_work(c, placement, work))
			return true;
	return false;
}

static struct text placement_title(const struct comparison *c, enum placement placement)
{
	struct text t;

	if (placement == PLACEMENT_WIRE)
		snprintf(t.is, sizeof(t.is), "wire, %g us", (double)c->delay_ns / (double)NS_PER_US);
	else
		snprintf(t.is, sizeof(t.is), "%s", placement_names[placement]);
	return t;
}

/* ---- parts of both text and Markdown ---- */

static void put_absent(const struct comparison *c, const char *mark, FILE *out)
{
	for (unsigned i = 0; i < PEERS; i++) {
		if (is_ready(c, i) || c->status[i].state == PEER_NOT_CHOSEN)
			continue;
		print_verbatim(out, mark, strlen(mark));
		print_to(out, "Not measured: %s: %s\n", peers[i]->name, comparison_plain(c->status[i].why).is);
	}
	if (!c->no_wire[0])
		return;
	print_verbatim(out, mark, strlen(mark));
	print_to(out, "Not measured: the wire: %s\n", comparison_plain(c->no_wire).is);
}

static bool is_ratio(const struct row *row, enum placement placement)
{
	return strcmp(row->bench, comparison_bench(placement, COMPARISON_RATIOS).is) == 0;
}

static bool has_ratios(const struct comparison *c)
{
	for (enum placement placement = 0; placement < PLACEMENTS; placement++)
		for (unsigned i = 0; i < c->report->n; i++)
			if (is_ratio(&c->report->rows[i], placement))
				return true;
	return false;
}

/* Prints the ratios as a Markdown table that also reads well as text. */
static void put_ratios(const struct comparison *c, const char *mark, FILE *out)
{
	print_to(out, "%s| %-20s | %-17s | %-13s | %6s | %6s |\n", mark, "paxshm", "divided by", "placement", "ratio",
		 "spread");
	print_to(out, "%s|----------------------|-------------------|---------------|-------:|-------:|\n", mark);
	for (enum placement placement = 0; placement < PLACEMENTS; placement++)
		for (const struct row *row = c->report->rows; row < c->report->rows + c->report->n; row++)
			if (is_ratio(row, placement))
				print_to(out, "%s| %-20s | %-17s | %-13s | %6s | %4.0f %% |\n", mark, row->metric,
					 row->limit_name, placement_title(c, placement).is,
					 row->errors ? "ERRORS" : number(row->ratio).is, 100 * row->spread);
}

/* ---- standard output; `mark` begins each line ---- */

static void put_cell(unsigned peer, const char *text, FILE *out)
{
	print_to(out, " %*s", MAX(FIGURE_COLUMNS, (int)strlen(peers[peer]->id)), text);
}

static void put_further(const struct comparison *c, const char *bench, const char *name, bool is_p99, const char *mark,
			FILE *out)
{
	if (!has_line(c, bench))
		return;
	print_to(out, "%s%-9s %-7s", mark, "", name);
	for (unsigned i = 0; i < PEERS; i++)
		if (is_ready(c, i))
			put_cell(i, row_text(find_row(c, bench, i), is_p99).is, out);
	print_to(out, "\n");
}

static void put_work(const struct comparison *c, enum placement placement, unsigned work, const char *mark, FILE *out)
{
	print_to(out, "%s%-9s %-7s", mark, works[work].pattern.name, comparison_unit(work));
	for (unsigned i = 0; i < PEERS; i++)
		if (is_ready(c, i))
			put_cell(i, comparison_text(work, comparison_figure(c, placement, work, i)).is, out);
	print_to(out, "\n");
	if (placement == PLACEMENT_BUSY && works[work].unit)
		put_further(c, comparison_bench(placement, works[work].pattern.name).is, "p99", true, mark, out);
	for (enum detail detail = 0; detail < DETAILS; detail++)
		put_further(c, comparison_detail(placement, work, detail).is, details[detail].name, false, mark, out);
}

static void put_placement(const struct comparison *c, enum placement placement, const char *mark, FILE *out)
{
	print_to(out, "%s\n%s%-17s", mark, mark, placement_title(c, placement).is);
	for (unsigned i = 0; i < PEERS; i++)
		if (is_ready(c, i))
			put_cell(i, peers[i]->id, out);
	print_to(out, "\n");
	for (unsigned work = 0; work < WORKS; work++)
		if (has_work(c, placement, work))
			put_work(c, placement, work, mark, out);
}

static bool was_measured(const struct comparison *c, unsigned work)
{
	for (enum placement placement = 0; placement < PLACEMENTS; placement++)
		if (has_work(c, placement, work))
			return true;
	return false;
}

/* Prints why a lock service did not run some workloads. Workloads with the same reason share a line. */
static void put_obstacles(const struct comparison *c, unsigned peer, const char *mark, FILE *out)
{
	const char *why[WORKS];

	for (unsigned work = 0; work < WORKS; work++)
		why[work] = was_measured(c, work) ? work_obstacle(&works[work], peers[peer]) : NULL;
	for (unsigned first = 0; first < WORKS; first++) {
		const char *reason = why[first];

		if (!reason)
			continue;
		print_to(out, "%s  no ", mark);
		for (unsigned work = first; work < WORKS; work++) {
			if (why[work] != reason)
				continue;
			print_to(out, "%s%s", work == first ? "" : ", ", works[work].pattern.name);
			why[work] = NULL;
		}
		print_to(out, ": %s\n", reason);
	}
}

static void put_text(const struct comparison *c, const char *mark, FILE *out)
{
	print_to(out, "%s\n%s%-19s %-9s %-11s %-9s %s\n", mark, mark, "as measured", "version", "replicates",
		 "encrypts", "lock of a dead holder");
	for (unsigned i = 0; i < PEERS; i++) {
		const struct peer *p = peers[i];

		if (!is_ready(c, i))
			continue;
		print_to(out, "%s%-19s %-9s %-11s %-9s %s\n", mark, p->name, c->status[i].version,
			 yes_no(p->replicates), yes_no(p->encrypts), p->after_death);
		if (!p->baseline)
			put_obstacles(c, i, mark, out);
	}
	for (enum placement placement = 0; placement < PLACEMENTS; placement++)
		if (has_placement(c, placement))
			put_placement(c, placement, mark, out);
	print_to(out, "%s\n", mark);
	if (has_ratios(c))
		put_ratios(c, mark, out);
	put_absent(c, mark, out);
}

static void put_json(const struct comparison *c, FILE *out)
{
	static const char *const states[] = { "measured", "missing", "failed" };

	for (unsigned i = 0; i < PEERS; i++) {
		const struct peer_status *s = &c->status[i];
		const struct peer *p = peers[i];

		if (s->state == PEER_NOT_CHOSEN)
			continue;
		print_to(out,
			 "{\"peer\":\"%s\",\"state\":\"%s\",\"why\":\"%s\",\"version\":\"%s\",\"replicates\":%s,"
			 "\"encrypts\":%s,\"dead_holder\":\"%s\"}\n",
			 p->name, states[s->state], comparison_plain(s->why).is, s->version,
			 p->replicates ? "true" : "false", p->encrypts ? "true" : "false", p->after_death);
	}
}

void comparison_print(const struct comparison *c, struct report *r)
{
	if (r->form == REPORT_JSON)
		put_json(c, r->out);
	else
		put_text(c, r->form == REPORT_CSV ? "# " : "", r->out);
	report_flush(r);
}

/* ---- Markdown ---- */

static void put_markdown_further(const struct comparison *c, const char *bench, const char *title, bool is_p99,
				 FILE *out)
{
	if (!has_line(c, bench))
		return;
	print_to(out, "| ... %s |", title);
	for (unsigned i = 0; i < PEERS; i++)
		if (comparison_shows(c, i))
			print_to(out, " %s |", row_text(find_row(c, bench, i), is_p99).is);
	print_to(out, "\n");
}

static void put_markdown_work(const struct comparison *c, enum placement placement, unsigned work, FILE *out)
{
	bool rate = !works[work].unit, is_portable = placement == PLACEMENT_WIRE && works[work].waits_for_wire;

	print_to(out, "| %s%s%s%s |", works[work].title, rate ? ", " : "", rate ? comparison_unit(work) : "",
		 is_portable ? "" : " (P)");
	for (unsigned i = 0; i < PEERS; i++)
		if (comparison_shows(c, i))
			print_to(out, " %s |", comparison_text(work, comparison_figure(c, placement, work, i)).is);
	print_to(out, "\n");
	if (placement == PLACEMENT_BUSY && !rate)
		put_markdown_further(c, comparison_bench(placement, works[work].pattern.name).is, "99th percentile",
				     true, out);
	/* The pairs of WORK_HOT come from rare turns in which no other request had arrived, so they would mislead. */
	for (enum detail detail = work == WORK_HOT ? DETAIL_WAIT : DETAIL_PAIRS; detail < DETAIL_FRAMES; detail++)
		put_markdown_further(c, comparison_detail(placement, work, detail).is, details[detail].title, false,
				     out);
}

static void put_markdown_table(const struct comparison *c, enum placement placement, FILE *out)
{
	print_to(out, "| %s |", placement_title(c, placement).is);
	for (unsigned i = 0; i < PEERS; i++)
		if (comparison_shows(c, i))
			print_to(out, " %s |", peers[i]->name);
	print_to(out, "\n|---|");
	for (unsigned i = 0; i < PEERS; i++)
		if (comparison_shows(c, i))
			print_to(out, "--:|");
	print_to(out, "\n");
	for (unsigned work = 0; work < WORKS; work++) /* list first the workloads bound by packet delay */
		if (has_work(c, placement, work) && works[work].waits_for_wire)
			put_markdown_work(c, placement, work, out);
	for (unsigned work = 0; work < WORKS; work++)
		if (has_work(c, placement, work) && !works[work].waits_for_wire)
			put_markdown_work(c, placement, work, out);
}

static void put_versions(const struct comparison *c, FILE *out)
{
	const char *before = "Versions: ", *last = "";

	for (unsigned i = 0; i < PEERS; i++) {
		const char *name = peers[i]->name, *version = c->status[i].version;

		if (!is_ready(c, i) || !*version || strcmp(version, last) == 0)
			continue;
		print_to(out, "%s%.*s %s", before, (int)strcspn(name, ",_"), name, version);
		before = ", ";
		last = version;
	}
	print_to(out, *last ? ".\n" : "");
}

static void put_markdown(const struct comparison *c, FILE *out)
{
	const struct report_header *h = &c->report->header;

	put_markdown_table(c, has_placement(c, PLACEMENT_WIRE) ? PLACEMENT_WIRE : PLACEMENT_FREE, out);
	print_to(out, "| replicates; encrypts |");
	for (unsigned i = 0; i < PEERS; i++)
		if (comparison_shows(c, i))
			print_to(out, " %s; %s |", yes_no(peers[i]->replicates), yes_no(peers[i]->encrypts));
	print_to(out, "\n\n");
	if (has_placement(c, PLACEMENT_BUSY))
		put_markdown_table(c, PLACEMENT_BUSY, out);
	print_to(out, "\n(P): the figure depends on the processor, which all nodes share here.\n"
		      "A turn is a change of holder. A dash: the peer cannot do that work.\n"
		      "After a death, Redis and etcd wait for the end of a lease, here of 1 s and 2 s.\n");
	print_to(out, "Measured by `paxbench peers` on %s, %s; pinning: %s.\nKeys: paths of %zu bytes.\n", h->machine,
		 h->kernel, h->pinning, PEER_KEY);
	put_versions(c, out);
	put_absent(c, "\n", out);
}

static void put_markdown_ratios(const struct comparison *c, FILE *out)
{
	put_ratios(c, "", out);
}

static int save(const struct comparison *c, const char *dir, const char *name,
		void (*put)(const struct comparison *c, FILE *out))
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/%s", dir, name);
	FILE *out = fopen(path, "we");

	if (out)
		put(c, out);
	if (out && fclose(out) == 0)
		return 0;
	int rc = -errno;

	print_error("paxbench: cannot write %s: %s\n", path, strerror(-rc));
	return rc;
}

int comparison_save(const struct comparison *c, const char *dir)
{
	int rc = save(c, dir, "peers.md", put_markdown);

	return rc < 0 ? rc : save(c, dir, "peers-ratios.md", put_markdown_ratios);
}
