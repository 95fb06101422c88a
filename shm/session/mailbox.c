/* SPDX-License-Identifier: Apache-2.0 */
/*
 * mailbox: the messages in a mailbox: a ring of bytes in which no message is split. An empty one begins anew at its
 * start, so a mailbox that is read in time uses one page.
 */
#include "shm/session/mailbox.h"

#include <errno.h>

#include "lib/base/base.h"

static uint32_t size_of(uint32_t len)
{
	return (uint32_t)align_up(STORED_MESSAGE_HEAD + len, 8);
}

/*
 * Returns true if this user may add a message. A user must have fewer messages waiting than there are free slots, so
 * that no user can fill the mailbox for the others.
 */
static bool may_add(const struct mailbox *m, uint32_t taken, uint32_t waiting, uint32_t uid)
{
	uint32_t left = MAILBOX_SLOTS - waiting, his = 0;

	if (waiting < MIN(MAILBOX_EACH_USER, left))
		return true;
	for (uint32_t i = taken; i != taken + waiting; i++)
		his += atom_load_relaxed(&m->slots[i % MAILBOX_SLOTS].uid) == uid;
	return his < MIN(MAILBOX_EACH_USER, left);
}

int mailbox_find_room(const struct mailbox *m, uint32_t len, uint32_t uid)
{
	/* pairs with mailbox_take(): the taken messages have been read */
	uint32_t taken = atom_load_acquire(&m->taken);
	uint32_t waiting = atom_load_relaxed(&m->put) - taken, size = size_of(len);

	if (waiting == 0)
		return 0;
	if (waiting >= MAILBOX_SLOTS || !may_add(m, taken, waiting, uid))
		return -EAGAIN;
	uint32_t begin = atom_load_relaxed(&m->slots[taken % MAILBOX_SLOTS].at), end = atom_load_relaxed(&m->end);

	if (begin >= MAILBOX_BYTES || end > MAILBOX_BYTES || (begin | end) % 8)
		return -EAGAIN; /* The receiving program has corrupted the mailbox. */
	if (end <= begin)       /* The ring has wrapped around. */
		return begin - end > size ? (int)end : -EAGAIN;
	if (MAILBOX_BYTES - end >= size)
		return (int)end;
	return begin > size ? 0 : -EAGAIN;
}

void mailbox_put(struct mailbox *m, uint32_t at, const struct stored_message *stored)
{
	uint32_t put = atom_load_relaxed(&m->put), size = size_of(stored->len);

	ASSERT(stored->len <= MESSAGE_BYTES && at % 8 == 0 && at + size <= MAILBOX_BYTES);
	memcpy(m->storage + at, stored, STORED_MESSAGE_HEAD + stored->len);
	m->slots[put % MAILBOX_SLOTS] = (struct message_slot){ .at = at, .uid = stored->uid };
	atom_store_relaxed(&m->end, at + size);
	atom_store_release(&m->put, put + 1); /* pairs with mailbox_take() */
}

bool mailbox_take(struct mailbox *m, struct stored_message *ret)
{
	uint32_t taken = atom_load_relaxed(&m->taken);

	if (atom_load_acquire(&m->put) == taken) /* pairs with mailbox_put() */
		return false;
	const struct stored_message *stored =
		(const struct stored_message *)(m->storage + m->slots[taken % MAILBOX_SLOTS].at);

	memcpy(ret, stored, STORED_MESSAGE_HEAD);
	memcpy(ret->bytes, stored->bytes, MIN(ret->len, MESSAGE_BYTES));
	atom_store_release(&m->taken, taken + 1); /* pairs with mailbox_find_room() */
	return true;
}

/* ---- batches: a length has two bytes, the lower one first, as between hosts ---- */

#define LENGTH 2u

bool message_batch_add(struct message_request *m, const void *bytes, size_t len)
{
	if (len > MESSAGE_BYTES || m->len + LENGTH + len > MESSAGE_BYTES)
		return false;
	m->bytes[m->len] = (uint8_t)len;
	m->bytes[m->len + 1] = (uint8_t)(len >> 8);
	if (len)
		memcpy(m->bytes + m->len + LENGTH, bytes, len);
	m->len += LENGTH + (uint32_t)len;
	return true;
}

bool message_batch_next(const struct stored_message *batch, uint32_t *at, struct stored_message *ret)
{
	if (*at + LENGTH > batch->len)
		return false;
	uint32_t len = batch->bytes[*at] | (uint32_t)batch->bytes[*at + 1] << 8;

	if (*at + LENGTH + len > batch->len)
		return false;
	ret->len = len;
	memcpy(ret->bytes, batch->bytes + *at + LENGTH, len);
	*at += LENGTH + len;
	return true;
}
