/* SPDX-License-Identifier: Apache-2.0 */
/* rdma: see rdma.h. This file has the links' registration, and what is due for each in a turn of the loop. */
#include "net/rdma/internal.h"

#define CHECK_MS 1000u    /* The device is checked this often, so its removal waits at most this long. */
#define POLL_ATTEMPTS 64u /* about as long as the rest of an idle turn, with its two system calls */

struct rdma *rdma_new(const struct rdma_config *config)
{
	struct rdma *r = calloc(1, sizeof(*r));
	struct rdma_link *links = calloc(config->hosts, sizeof(*links));

	if (!r || !links) {
		free(r);
		free(links);
		return NULL;
	}
	*r = (struct rdma){ .config = *config, .links = links };
	return r;
}

void rdma_free(struct rdma *r)
{
	if (!r)
		return;
	rdma_close_device(r);
	free(r->links);
	free(r);
}

void rdma_link_up(struct rdma *r, uint16_t host, struct transport *t, bool dialled)
{
	struct rdma_link *l = &r->links[host];

	ASSERT(host < r->config.hosts);
	ASSERT(!l->transport);
	l->rdma = r;
	l->host = host;
	l->transport = t;
	l->dialled = dialled;
	r->n_links = MAX(r->n_links, host + 1u);
	r->next_ns = 0;
}

void rdma_link_down(struct rdma *r, uint16_t host, const struct transport *t)
{
	if (host >= r->n_links || r->links[host].transport != t)
		return;
	path_close(&r->links[host]);
	r->links[host].transport = NULL;
}

/* ---- what is due ---- */

static void watch_progress(struct rdma_link *l, uint64_t now_ns)
{
	struct rdma_path *p = l->path;
	uint64_t taken = pair_taken(p->pair);

	if (taken == pair_sent(p->pair)) {
		p->sending = false;
	} else if (taken != p->taken) {
		path_due_at(l, now_ns + STALL_MS * NS_PER_MS);
	} else if (now_ns >= p->due_ns) {
		rdma_fall_back(l, false, "no data arrives over RDMA", now_ns);
		return;
	} else {
		path_due_at(l, p->due_ns);
	}
	p->taken = taken;
}

static void check_path(struct rdma_link *l, uint64_t now_ns)
{
	struct rdma_path *p = l->path;

	if (pair_failure(p->pair)) {
		rdma_fall_back(l, false, pair_failure(p->pair), now_ns);
	} else if (path_is_complete(p)) {
		if (!p->told_ns) {
			p->told_ns = now_ns;
			l->rdma->had_any = l->had_rdma = true;
			l->rdma->why_not = l->why_not = NULL;
			rdma_report(l, true, NULL);
		}
		watch_progress(l, now_ns);
	} else if (now_ns >= p->due_ns) {
		rdma_fall_back(l, false, "the RDMA probe got no answer", now_ns);
	} else {
		path_due_at(l, p->due_ns);
	}
}

static void check_link(struct rdma_link *l, uint64_t now_ns)
{
	if (l->path) {
		if (l->path->pair)
			check_path(l, now_ns);
	} else if (!l->dialled) {
		rdma_expect_offer(l);
	} else if (l->offer_at_ns <= now_ns) {
		rdma_offer(l, now_ns);
	} else {
		l->rdma->next_ns = MIN(l->rdma->next_ns, l->offer_at_ns);
	}
}

uint64_t rdma_tick(struct rdma *r, uint64_t now_ns)
{
	bool waiting;

	if (!r->config.enabled)
		return NEVER;
	r->now_ns = now_ns;
	rdma_receive_all(r);
	if (r->device && verbs_failed(r->device))
		r->next_ns = 0;
	waiting = r->waiting;
	r->waiting = false;
	for (unsigned host = 0; waiting && host < r->n_links; host++)
		rdma_send_rest(&r->links[host]);
	if (now_ns < r->next_ns)
		return r->next_ns;
	r->next_ns = r->device ? now_ns + CHECK_MS * NS_PER_MS : NEVER;
	if (r->device)
		verbs_check(r->device);
	for (unsigned host = 0; host < r->n_links; host++)
		if (rdma_link_is_up(&r->links[host]))
			check_link(&r->links[host], now_ns);
	if (!r->pairs)
		rdma_close_device(r); /* an open device cannot be removed */
	return r->next_ns;
}

/* ---- waiting ---- */

void rdma_flushed(struct rdma *r)
{
	if (r->device)
		verbs_get_cq_event(r->device);
}

uint64_t rdma_sleep(struct rdma *r, uint64_t until_ns)
{
	if (r->device && !verbs_arm(r->device))
		return 0;
	return r->config.enabled ? MIN(until_ns, r->next_ns) : until_ns;
}

void rdma_event(struct rdma *r, uint64_t tag)
{
	if (tag == r->config.fault_tag) {
		verbs_on_async_event(r->device);
		return;
	}
	verbs_on_cq_event(r->device);
	rdma_receive_all(r);
}

void rdma_poll(struct rdma *r)
{
	for (unsigned i = 0; i < POLL_ATTEMPTS && r->device; i++)
		if (verbs_poll_cq(r->device)) {
			rdma_receive_all(r);
			return;
		}
}

uint64_t rdma_messages(const struct rdma *r)
{
	return r->messages;
}
