/* SPDX-License-Identifier: Apache-2.0 */
/*
 * top_sample: one sample of the locks and names of this host, in one space or in all, compared with the previous one.
 *
 * Used by: top and top_page.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_VIEWS_TOP_TOP_SAMPLE_H
#define PAXSHM_TOOLS_PAXCTL_VIEWS_TOP_TOP_SAMPLE_H

#include "tools/paxctl/common/print_process.h"
#include "tools/paxctl/spaces/all_spaces.h"
#include "tools/paxctl/views/top/rates.h"
#include "tools/paxctl/views/top/top_names.h"

#define SHOWN_MAX 200u
#define NAMES_SHARE 4u /* names get at most a quarter of the lines */

/* What the next sample needs of one space. */
struct baseline {
	char space[PAXSHM_NAME_BYTES];
	struct counts counts;
	uint64_t revocations;
};

struct baselines {
	struct baseline *at;
	unsigned n;
};

struct sample {
	/* Of several spaces: the sums of locks and sessions, a quorum only if all have one, and the earliest end of a
	 * lease. Its size is 0 if no space was seen. */
	struct paxshm_status status;
	uint64_t taken_ns;
	uint64_t interval_ns, revocations; /* since the previous sample */
	struct hottest hottest, last;      /* last: of the previous sample */
	struct people permits[SHOWN_MAX];  /* the holders of each semaphore in `hottest` */
	struct top_names names;
	struct baselines baselines, before;
	bool covers_all, has_other_spaces; /* the caller sets these */
	struct space_survey all;           /* with `covers_all` */
};

int sample_init(struct sample *sample); /* 0, -ENOMEM */
void sample_release(struct sample *sample);

/* Each returns 0 or -errno. The second fails only if there is no list of spaces; paxshm_open_reason() says why. */
int sample_take(struct sample *sample, paxshm_session *s);
int sample_take_all(struct sample *sample, const struct common *common);

#endif
