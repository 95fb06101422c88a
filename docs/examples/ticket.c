/* SPDX-License-Identifier: Apache-2.0 */
/*
 * ticket: prints a unique ticket from a cluster-wide service, which the first call starts as "ticket serve".
 *
 * A new server counts from 1 again. A ticket therefore begins with the token of the server's name, which increases with
 * each start, and in a pool also from job to job.
 */
#include <err.h>
#include <errno.h>
#include <paxshm.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void check(int rc, const char *what)
{
	if (rc < 0)
		errx(1, "%s: %s", what, paxshm_strerror(rc));
}

/* Answers calls until none has come for a minute. A started program already has its name, and must not register it. */
static void serve(paxshm_session *s)
{
	struct paxshm_message request = PAXSHM_INIT(request);
	const char *token = getenv("PAXSHM_NAME_TOKEN");
	long issued = 0;
	int rc;

	if (!token)
		errx(2, "run ticket without arguments: it starts the server itself");
	check(paxshm_ready(s), "ready");
	while ((rc = paxshm_recv(s, &request, paxshm_deadline_ms(60000))) != -ETIMEDOUT) {
		char ticket[48];

		check(rc, "receive");
		if (!request.call) /* the sender expects no reply */
			continue;
		snprintf(ticket, sizeof(ticket), "%s-%ld", token, ++issued);
		check(paxshm_reply(s, &request, ticket, strlen(ticket)), "reply");
	}
}

static void ask(paxshm_session *s, char *program)
{
	char *command[] = { program, "serve", NULL };
	struct paxshm_child server = PAXSHM_INIT(server);
	struct paxshm_message reply = PAXSHM_INIT(reply);
	struct paxshm_name name;

	server.argv = command;
	server.placement = PAXSHM_BY_STARTER; /* the server outlives this rank, but not the job */
	check(paxshm_name_init(&name, "ticket", strlen("ticket"), &server), "name");
	/* If the server dies, the call is repeated with a new one. At worst, that wastes a ticket. */
	check(paxshm_name_call_idempotent(s, &name, "next", strlen("next"), paxshm_deadline_ms(120000), &reply),
	      "call");
	printf("%.*s\n", (int)reply.len, (const char *)reply.bytes);
}

int main(int argc, char **argv)
{
	paxshm_session *s;

	if (paxshm_open(&s, NULL) < 0)
		errx(1, "%s", paxshm_open_reason());
	if (argc > 1)
		serve(s);
	else
		ask(s, argv[0]);
	paxshm_close(s);
}
