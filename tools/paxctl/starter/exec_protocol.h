/* SPDX-License-Identifier: Apache-2.0 */
/*
 * exec_protocol: the calls between paxctl exec (exec.c) and its proxy on the other host (exec_proxy.c).
 *
 *   paxctl exec --request--> starter --> paxctl run KEY --> proxy --> command
 *        `------------------------ calls --------------------^
 *
 * KEY is unique to the caller. The proxy has the name KEY, so a guard ends the command before the cluster gives its
 * host up. The caller has the name KEY/caller and the proxy waits for it, so the proxy learns when the caller or its
 * host is gone. A lock would serve as well, but would stay in the table as an idle lock.
 *
 * Only the caller calls, and it has at most one call of each operation under way. So nothing is buffered but one
 * message, and a slow reader slows the writer. The calls of each operation are numbered from 1. A call whose outcome is
 * not known is repeated with its number, and the proxy acts on each number once.
 *
 * A caller that runs under a lock or a name sends the proxy its host's lease with EXEC_RENEW, before EXEC_START and from
 * then on whenever the proxy has answered. The hosts share no clock. But the caller measures what is left after it has
 * the previous answer, so the proxy errs on the safe side if it counts from when it gave that answer.
 *
 *   call  = version 1 | operation 1 | number 8 | data
 *   reply = version 1 | answer 1 | data
 */
#ifndef PAXSHM_TOOLS_PAXCTL_STARTER_EXEC_PROTOCOL_H
#define PAXSHM_TOOLS_PAXCTL_STARTER_EXEC_PROTOCOL_H

#include <stdio.h>
#include <string.h>

#include "lib/convention/enclosing.h"
#include "lib/paxshm.h"

#define EXEC_VERSION 1u
#define EXEC_CALL_HEAD 10u
#define EXEC_ADDRESS_BYTES (sizeof("pid:/4294967295") + PAXSHM_NAME_BYTES)
#define EXEC_DATA_MAX (PAXSHM_MESSAGE_MAX - EXEC_CALL_HEAD)

enum exec_operation {
	/* data: one byte; 1: standard error is to share the pipe of standard output. Then variables for the command, each
	 * "NAME=VALUE" and a NUL */
	EXEC_START,
	EXEC_READ,   /* answered when there is output, or when the process tree has ended and all output was read */
	EXEC_WRITE,  /* data: input; none: its end. Answered when the command's pipe has taken all of it */
	EXEC_SIGNAL, /* data: one byte, the signal; 0 only asks whether the command has been killed */
	/* data: ms until the command must have ended 8 (all ones: never) | length of a lease in ms 8. Answered when the
	 * next one is due */
	EXEC_RENEW,
	EXEC_OPERATIONS
};

enum exec_answer {
	EXEC_DONE,
	EXEC_STDOUT,        /* data: output */
	EXEC_STDERR,        /* data: output */
	EXEC_INPUT_CLOSED,  /* the command reads no more */
	EXEC_EXITED,        /* data: one byte, the exit status */
	EXEC_KILLED,        /* data: one byte, the signal */
	EXEC_STARTER_ENDED, /* the proxy has ended the command for that reason */
	EXEC_TERMINATED,    /* the same after SIGTERM, which the guard sends for paxctl stop and before a lease ends */
	EXEC_NOT_RENEWED,   /* the same before the deadline of EXEC_RENEW */
};

/* What paxctl lock and paxctl run tell their command. The one that may be long is last. */
#define EXEC_VARIABLES \
	"PAXSHM_KEY", "PAXSHM_TOKEN", "PAXSHM_TOKENS", "PAXSHM_PERMIT", "PAXSHM_OWNER_DIED", "PAXSHM_NAME", \
		"PAXSHM_NAME_TOKEN", ENCLOSING_VARIABLE

/* As paxshm_name_ref(), for the caller's name. */
static inline int exec_caller_name_ref(paxshm_session *s, const char *key, paxshm_lock_handle **ret)
{
	char name[PAXSHM_KEY_MAX + sizeof("/caller")];

	snprintf(name, sizeof(name), "%s/caller", key);
	return paxshm_name_ref(s, name, strlen(name), ret);
}

#endif
