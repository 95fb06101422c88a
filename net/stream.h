/* SPDX-License-Identifier: Apache-2.0 */
/*
 * stream: reassembles frames from the bytes of a connection, which arrive in arbitrary pieces. A frame that arrives in
 * one piece is read in place. Only an incomplete frame is copied, and never beyond its end.
 *
 * Allocates, otherwise pure. Used by: links.
 */
#ifndef PAXSHM_NET_STREAM_H
#define PAXSHM_NET_STREAM_H

#include "net/wire.h"

/* A growing buffer of bytes. A zeroed one is empty. */
struct stream_buffer {
	unsigned char *bytes;
	size_t len, cap;
};

bool stream_append(struct stream_buffer *b, const void *bytes, size_t len); /* false: out of memory, nothing changed */
/* Discards the contents, and frees the memory only if it is large. */
void stream_empty(struct stream_buffer *b);
void stream_release(struct stream_buffer *b);

/* Holds the start of an incomplete frame. A zeroed stream is empty. */
struct stream {
	struct stream_buffer part;
	bool taken;
};

/*
 * Takes the next frame from the bytes kept earlier and from *bytes, and advances *bytes and *len. Returns the frame's
 * length; *ret_frame is valid until the next call. Returns 0 if all bytes are consumed and more are needed.
 *
 * Errors: -EMSGSIZE for a length that is invalid or above `max`; -EPROTO for an unsupported version, with *ret_frame
 * pointing to the header; -ENOMEM. After an error the stream cannot be used.
 */
int stream_next(struct stream *s, const unsigned char **bytes, size_t *len, size_t max,
		const unsigned char **ret_frame);

#endif
