/* SPDX-License-Identifier: Apache-2.0 */
#include "bench/peers/comparison.h"

#include <errno.h>
#include <limits.h>
#include <math.h>
#include <signal.h>
#include <string.h>

#include "lib/base/base.h"
#include "lib/base/print.h"

struct text {
	char is[WORKER_WHY + 96];
};

static const char *const units[WORKS] = { "us", "pairs/s", "pairs/s", "turns/s" };

static struct text title(const struct comparison *c, enum work work)
{
	static const char *const titles[WORKS] = { "cold acquire", NULL, "many in flight", "one key" };
	struct text t;

	if (work == WORK_PROGRAMS)
		snprintf(t.is, sizeof(t.is), "%u program%s", c->programs, c->programs == 1 ? "" : "s");
	else
		snprintf(t.is, sizeof(t.is), "%s", titles[work]);
	return t;
}

/* Three significant digits: 2.41, 33.0, 778, 22,100. */
static struct text figure(double value)
{
	struct text t;

	if (!(value > 0) || isinf(value)) {
		snprintf(t.is, sizeof(t.is), "%s", value == 0 ? "-" : "ERRORS");
		return t;
	}
	double step = pow(10, floor(log10(value)) - 2);
	unsigned long long n = (unsigned long long)llround(round(value / step) * step);

	if (value < 100)
		snprintf(t.is, sizeof(t.is), "%.*f", value < 10 ? 2 : 1, value);
	else if (n < 1000)
		snprintf(t.is, sizeof(t.is), "%llu", n);
	else if (n < 1000000)
		snprintf(t.is, sizeof(t.is), "%llu,%03llu", n / 1000, n % 1000);
	else
		snprintf(t.is, sizeof(t.is), "%llu,%03llu,%03llu", n / 1000000, n / 1000 % 1000, n % 1000);
	return t;
}

/* Without what would end a string of JSON or gnuplot, or mean something in it. */
static struct text plain(const char *text)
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

static bool is_ready(const struct comparison *c, unsigned i)
{
	return c->status[i].state == PEER_READY;
}

static void put_absent(const struct comparison *c, const char *mark, FILE *out)
{
	for (unsigned i = 0; i < PEERS; i++) {
		if (is_ready(c, i))
			continue;
		print_verbatim(out, mark, strlen(mark));
		print_to(out, "Not measured: %s: %s\n", c->peer[i]->name, plain(c->status[i].why).is);
	}
}

/* ---- standard output ---- */

static void put_figures(const char *mark, const char *name, const double figures[WORKS], FILE *out)
{
	print_to(out, "%s%-17s", mark, name);
	for (enum work work = 0; work < WORKS; work++)
		print_to(out, " %14s", figure(figures[work]).is);
	print_to(out, "\n");
}

/* `mark` begins each line. */
static void put_text(const struct comparison *c, const char *mark, FILE *out)
{
	print_to(out, "%s\n%s%-17s", mark, mark, "peers");
	for (enum work work = 0; work < WORKS; work++)
		print_to(out, " %14s", title(c, work).is);
	print_to(out, "\n%s%-17s", mark, "");
	for (enum work work = 0; work < WORKS; work++)
		print_to(out, " %14s", units[work]);
	print_to(out, "\n");
	for (unsigned i = 0; i < PEERS; i++)
		if (is_ready(c, i))
			put_figures(mark, c->peer[i]->name, c->figure[i], out);
	put_figures(mark, "floor of TCP", c->floor, out);

	print_to(out, "%s\n%s%-19s %-9s %-11s %-9s %s\n", mark, mark, "as measured", "version", "replicates",
		 "encrypts", "lock of a dead holder");
	for (unsigned i = 0; i < PEERS; i++) {
		const struct peer *p = c->peer[i];

		if (is_ready(c, i))
			print_to(out, "%s%-19s %-9s %-11s %-9s %s\n", mark, p->name, c->status[i].version,
				 yes_no(p->replicates), yes_no(p->encrypts), p->after_death);
	}
	put_absent(c, mark, out);
}

static void put_json(const struct comparison *c, FILE *out)
{
	static const char *const states[] = { "measured", "missing", "failed" };

	for (unsigned i = 0; i < PEERS; i++) {
		const struct peer_status *s = &c->status[i];
		const struct peer *p = c->peer[i];

		print_to(out,
			 "{\"peer\":\"%s\",\"state\":\"%s\",\"why\":\"%s\",\"version\":\"%s\",\"replicates\":%s,"
			 "\"encrypts\":%s,\"dead_holder\":\"%s\"}\n",
			 p->name, states[s->state], plain(s->why).is, s->version, p->replicates ? "true" : "false",
			 p->encrypts ? "true" : "false", p->after_death);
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

static void put_cells(const char *name, const double figures[WORKS], FILE *out)
{
	print_to(out, "| %s |", name);
	for (enum work work = 0; work < WORKS; work++)
		print_to(out, " %s |", figure(figures[work]).is);
}

static void put_markdown(const struct comparison *c, const struct report_header *h, FILE *out)
{
	print_to(out, "| |");
	for (enum work work = 0; work < WORKS; work++)
		print_to(out, " %s, %s |", title(c, work).is, units[work]);
	print_to(out, " replicates | encrypts | lock of a dead holder |\n|---|--:|--:|--:|--:|---|---|---|\n");
	for (unsigned i = 0; i < PEERS; i++) {
		const struct peer *p = c->peer[i];

		if (!is_ready(c, i))
			continue;
		put_cells(p->name, c->figure[i], out);
		print_to(out, " %s | %s | %s |\n", yes_no(p->replicates), yes_no(p->encrypts), p->after_death);
	}
	put_cells("floor of TCP", c->floor, out);
	print_to(out,
		 " | | |\n\nMeasured by `paxbench peers` on %s, %s; pinning: %s.\nKeys: absolute paths of %zu bytes.\n",
		 h->machine, h->kernel, h->pinning, PEER_KEY);
	const char *before = "Versions: ", *last = "";

	for (unsigned i = 0; i < PEERS; i++) {
		const char *name = c->peer[i]->name, *version = c->status[i].version;

		if (!is_ready(c, i) || !*version || strcmp(version, last) == 0)
			continue;
		print_to(out, "%s%.*s %s", before, (int)strcspn(name, ",_"), name, version);
		before = ", ";
		last = version;
	}
	print_to(out, *last ? ".\n" : "");
	put_absent(c, "\n", out);
}

int comparison_save(const struct comparison *c, const struct report_header *h, const char *dir)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/peers.md", dir);
	FILE *out = fopen(path, "we");

	if (out)
		put_markdown(c, h, out);
	if (out && fclose(out) == 0)
		return 0;
	int rc = -errno;

	print_error("paxbench: cannot write %s: %s\n", path, strerror(-rc));
	return rc;
}

/* ---- the picture ---- */

enum { COLOUR_PAXSHM = 0x1f6fb4, COLOUR_PEER = 0xa0a0a0, COLOUR_FLOOR = 0x404040 };

/* The latency of etcd and the rate of flock would shrink all other bars to nothing. So the scale ends at four times the
 * median, and a longer bar is cut off. Each bar carries its figure. */
static double scale_of(const struct comparison *c, enum work work)
{
	double values[PEERS], greatest = c->floor[work];

	for (unsigned i = 0; i < PEERS; i++) {
		values[i] = c->figure[i][work] > 0 ? c->figure[i][work] : NAN;
		greatest = fmax(greatest, values[i]);
	}
	return fmin(greatest, 4 * median(values, PEERS));
}

static unsigned put_bar(const char *name, double value, double scale, unsigned colour, FILE *out)
{
	if (!(value > 0))
		return 0;
	fprintf(out, "\"%s\" %g %u \"%s%s\"\n", name, fmin(value, scale), colour, value > scale ? "... " : "",
		figure(value).is);
	return 1;
}

static void put_panel(const struct comparison *c, enum work work, FILE *out)
{
	double scale = scale_of(c, work);
	unsigned bars = 0;

	fputs("$bars << END\n", out);
	for (unsigned i = 0; i < PEERS; i++) {
		bool ours = c->peer[i] == &peer_voters || c->peer[i] == &peer_observers;

		bars += put_bar(c->peer[i]->name, c->figure[i][work], scale, ours ? COLOUR_PAXSHM : COLOUR_PEER, out);
	}
	bars += put_bar("floor of TCP", c->floor[work], scale, COLOUR_FLOOR, out);
	fputs("END\n", out);
	if (!bars)
		return;
	fprintf(out, "set title '%s, %s (%s is better)'\nset xrange [0:%g]\nset yrange [%u-0.4:-0.6]\n",
		title(c, work).is, units[work], work == WORK_COLD ? "less" : "more", 1.35 * scale, bars);
	fputs("plot $bars using 2:0:(0):2:($0-0.35):($0+0.35):3:ytic(1) with boxxyerror lc rgb variable, "
	      "$bars using 2:0:4 with labels left offset 0.5,0\n",
	      out);
}

int comparison_plot(const struct comparison *c, const struct report_header *h, const char *dir)
{
	FILE *out = popen("gnuplot", "we");
	int status = -1;

	if (out) {
		void (*before)(int) = signal(SIGPIPE, SIG_IGN); /* gnuplot ends at its first error */

		fputs("set terminal svg size 900,540 noenhanced dynamic background rgb 'white'\nset output '", out);
		for (const char *at = dir; *at; at++)
			fprintf(out, *at == '\'' ? "%c'" : "%c", *at);
		fprintf(out, "/peers.svg'\nset multiplot layout 2,2 title \"%s; pinning: %s\" font ',10'\n",
			plain(h->machine).is, plain(h->pinning).is);
		fputs("unset key\nunset xtics\nset ytics scale 0 nomirror\nset border 2\nset lmargin 18\n"
		      "set style fill solid noborder\n",
		      out);
		for (enum work work = 0; work < WORKS; work++)
			put_panel(c, work, out);
		fputs("unset multiplot\n", out);
		status = pclose(out);
		signal(SIGPIPE, before);
	}
	if (status)
		print_error("paxbench: gnuplot failed: %s/peers.svg is missing\n", dir);
	return status ? -EIO : 0;
}
