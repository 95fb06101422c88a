/* SPDX-License-Identifier: Apache-2.0 */
/*
 * end_reason: why a supervisor ends its command, and what follows from that.
 *
 * A new reason needs a name here, a row in end_reason.c, and a call of guard_end(), usually from must_end() in
 * locked_command.c. Do not fake an earlier deadline instead: a deadline means the lease, and so pauses the command.
 *
 * Used by: supervision.c and its callers.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_SUPERVISE_END_REASON_H
#define PAXSHM_TOOLS_PAXCTL_SUPERVISE_END_REASON_H

/* If several reasons apply, the guard reports the one that comes last here. */
enum end_reason {
	END_NONE,
	END_FINISHED,      /* only for the proxy: the command has exited or its caller is gone, so the rest must end */
	END_KILLED,        /* paxctl was killed under -F or exec, or asked to terminate during a pause */
	END_CUT_OFF,       /* the lease is about to end */
	END_LOST,          /* the lock is lost, or is not known to have been held to the command's end */
	END_JOB_ENDED,     /* the name, or the proxy's starter, has ended with its job */
	END_LOST_IN_PAUSE, /* the lease has ended while the command was paused or suspended */
	END_GIVEN_UP,      /* no command runs, and the wait for a pool's renewal is hopeless */
	END_STALLED,       /* a pool renews no lease, and the command cannot be paused, or no longer */
	END_INTERRUPTED,   /* the user's signal has ended the wait for a pool's renewal */
	END_STOPPED,       /* paxctl stop, or the orderly end of the name's job */
};

/* What a reason allows. If several reasons apply, the command gets only what all of them allow. */
#define END_HAS_GRACE 1u       /* SIGTERM comes first, and SIGKILL no later than the lease's deadline */
#define END_MAY_PAUSE 2u       /* the lease may still be renewed, so a deadline that comes near can pause the command */
#define END_AWAITS_LAUNCHER 4u /* the grace time is repeated while a launcher runs */

struct end_rule {
	unsigned allows;
	int status;                    /* of paxctl; 0: that of the command */
	const char *of_lock, *of_name; /* the messages; NULL: none */
};

extern const struct end_rule end_rules[];

#endif
