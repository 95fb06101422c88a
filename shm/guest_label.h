/* SPDX-License-Identifier: Apache-2.0 */
/*
 * guest_label: the words by which waiters name a pool's guest, such as "job 88 on n1". The guest sends them with
 * HOST_NAME, and for the journal with WITNESS. Each voter passes them on with HOST_NAME and SILENT_HOSTS. Pure.
 */
#ifndef PAXSHM_SHM_GUEST_LABEL_H
#define PAXSHM_SHM_GUEST_LABEL_H

#include <string.h>

#include "lib/base/base.h"

#define GUEST_LABEL_BYTES 56u  /* with the final NUL */
#define GUEST_LABEL_JOB "job " /* begins the label of a batch job; the id and a blank follow */

struct guest_label { /* A pool's journal stores this structure. */
	char text[GUEST_LABEL_BYTES];
};

/* A label is printed to the terminals of other jobs, so it has only printable ASCII. */
static inline bool guest_label_allows(char c)
{
	return c >= ' ' && c <= '~';
}

static inline bool guest_label_valid(const struct guest_label *label)
{
	size_t len = 0;

	while (len < GUEST_LABEL_BYTES && guest_label_allows(label->text[len]))
		len++;
	return len < GUEST_LABEL_BYTES && !label->text[len];
}

/* Returns the text of a label from its job id on, or "" if the guest is no batch job. */
static inline const char *guest_label_job(const char *text)
{
	return strncmp(text, GUEST_LABEL_JOB, strlen(GUEST_LABEL_JOB)) == 0 ? text + strlen(GUEST_LABEL_JOB) : "";
}

static inline void guest_label_put(struct writer *w, const struct guest_label *label)
{
	size_t len = strlen(label->text);

	put_u8(w, (uint8_t)len);
	put_bytes(w, label->text, len);
}

/* Clears r->ok, and returns an empty label, if the bytes are no valid label. */
static inline struct guest_label guest_label_get(struct reader *r)
{
	struct guest_label label = {};
	size_t len = get_u8(r);
	const unsigned char *text = get_bytes(r, len);

	if (text && len < GUEST_LABEL_BYTES)
		memcpy(label.text, text, len);
	if (guest_label_valid(&label) && strlen(label.text) == len)
		return label;
	r->ok = false;
	return (struct guest_label){};
}

#endif
