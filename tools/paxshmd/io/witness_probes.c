/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/io/witness_probes.h"

#include <errno.h>

#include "tools/common/witness_socket.h"
#include "tools/paxshmd/io/reactor_internal.h"

static void report(struct reactor *r, uint16_t host, enum witness_state state)
{
	if (state == WITNESS_OUTSIDE || is_ending(r))
		return;
	agent_driver_step(r, &(struct agent_event){ .kind = AGENT_WITNESS,
						    .from = host,
						    .probe = r->witness_probes.probes[host],
						    .witness_state = state });
	r->driver.again = true; /* The agent revokes waits only in a turn. */
}

static void close_socket(struct witness_probes *p, unsigned i)
{
	close(p->sockets[i].fd);
	p->n--;
	p->sockets[i] = p->sockets[p->n];
	p->hosts[i] = p->hosts[p->n];
}

static void collect_answers(struct reactor *r)
{
	struct witness_probes *p = &r->witness_probes;

	if (!p->n || poll(p->sockets, p->n, 0) <= 0)
		return;
	for (unsigned i = p->n; i-- > 0;) {
		if (!p->sockets[i].revents)
			continue;
		uint16_t host = p->hosts[i];
		enum witness_state state = witness_socket_answer(p->sockets[i].fd, p->probes[host].nonce);

		close_socket(p, i);
		report(r, host, state);
	}
}

static bool is_shortage(int rc)
{
	return rc == -EMFILE || rc == -ENFILE || rc == -ENOMEM || rc == -ENOBUFS;
}

/* Probes each address of a guest's witness. If the voter lacks the memory or the descriptors for that, it must not take
 * the guest for dead. It then assumes the answer ENTERING, with which the guest keeps its locks and its waits. */
static void ask(struct reactor *r, uint16_t host, const struct witness_address *witness)
{
	struct witness_probes *p = &r->witness_probes;
	bool is_unable = false;

	for (unsigned i = 0; i < witness->n_ips; i++) {
		union address to = address_from_mapped(witness->ips[i], witness->port);
		int fd = witness_socket_probe(&to.any, address_size(&to));

		is_unable |= is_shortage(fd);
		if (fd < 0)
			continue;
		p->sockets[p->n] = (struct pollfd){ .fd = fd, .events = POLLOUT };
		p->hosts[p->n++] = host;
	}
	if (is_unable)
		report(r, host, WITNESS_ENTERING);
}

static void begin_round(struct reactor *r)
{
	struct witness_probes *p = &r->witness_probes;

	while (p->n)
		close_socket(p, p->n - 1);
	p->round_ns = r->driver.now_ns;
	for (uint16_t host = 1; host < HOSTS_MAX; host++) {
		const struct witness_address *witness = agent_witness_to_probe(r->agent, host, &p->probes[host]);

		if (witness)
			ask(r, host, witness);
	}
}

/* The sockets are polled after pauses that double, so that even the voter of a short job gets its answers. */
uint64_t witness_probes_tick(struct reactor *r)
{
	struct witness_probes *p = &r->witness_probes;
	uint64_t now_ns = r->driver.now_ns, interval_ns = agent_probe_interval_ns(r->agent);

	if (interval_ns == NEVER)
		return NEVER;
	if (now_ns < p->look_ns)
		return p->look_ns;
	collect_answers(r);
	if (now_ns >= p->round_ns + interval_ns)
		begin_round(r);
	p->look_ns = p->round_ns + interval_ns;
	if (p->n)
		p->look_ns = MIN(p->look_ns, now_ns + MAX(now_ns - p->round_ns, NS_PER_MS));
	return p->look_ns;
}
