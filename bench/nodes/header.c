/* SPDX-License-Identifier: Apache-2.0 */
#include "bench/nodes/header.h"

#include "lib/base/base.h"
#include "lib/base/print.h"

#define NAMED_MAX 8u /* nodes in the text; JSON has all */
#define VOTERS_MAX 16u

enum verdict { NO, YES, UNKNOWN };

struct node {
	struct rank_facts facts;
	unsigned ranks;
};

struct description {
	struct findings found;
	struct paxshm_status status;
	struct rank_facts partner;
	char voters[VOTERS_MAX][PAXSHM_NAME_BYTES];
	const char *engine, *kernel; /* "mixed" if the nodes differ */
	enum verdict shared_kernel;
	unsigned links, ranks, n_voters, n;
	struct node node[]; /* the first one has measured */
};

static const char *role_name(uint32_t role)
{
	return role == ROLE_LEADER ? "leader" : role == ROLE_VOTER ? "voter" : "observer";
}

/* ---- JSON ---- */

static const char *const json_verdicts[] = { [NO] = "false", [YES] = "true", [UNKNOWN] = "null" };

static void put_json_links(unsigned links, FILE *out)
{
	bool tcp = links & LINKS_TCP, rdma = links & LINKS_RDMA;

	report_json_member(out, "transport", tcp && rdma ? "mixed" : tcp ? "TCP" : rdma ? "RDMA" : "unknown");
	print_to(out, ",\"encrypted\":%s", json_verdicts[!links ? UNKNOWN : links & LINKS_PLAIN ? NO : YES]);
}

static void put_json_node(const struct node *node, FILE *out)
{
	print_to(out, "{\"name\":");
	report_json_text(out, node->facts.node);
	report_json_member(out, "role", role_name(node->facts.role));
	report_json_member(out, "engine", node->facts.engine);
	report_json_member(out, "kernel", node->facts.kernel);
	put_json_links(node->facts.links, out);
	print_to(out, ",\"ranks\":%u}", node->ranks);
}

/* Opens the object of a row that may have been left out. */
static void begin_json_row(const char *name, const char *error, FILE *out)
{
	print_to(out, ",\"%s\":{\"measured\":%s", name, json_verdicts[!*error]);
	if (*error)
		report_json_member(out, "error", error);
}

static void put_json_findings(const struct findings *f, FILE *out)
{
	print_to(out, ",\"direct_link\":%s,\"exclusion_checks\":%u", json_verdicts[f->direct_link], f->checks);
	begin_json_row("tcp", f->tcp_error, out);
	report_json_member(out, "host", f->tcp_host);
	print_to(out, ",\"port\":%u,\"agents_network\":%s}", f->tcp_port,
		 json_verdicts[f->tcp_as_agents ? YES : UNKNOWN]);
	if (!f->flock_directory)
		return;
	begin_json_row("flock", f->flock_error, out);
	report_json_member(out, "directory", f->flock_directory);
	print_to(out, "}");
}

static void put_json(const struct report_header *h, FILE *out)
{
	const struct description *d = h->own.data;

	report_json_member(out, "machine", h->machine);
	report_json_member(out, "kernel", d->kernel);
	report_json_member(out, "clock", h->clock);
	report_json_member(out, "engine", d->engine);
	put_json_links(d->links, out);
	report_json_member(out, "cluster", d->status.cluster);
	report_json_member(out, "leader", d->status.leader);
	print_to(out, ",\"voters\":[");
	for (unsigned i = 0; i < d->n_voters; i++) {
		print_to(out, "%s", i ? "," : "");
		report_json_text(out, d->voters[i]);
	}
	print_to(out, "],\"ranks\":%u,\"shared_kernel\":%s,\"nodes\":[", d->ranks, json_verdicts[d->shared_kernel]);
	for (unsigned i = 0; i < d->n; i++) {
		print_to(out, "%s", i ? "," : "");
		put_json_node(&d->node[i], out);
	}
	print_to(out, "]");
	report_json_member(out, "measured_on", d->node[0].facts.node);
	report_json_member(out, "partner", d->partner.node);
	put_json_findings(&d->found, out);
}

/* ---- text ---- */

static void put_nodes(const struct description *d, const char *mark, FILE *out)
{
	static const char *const kernels[] = { [NO] = ", each with its own kernel",
					       [YES] = "; NOT separate machines: nodes share a kernel",
					       [UNKNOWN] = "; whether they share a kernel is unknown" };

	print_to(out, "%sranks    %u on %u nodes%s\n%snodes   ", mark, d->ranks, d->n, kernels[d->shared_kernel], mark);
	for (unsigned i = 0; i < MIN(d->n, NAMED_MAX); i++)
		print_to(out, "%s %s", i ? "," : "", d->node[i].facts.node);
	if (d->n > NAMED_MAX)
		print_to(out, " and %u more", d->n - NAMED_MAX);
	print_to(out, "\n%scluster  %s\n%svoters  ", mark, d->status.cluster, mark);
	for (unsigned i = 0; i < d->n_voters; i++)
		print_to(out, "%s %s%s", i ? "," : "", d->voters[i],
			 strcmp(d->voters[i], d->status.leader) == 0 ? " (leader)" : "");
	print_to(out, "\n%spair     %s (%s) measures, with %s (%s)\n", mark, d->node[0].facts.node,
		 role_name(d->node[0].facts.role), d->partner.node, role_name(d->partner.role));
}

static void put_findings(const struct findings *f, const char *mark, FILE *out)
{
	if (*f->tcp_error)
		print_to(out, "%stcp      not measured: %s, port %u: %s (see PAXSHM_JOB_PORTS)\n", mark, f->tcp_host,
			 f->tcp_port, f->tcp_error);
	else
		print_to(out, "%stcp      to %s%s\n", mark, f->tcp_host,
			 f->tcp_as_agents ? ", on the agents' network" : "; the agents' network is unknown");
	if (f->flock_directory)
		print_to(out, "%sflock    %s: %s%s\n", mark, f->flock_directory,
			 *f->flock_error ? "not measured: " : "it excludes the other node", f->flock_error);
	print_to(out, "%schecked  exclusion held in %u checks\n", mark, f->checks);
}

static void put_text(const struct report_header *h, const char *mark, FILE *out)
{
	const struct description *d = h->own.data;

	put_nodes(d, mark, out);
	print_to(out, "%slinks    %s; the pair has %s direct link\n", mark, client_links_text(d->links),
		 d->found.direct_link ? "a" : "no");
	print_to(out, "%sengine   %s\n%skernel   %s\n", mark, d->engine, mark, d->kernel);
	print_to(out, "%smachine  %s, clock %s\n", mark, h->machine, h->clock);
	put_findings(&d->found, mark, out);
}

/* ---- from ranks to nodes ---- */

/* Returns the value of a property for all nodes, given that for the nodes so far and that of one more. */
static const char *merge(const char *so_far, const char *next)
{
	return !so_far || strcmp(so_far, next) == 0 ? next : "mixed";
}

static void add_node(struct description *d, const struct rank_facts *f)
{
	struct node *node = &d->node[d->n++];

	node->facts = *f;
	d->engine = merge(d->engine, node->facts.engine);
	d->kernel = merge(d->kernel, node->facts.kernel);
	if (!*f->boot && d->shared_kernel == NO)
		d->shared_kernel = UNKNOWN;
	for (const struct node *other = d->node; *f->boot && other < node; other++)
		if (strcmp(other->facts.boot, f->boot) == 0)
			d->shared_kernel = YES;
}

void header_describe(struct report_header *h, struct ranks *r, const struct findings *found)
{
	struct description *d = calloc(1, sizeof(*d) + r->n * sizeof(d->node[0]));
	struct paxshm_host host = PAXSHM_INIT(host);

	ASSERT(d);
	*d = (struct description){ .found = *found, .status = r->status, .partner = r->partner->facts, .ranks = r->n };
	for (const struct rank *k = r->rank; k < &r->rank[r->n]; k++) {
		if (!d->n || strcmp(d->node[d->n - 1].facts.node, k->facts.node) != 0)
			add_node(d, &k->facts);
		d->node[d->n - 1].ranks++;
		d->node[d->n - 1].facts.links |= k->facts.links;
		d->links |= k->facts.links;
	}
	for (uint32_t cursor = 0; d->n_voters < VOTERS_MAX && paxshm_next_host(r->session, &cursor, &host) == 1;)
		if (host.role == PAXSHM_ROLE_VOTER)
			strcpy(d->voters[d->n_voters++], host.name);
	h->own.data = d;
	h->own.put_text = put_text;
	h->own.put_json = put_json;
}
