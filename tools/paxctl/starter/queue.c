/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxctl/starter/queue.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "lib/base/base.h"
#include "tools/paxctl/starter/client.h"

static int add_host(struct queue *queue, paxshm_session *s, uint32_t uid, const char *name)
{
	struct queued_host *host = &queue->hosts[queue->n++];
	struct paxshm_name_info starter;
	int rc = starter_find(s, uid, name, &starter);

	memcpy(host->name, name, sizeof(host->name));
	host->starter_token = rc == 0 ? starter.who.token : 0;
	return rc == -EHOSTUNREACH || rc == -EPERM ? 0 : rc;
}

int queue_read(paxshm_session *s, const char *key, struct queue *ret)
{
	struct paxshm_status here = PAXSHM_INIT(here);
	struct queue queue = { 0 };
	int rc = paxshm_status(s, 0, &here), room = rc ? rc : paxshm_name_waiters(s, key, strlen(key), NULL, 0);

	if (room < 0)
		return room;
	struct paxshm_waiter *waiters = calloc((size_t)room + 1, sizeof(*waiters));

	if (!waiters)
		return -ENOMEM;
	waiters->size = sizeof(*waiters);
	int n = paxshm_name_waiters(s, key, strlen(key), waiters, (size_t)room);

	rc = MIN(n, 0);
	for (int i = 0; i < MIN(n, room) && rc == 0; i++) {
		const struct paxshm_who *who = &waiters[i].who;

		if (who->host_id == here.host_id) {
			queue.has_session |= who->pid && who->session == here.session;
			queue.has_host |= !who->pid;
		} else if (queue.n < QUEUE_HOSTS) {
			rc = add_host(&queue, s, here.uid, who->host);
		}
	}
	free(waiters);
	if (rc == 0)
		*ret = queue;
	return rc;
}

bool queue_has(const struct queue *queue, const char *host)
{
	for (unsigned i = 0; i < queue->n; i++)
		if (strcmp(queue->hosts[i].name, host) == 0)
			return true;
	return false;
}

bool queue_has_survivor(const struct queue *queue, paxshm_session *s)
{
	struct paxshm_name_info starter;

	for (const struct queued_host *host = queue->hosts; host < queue->hosts + queue->n; host++)
		if (starter_find(s, starter_own_uid(s), host->name, &starter) == 0 &&
		    starter.who.token == host->starter_token)
			return true;
	return false;
}
