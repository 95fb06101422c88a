/* SPDX-License-Identifier: Apache-2.0 */
#include "net/link/link_dial.h"

#include "lib/base/base.h"

#define PAUSE_MIN_NS (5 * NS_PER_MS)
#define PAUSE_MAX_NS NS_PER_S
#define SETTLED_NS (100 * NS_PER_MS)    /* a link that lived that long is dialled again at once */
#define DECLINED_MAX_NS (60 * NS_PER_S) /* longest pause after a declined dial */

void dial_begin(struct dial *d, const struct link_peer *peer, uint64_t reverse_ns, uint64_t now_ns)
{
	*d = (struct dial){ .at_ns = NEVER, .pause_ns = PAUSE_MIN_NS, .yields = d->yields };
	if (addresses_count(peer->addresses) && (peer->dial || peer->reverse || peer->once))
		d->at_ns = now_ns + (peer->dial || peer->eager || peer->once ? 0 : reverse_ns);
}

static void dial_later(struct dial *d, uint64_t now_ns)
{
	d->at_ns = now_ns + d->pause_ns;
	d->pause_ns = MIN(d->pause_ns * 2, PAUSE_MAX_NS);
}

/*
 * Moves on to the host's next address, to be dialled without a pause. Returns false when all have been tried. After a
 * success the index stays, so the next dial begins with the address that worked.
 */
static bool try_next_address(struct dial *d, const struct link_peer *peer, uint64_t now_ns)
{
	if (++d->address >= addresses_count(peer->addresses)) {
		d->address = 0;
		return false;
	}
	d->at_ns = now_ns;
	return true;
}

static void reverse_connect_again(struct dial *d, enum dial_end how, uint64_t now_ns)
{
	static const uint64_t pauses_ns[] = {
		[DIAL_FAILED] = LINK_REVERSE_EVERY_MS * NS_PER_MS,
		[DIAL_REFUSED] = PAUSE_MAX_NS,
		[DIAL_LOST] = LINK_REVERSE_AFTER_MS * NS_PER_MS,
	};

	if (how == DIAL_DECLINED) {
		d->pause_ns = MIN(MAX(d->pause_ns * 2, NS_PER_S), DECLINED_MAX_NS);
		d->at_ns = now_ns + d->pause_ns;
		return;
	}
	d->pause_ns = PAUSE_MIN_NS;
	d->at_ns = now_ns + pauses_ns[how];
}

void dial_again(struct dial *d, const struct link_peer *peer, enum dial_end how, uint64_t up_ns, uint64_t now_ns)
{
	d->at_ns = how == DIAL_AGAIN ? now_ns : NEVER;
	if (how == DIAL_AGAIN)
		return;
	bool persists = peer->dial || peer->reverse;

	if (how == DIAL_FAILED && (persists || peer->once) && try_next_address(d, peer, now_ns))
		return;
	if (!addresses_count(peer->addresses) || !persists)
		return;
	if (how == DIAL_CROSSED) { /* The two sides pause for different times, or their dials would cross again. */
		d->at_ns = now_ns + (d->yields ? LINK_REVERSE_EVERY_MS * NS_PER_MS : PAUSE_MIN_NS);
	} else if (!peer->dial && !(peer->eager && how == DIAL_LOST)) {
		reverse_connect_again(d, how, now_ns);
	} else if (how == DIAL_LOST && up_ns >= SETTLED_NS) {
		d->pause_ns = PAUSE_MIN_NS;
		d->at_ns = now_ns;
	} else if (!peer->dial && d->yields) {
		/* Two reverse connects that cross end each other. After equal pauses they would cross again. */
		d->at_ns = now_ns + LINK_REVERSE_EVERY_MS * NS_PER_MS;
	} else {
		/*
		 * The pause may have grown while the peer was away. It is cut, because the peer may just be
		 * reconnecting to announce that it votes.
		 */
		if (how == DIAL_LOST)
			d->pause_ns = MIN(d->pause_ns, SETTLED_NS);
		dial_later(d, now_ns);
	}
}
