/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxctl/views/metrics/prometheus.h"

#include <math.h>

/* Prints a label, with each byte outside printable ASCII as \xHH. A value that is not UTF-8 would make the reader drop
 * the whole file, and a series must not change with the locale. */
static void print_label(FILE *out, const char *name, const char *value)
{
	fprintf(out, "%s=\"", name);
	for (const unsigned char *at = (const unsigned char *)value; *at; at++) {
		if (*at == '"' || *at == '\\')
			fprintf(out, "\\%c", *at);
		else if (*at < ' ' || *at > '~')
			fprintf(out, "\\\\x%02x", *at);
		else
			putc(*at, out);
	}
	putc('"', out);
}

static void print_series(struct prometheus *p, const char *suffix, const char *const *labels, double value)
{
	fprintf(p->out, "paxshm_%s%s{", p->family, suffix);
	print_label(p->out, "paxshm_cluster", p->cluster);
	for (; labels && *labels; labels += 2) {
		putc(',', p->out);
		print_label(p->out, labels[0], labels[1]);
	}
	if (isinf(value))
		fputs("} +Inf\n", p->out);
	else
		fprintf(p->out, "} %.15g\n", value);
}

void prometheus_family(struct prometheus *p, const char *name, const char *type, const char *help)
{
	p->family = name;
	fprintf(p->out, "# HELP paxshm_%s %s\n# TYPE paxshm_%s %s\n", name, help, name, type);
}

void prometheus_series(struct prometheus *p, const char *const *labels, double value)
{
	print_series(p, "", labels, value);
}

void prometheus_gauge(struct prometheus *p, const char *name, double value, const char *help)
{
	prometheus_family(p, name, "gauge", help);
	prometheus_series(p, NULL, value);
}

void prometheus_counter(struct prometheus *p, const char *name, uint64_t value, const char *help)
{
	prometheus_family(p, name, "counter", help);
	prometheus_series(p, NULL, (double)value);
}

void prometheus_buckets(struct prometheus *p, const char *space, const uint64_t bounds_us[PAXSHM_BUCKETS],
			const struct paxshm_histogram *h)
{
	char bound[32];
	const char *with_bound[] = { "le", bound, space ? "space" : NULL, space, NULL }, **without = with_bound + 2;

	for (unsigned i = 0; i < PAXSHM_BUCKETS; i++) {
		if (bounds_us[i] == UINT64_MAX)
			snprintf(bound, sizeof(bound), "+Inf");
		else
			snprintf(bound, sizeof(bound), "%g", (double)bounds_us[i] / US_PER_S);
		print_series(p, "_bucket", with_bound, (double)h->buckets[i]);
	}
	print_series(p, "_sum", without, (double)h->sum_us / US_PER_S);
	print_series(p, "_count", without, (double)h->count);
}
