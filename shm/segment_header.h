/* SPDX-License-Identifier: Apache-2.0 */
/*
 * segment_header: writes and checks the first words of a segment.
 */
#ifndef PAXSHM_SHM_SEGMENT_HEADER_H
#define PAXSHM_SHM_SEGMENT_HEADER_H

#include "shm/atom.h"
#include "shm/layout.h"

/* Writes the header. The magic comes last, so a segment that has it is complete. */
static inline void header_format(struct segment_header *h, enum segment_kind kind, uint64_t size)
{
	h->version = LAYOUT_VERSION;
	h->kind = kind;
	h->size = size;
	atom_store_release(&h->magic, SEGMENT_MAGIC);
}

/* Returns NULL if the header is valid, else a message that says what is wrong. */
static inline const char *header_verify(const struct segment_header *h, enum segment_kind kind, uint64_t need,
					uint64_t size)
{
	if (size < need)
		return "the segment is too small";
	if (atom_load_acquire(&h->magic) != SEGMENT_MAGIC)
		return "the segment is not a paxshm segment, or is not initialized";
	if (h->version != LAYOUT_VERSION)
		return "the segment has another layout version";
	if (h->kind != (uint32_t)kind)
		return "the segment is of another kind";
	if (h->size != need)
		return "the segment states a wrong size";
	return NULL;
}

#endif
