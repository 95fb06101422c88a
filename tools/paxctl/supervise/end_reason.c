/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxctl/supervise/end_reason.h"

#include "tools/paxctl/common/paxctl.h"

#define ORDERLY (END_HAS_GRACE | END_MAY_PAUSE | END_AWAITS_LAUNCHER)

#define BECAUSE "the program was terminated because "
#define ABOUT_TO_BE_LOST \
	BECAUSE "the name was about to be lost: this host was cut off, or paxshmd was restarted and lost its state"
#define NOT_RENEWED " because this host's lease was not renewed: "

/* A message that ends with a blank is followed by the cause of the stall. */
const struct end_rule end_rules[] = {
	[END_FINISHED] = { ORDERLY, 0, NULL, NULL },
	[END_KILLED] = { 0, 0, NULL, NULL },
	[END_CUT_OFF] = { END_HAS_GRACE, EXIT_LOST,
			  "the command was terminated because this host was cut off from the cluster and about to lose "
			  "the lock",
			  ABOUT_TO_BE_LOST },
	[END_LOST] = { END_HAS_GRACE, EXIT_LOST, "the lock was lost while the command ran", ABOUT_TO_BE_LOST },
	[END_JOB_ENDED] = { END_HAS_GRACE, EXIT_LOST, NULL,
			    BECAUSE "its job has ended, or has declared this host down" },
	[END_LOST_IN_PAUSE] = { 0, EXIT_LOST, "the lock was lost while the command was suspended, so it was killed",
				BECAUSE "this host's lease expired while the program was suspended" },
	[END_GIVEN_UP] = { 0, EXIT_LOST, "the lock was given up" NOT_RENEWED, BECAUSE },
	[END_STALLED] = { END_HAS_GRACE, EXIT_LOST, "the command was terminated" NOT_RENEWED, BECAUSE },
	[END_INTERRUPTED] = { 0, 0, NULL, NULL },
	[END_STOPPED] = { ORDERLY, EXIT_STOPPED, NULL, "stopped by paxctl stop" },
};
