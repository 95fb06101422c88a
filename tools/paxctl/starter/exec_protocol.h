/* SPDX-License-Identifier: Apache-2.0 */
/*
 * exec_protocol: the calls between paxctl exec (exec.c) and its proxy on the other host (exec_proxy.c).
 *
 *   paxctl exec --request--> starter --> paxctl run KEY --> proxy --> command
 *        `------------------------ calls --------------------^
 *
 * KEY is unique to the caller. The proxy has the name KEY, so a guard ends the command before the cluster declares its
 * host down. The caller has the name KEY/caller and the proxy waits for it, so the proxy learns when the caller or its
 * host is gone. A lock would serve as well, but would stay in the table as an idle lock.
 *
 * All calls go from the caller to the proxy, and at most one call of each operation is in progress. So at most one
 * message is buffered, and a slow reader slows the writer. The calls of each operation are numbered from 1. A call
 * whose outcome is unknown is repeated with the same number, and the proxy acts on each number once.
 *
 * A caller that runs under a lock or a name sends the remaining time of its host's lease with EXEC_RENEW: once before
 * EXEC_START, and again after each answer. The hosts share no clock, so the proxy counts that time from its previous
 * answer. The caller measured it after receiving that answer, so the proxy's deadline can only be too early.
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
	/* The data begins with one byte, which is 1 if standard error is to share the pipe of standard output.
	 * Variables for the command follow, each as "NAME=VALUE" and a NUL. */
	EXEC_START,
	EXEC_READ,   /* answered when there is output, or when the process tree has ended and all output was read */
	EXEC_WRITE,  /* data: input, or nothing for end of file. Answered when the pipe has taken all of it */
	EXEC_SIGNAL, /* data: one byte, the signal; 0 only asks whether the command has been killed */
	/* The data is two 8-byte numbers in ms: the time until the command must have ended (all ones: never), and the
	 * length of a lease. The proxy answers when the next renewal is due. */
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
	EXEC_STARTER_ENDED, /* the proxy terminated the command because the starter has ended */
	EXEC_TERMINATED,    /* ... because its guard sent SIGTERM (paxctl stop, or the lease is ending) */
	EXEC_NOT_RENEWED,   /* ... because the deadline of EXEC_RENEW was near */
};

/* The variables that paxctl lock and paxctl run set for their command; they are forwarded to the remote command. The
 * last one may be long, so it is the first to be dropped if the message is full. */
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
