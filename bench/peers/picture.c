/* SPDX-License-Identifier: Apache-2.0 */
#include "bench/peers/picture.h"

#include <math.h>
#include <signal.h>

#include "lib/base/print.h"

#define LABEL_ROOM 0.24 /* the share of a panel's axis that stays free for the labels */

enum { COLOUR_PAXSHM = 0x0b62c4, COLOUR_PEER = 0x59616a };

static const struct panel {
	unsigned work;
	const char *caption;
} panels[] = {
	{ WORK_AGAIN, "time of a pair; less is better" },        { WORK_RANKS, "holders a second; more is better" },
	{ WORK_KEYS, "pairs a second; more is better" },         { WORK_CATALOGUE, "pairs a second; more is better" },
	{ WORK_DEATH, "Redis and etcd wait for a short lease" }, { WORK_COLD, "time of an acquire; less is better" },
};

struct range {
	double least, greatest;
};

/* Returns the range of a panel's axis, which begins at a power of ten. `greatest` is 0 if nothing was measured. */
static struct range range_of(const struct comparison *c, unsigned work)
{
	struct range range = { INFINITY, 0 };

	for (unsigned i = 0; i < PEERS; i++) {
		double figure = comparison_shows(c, i) ? comparison_figure(c, PLACEMENT_FREE, work, i) : 0;

		if (figure > 0)
			range = (struct range){ fmin(range.least, figure), fmax(range.greatest, figure) };
	}
	if (range.greatest > 0) {
		range.least = pow(10, floor(log10(range.least / 1.2)));
		range.greatest *= pow(range.greatest / range.least, LABEL_ROOM / (1 - LABEL_ROOM));
	}
	return range;
}

static void put_scale(unsigned work, struct range range, FILE *out)
{
	int first = (int)lround(log10(range.least)), last = (int)floor(log10(range.greatest));
	int step = last - first > 4 ? 2 : 1;

	fprintf(out, "set xrange [%g:%g]\nset xtics (", 0.99 * range.least, range.greatest);
	for (int power = first; power <= last; power += step) {
		struct text t = comparison_text(work, pow(10, power));
		size_t whole = strspn(t.is, "0123456789"), digits = strspn(t.is, "0123456789.");

		fprintf(out, "%s'%.*s%s' 1e%d", power > first ? ", " : "", (int)whole, t.is, t.is + digits, power);
	}
	fputs(")\n", out);
}

/* Writes a point for each lock service, on the same line in all panels. Bars would mislead on a logarithmic scale. */
static unsigned put_points(const struct comparison *c, unsigned work, struct range range, FILE *out)
{
	unsigned lines = 0;

	fputs("$points << END\n", out);
	for (unsigned i = 0; i < PEERS; i++) {
		double figure = comparison_figure(c, PLACEMENT_FREE, work, i);
		bool measured = figure > 0;

		if (!comparison_shows(c, i))
			continue;
		fprintf(out, "\"%s\" %u %g %d %d \"%s\"\n", peers[i]->name, lines++, measured ? figure : range.least,
			measured, comparison_is_paxshm(i) ? COLOUR_PAXSHM : COLOUR_PEER,
			work_obstacle(&works[work], peers[i]) ? "cannot do this" : comparison_text(work, figure).is);
	}
	fputs("END\n", out);
	return lines;
}

static void put_panel(const struct comparison *c, const struct panel *panel, FILE *out)
{
	unsigned work = panel->work;
	struct range range = range_of(c, work);

	if (!(range.greatest > 0))
		return;
	unsigned lines = put_points(c, work, range, out);

	put_scale(work, range, out);
	fprintf(out, "set title '%s'\nset xlabel '%s'\nset yrange [%u-0.4:-0.6]\n", works[work].title, panel->caption,
		lines);
	fprintf(out,
		"plot $points using (%g):2:($3-%g):(0):5:ytic(1) with vectors nohead lc rgb variable dt '.', "
		"$points using ($4 > 0 ? $3 : NaN):2:5 with points pt 7 ps 1.1 lc rgb variable, "
		"$points using 3:2:6:5 with labels left offset 0.9,0 tc rgb variable\n",
		range.least, range.least);
}

/* Writes the gnuplot commands for the chart. It gets a white background, so that it is legible on a dark page. */
static void put_picture(const struct comparison *c, const char *dir, FILE *out)
{
	fputs("set terminal svg size 900,820 font 'sans-serif,13' noenhanced dynamic background rgb 'white'\n"
	      "set output '",
	      out);
	for (const char *at = dir; *at; at++)
		fprintf(out, *at == '\'' ? "%c'" : "%c", *at);
	fprintf(out,
		"/peers.svg'\nset multiplot layout 3,2 title \"Logarithmic scales. Three nodes on one machine: %s\"\n",
		comparison_plain(c->report->header.machine).is);
	fputs("unset key\nset logscale x\nset xtics scale 0 nomirror offset 0,0.4 tc rgb '#505860'\nset ytics scale 0 "
	      "nomirror\n"
	      "set grid xtics lt 1 lc rgb '#e0e4e8'\nset border 0\nset lmargin 17\nset rmargin 2\n"
	      "set title font 'sans-serif Bold,15' offset 0,-0.6\nset xlabel tc rgb '#505860' offset 0,0.6\n",
	      out);
	for (size_t i = 0; i < ARRAY_LEN(panels); i++)
		put_panel(c, &panels[i], out);
	fputs("unset multiplot\n", out);
}

int picture_draw(const struct comparison *c, const char *dir)
{
	FILE *out = popen("gnuplot", "we");
	int status = -1;

	if (out) {
		void (*before)(int) = signal(SIGPIPE, SIG_IGN); /* survive if gnuplot exits early on an error */

		put_picture(c, dir, out);
		status = pclose(out);
		signal(SIGPIPE, before);
	}
	if (status)
		print_error("paxbench: gnuplot failed: %s/peers.svg is missing\n", dir);
	return status ? -EIO : 0;
}
