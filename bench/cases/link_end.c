/* SPDX-License-Identifier: Apache-2.0 */
#include "bench/cases/link_end.h"

#include <netdb.h>
#include <stdio.h>

#include "bench/harness/sync.h"
#include "lib/base/print.h"
#include "net/link/link.h"

#define FAR 1u /* the host id of the echoing end; the sending ends take the next ids */
#define ASKERS 64u
#define FRAME 200u
#define TIMEOUT_NS (10 * NS_PER_S)
#define AWAKE_NS (2 * NS_PER_MS) /* how long the far end polls for the next frame of a polling peer */

struct link_end {
	struct loop *loop;
	struct links *links;
	bool is_far, encrypted, awake, broken;
	bool rdma, has_rdma;  /* RDMA is wanted; the link uses it now */
	uint64_t came;        /* counts the frames received */
	uint64_t awake_until; /* the far end polls until this time */
	char why[256];
	unsigned char frame[FRAME];
	size_t frame_len;
};

static const struct tls_keys known_key = { .n = 1, .key = { "paxbench: everybody knows this." } };

unsigned link_end_addresses(const char *text, bool passive, union address ret[ADDRESSES_MAX])
{
	const char *colon = strrchr(text, ':'), *port = colon ? colon + 1 : text;
	struct addrinfo want = { .ai_socktype = SOCK_STREAM, .ai_flags = passive ? AI_PASSIVE : 0 }, *all;
	size_t len = colon ? (size_t)(colon - text) : 0;
	char host[256];
	unsigned n = 0;

	if (len > 1 && text[0] == '[' && text[len - 1] == ']') {
		text++;
		len -= 2;
	}
	snprintf(host, sizeof(host), "%.*s", (int)MIN(len, sizeof(host) - 1), text);
	int rc = colon || passive ? getaddrinfo(len ? host : NULL, port, &want, &all) : EAI_NONAME;
	if (rc) {
		print_error("paxbench: %s: %s\n", text, gai_strerror(rc));
		return 0;
	}
	for (const struct addrinfo *a = all; a && n < ADDRESSES_MAX; a = a->ai_next)
		if (a->ai_addrlen <= sizeof(ret[n]))
			memcpy(&ret[n++], a->ai_addr, a->ai_addrlen);
	freeaddrinfo(all);
	return n;
}

/* ---- one iteration of the event loop, as in an agent ---- */

static void on_link(void *context, const struct link_event *event)
{
	struct link_end *e = context;

	if (event->kind == LINK_FRAME) {
		e->came++;
		if (!e->is_far)
			return;
		links_send(e->links, event->host, event->frame, event->len);
		if (event->frame[event->len - 1])
			e->awake_until = event->now_ns + AWAKE_NS;
	} else if (event->kind == LINK_TRANSPORT && event->rdma) {
		e->has_rdma = true;
	} else if (event->kind == LINK_UP) {
		ASSERT(e->is_far || event->encrypted == e->encrypted);
	} else {
		snprintf(e->why, sizeof(e->why), "%s", event->reason);
		e->broken = event->kind == LINK_DOWN || (e->rdma && event->kind == LINK_TRANSPORT);
	}
}

static void on_loop(void *context, const struct loop_event *event)
{
	struct link_end *e = context;

	links_event(e->links, event, event->now_ns);
}

static bool turn(struct link_end *e, uint64_t until_ns)
{
	uint64_t came = e->came, now = now_ns(), next = links_tick(e->links, now);
	bool polls = e->awake || now < e->awake_until;

	links_flush(e->links);
	if (!e->is_far && e->came != came)
		return true; /* links_tick() has received the reply by RDMA, so do not wait */
	came = e->came;
	if (loop_turn(e->loop, polls ? 0 : links_sleep(e->links, MIN(next, until_ns)), on_loop, e))
		return false;
	if (polls && e->came == came)
		links_poll(e->links);
	return true;
}

static int open_links(struct link_end *e, struct link_config *config, uint16_t self, bool encrypted)
{
	config->hello = (struct wire_hello){
		.cluster_id = hash_bytes(0, "paxbench", 8), .voters_id = 1, .from = self, .nonce = now_ns()
	};
	if (encrypted)
		config->keys = known_key;
	config->listen_fd = -1;
	int rc = loop_open(&e->loop, LOOP_AUTO, NULL);
	return rc ? rc : links_open(&e->links, e->loop, config, on_link, e);
}

void link_end_free(struct link_end *e)
{
	if (!e)
		return;
	links_close(e->links);
	loop_close(e->loop);
	free(e);
}

/* ---- the far end ---- */

void link_end_answer(const int *fds, unsigned n)
{
	struct link_end *e = calloc(1, sizeof(*e));
	struct link_peer peers[ASKERS] = { 0 };
	struct link_config config = {
		.peers = peers, .n_peers = ASKERS, .insecure = true, .rdma = LINK_RDMA_PLAIN_TOO
	};

	for (unsigned i = 0; i < ASKERS; i++)
		peers[i].host = (uint16_t)(FAR + 1 + i);
	int rc = e ? open_links(e, &config, FAR, true) : -ENOMEM;
	if (e)
		e->is_far = true;
	for (unsigned i = 0; i < n && rc == 0; i++)
		rc = links_listen(e->links, fds[i]);
	while (rc == 0 && turn(e, NEVER))
		;
	print_error("paxbench: cannot answer: %s\n", strerror(rc ? -rc : EIO));
	link_end_free(e);
}

/* ---- the near end ---- */

struct link_end *link_end_new(const union address to[ADDRESSES_MAX], const struct link_end_plan *plan)
{
	struct link_end *e = calloc(1, sizeof(*e));
	struct link_peer far = { .host = FAR, .dial = true };
	struct link_config config = { .peers = &far,
				      .n_peers = 1,
				      .rdma = plan->rdma ? LINK_RDMA_PLAIN_TOO : LINK_RDMA_NO };
	unsigned char payload[FRAME - WIRE_HEADER] = { 0 };

	if (!e)
		return NULL;
	memcpy(far.addresses, to, sizeof(far.addresses));
	e->encrypted = plan->encrypted;
	e->rdma = plan->rdma;
	payload[sizeof(payload) - 1] = e->awake = plan->awake;
	e->frame_len = (size_t)wire_put_agent(e->frame, sizeof(e->frame), payload, sizeof(payload));
	if (open_links(e, &config, (uint16_t)(FAR + 1 + plan->number % ASKERS), plan->encrypted) == 0)
		return e;
	link_end_free(e);
	return NULL;
}

bool link_end_ask(struct link_end *e)
{
	uint64_t came = e->came, until_ns = now_ns() + TIMEOUT_NS;

	e->broken = false;
	while ((!links_is_up(e->links, FAR) || (e->rdma && !e->has_rdma)) && !e->broken && now_ns() < until_ns &&
	       turn(e, until_ns))
		;
	if (e->rdma && !e->has_rdma)
		return false;
	if (links_send(e->links, FAR, e->frame, e->frame_len))
		return false;
	while (e->came == came && !e->broken && turn(e, until_ns))
		if (!e->awake && now_ns() >= until_ns)
			break;
	return e->came != came;
}

const char *link_end_why(const struct link_end *e)
{
	return e->why;
}
