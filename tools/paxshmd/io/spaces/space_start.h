/* SPDX-License-Identifier: Apache-2.0 */
/*
 * space_start: when the site's agent starts a space on this host.
 *
 *   - A host whose program asks for a space asks the voters. Any voter that has the space says so.
 *   - Each voter runs every space. On a new link, two voters tell each other which they have.
 *   - The site's leader decides that a space is new, and only when all voters have told it theirs. A majority is not
 *     enough: the missing voter could be the only one that remembers the space's tokens. Then all voters found the
 *     space's cluster at once.
 *
 * Every frame may be lost or repeated: programs ask again, and a voter's founding mark keeps it from founding twice.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_IO_SPACES_SPACE_START_H
#define PAXSHM_TOOLS_PAXSHMD_IO_SPACES_SPACE_START_H

#include "net/link/link.h"
#include "shm/layout.h"
#include "tools/paxshmd/io/spaces/space_frame.h"

struct reactor;

#define SPACE_VERDICTS 256u

struct space_start {
	/* The leader's latest answers. Forgetting one only delays whoever asks again. */
	struct kept_verdict {
		struct space_verdict verdict;
		uint64_t at_ns;
	} verdicts[SPACE_VERDICTS];
	uint64_t told[HOSTS_MAX]; /* [voter]: `voters` of MSG_SPACES_TOLD on its present link; 0: none came */
};

/* Asks once. Questions and answers may be lost: repeat it every 100 ms until the verdict is final. A space that starts
 * here in answer shows in space_channels_has(), perhaps without any verdict. */
void space_start_ask(struct reactor *r, const struct space_question *question);

/* The latest answer to that question, if it came at or after `since_ns`; else SPACE_UNANSWERED. */
struct space_verdict space_start_verdict(const struct reactor *r, const struct space_question *question,
					 uint64_t since_ns);

/* What this host knows of a space; generation 0: nothing. An observer knows only the spaces that it runs. */
struct space_record space_start_record(const struct reactor *r, uint64_t space);

void space_start_link_up(struct reactor *r, uint16_t host);
bool space_start_take_frame(struct reactor *r, const struct link_event *event); /* false: the frame is another */

#endif
