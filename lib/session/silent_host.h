/* SPDX-License-Identifier: Apache-2.0 */
/*
 * silent_host: what shared memory says about a job that does not answer its pool, and the words for that, including
 * paxshm_silence(). Used by: wait_notice.c and missing_holder.c.
 *
 * A host is *silent* if the voter reports that it has missed renewals, and *cut off* if it still shows signs of life in
 * the pool's directory. It is *missing* if the pool has not heard from it since this job joined. A new job knows that
 * at once, whereas the voter's report takes some seconds. A job that has taken the voter from an unreachable node
 * needs that report, too, because that node lives, and may have no lease for as long as this job waits.
 */
#ifndef PAXSHM_LIB_SESSION_SILENT_HOST_H
#define PAXSHM_LIB_SESSION_SILENT_HOST_H

#include "lib/session/session.h"

bool silent_host_is_cut_off(const struct paxshm_session *s, uint32_t host);
bool silent_host_is_spared(const struct paxshm_session *s, uint32_t host);  /* its lease has ended */
bool silent_host_is_missing(const struct paxshm_session *s, uint32_t host); /* false if it is cut off or spared */

/* Says in *ret that the host does not answer, and when its `what` ("lock") comes free. Returns false if it answers. */
bool silent_host_explain(const struct paxshm_session *s, uint32_t host, const char *what,
			 char ret[PAXSHM_SILENCE_BYTES]);

#endif
