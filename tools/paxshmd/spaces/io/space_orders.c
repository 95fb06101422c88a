/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/spaces/io/space_orders.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>

#include "lib/base/base.h"
#include "shm/atom.h"
#include "tools/common/space_order.h"
#include "tools/paxshmd/common/log.h"
#include "tools/paxshmd/io/reactor_internal.h"
#include "tools/paxshmd/spaces/config/space.h"
#include "tools/paxshmd/spaces/io/space_route.h"
#include "tools/paxshmd/spaces/io/user_names.h"

#define PATIENCE_NS (3 * NS_PER_S) /* how long to wait out a temporary obstacle, such as an election */
#define VERDICT_NS NS_PER_S        /* an older verdict is ignored, because its leader has fallen silent */
#define WRITING_NS (30 * NS_PER_S) /* how long to wait for the voters to write their ledgers */

static_assert(SPACE_ORDER_NAME == NAME_BYTES, "the same names");

struct answering {
	struct reactor *r;
	struct space_order order;
	struct space_caller caller;
	struct space_order_reply *reply;
	unsigned n_entries;
	char why[CONFIG_WHY];
};

/* ---- the configuration ---- */

static void add_entry(struct answering *a, uint64_t space, const struct config_space *entry)
{
	struct space_order_entry *out = &a->reply->entries[a->n_entries++];

	*out = (struct space_order_entry){
		.uid = space_uid(space), .gid = entry->gid, .is_closed = entry->is_closed, .locks = entry->locks
	};
	if (out->uid == SPACE_NO_ID)
		memcpy(out->name, entry->name, sizeof(out->name));
	else
		space_name(a->r->config, space, out->name);
}

static int list_entries(struct answering *a)
{
	const struct config *c = a->r->config;
	uint32_t i;

	for (i = a->order.from; i < c->n_entries && a->n_entries < SPACE_ORDER_ENTRIES; i++) {
		const struct config_space *entry = &c->entries[i];

		if (entry->space == SPACE_UNRESOLVED || entry == space_entry(c, entry->space))
			add_entry(a, entry->space, entry);
	}
	a->reply->next = i < c->n_entries ? i : 0;
	return ORDER_DONE;
}

/* Resolves the order's space name to an id, and adds its entry to the reply. A group's space needs no entry in the
 * configuration, because its record outlasts the entry and must remain removable. */
static int find_space(struct answering *a, uint64_t *ret)
{
	char *name = a->order.space;
	int rc = user_names_replace(name, a->caller.uid, a->r->driver.now_ns, a->why);
	uint64_t space = strcmp(name, SPACE_USER) ? space_id(name) : space_of_user(a->caller.uid);
	struct config_space entry = space_settings(a->r->config, space);

	if (rc)
		return rc == -EAGAIN ? ORDER_REPEAT : rc == -EINVAL ? ORDER_NO_SPACE : ORDER_REFUSED;
	if (!strcmp(name, SPACE_DEFAULT))
		return because(a->why, ORDER_REFUSED,
			       "\"" SPACE_DEFAULT "\" is the site's own cluster: see CHANGING CLUSTER-WIDE SETTINGS in "
			       "paxshmd(8)");
	if (!space || (space_is_of_group(space) && entry.name[0] && strcmp(entry.name, name) != 0))
		return because(a->why, ORDER_NO_SPACE, "there is no space \"%s\": paxctl spaces on a voter lists all",
			       name);
	memcpy(entry.name, name, sizeof(entry.name));
	entry.is_closed = !space_is_open(a->r->config, space);
	add_entry(a, space, &entry);
	*ret = space;
	return ORDER_DONE;
}

static int check_size(struct answering *a, uint64_t space)
{
	struct config_space entry = space_settings(a->r->config, space);

	entry.locks = a->order.locks;
	return config_check_size(space_entry_size(&entry), a->why) ? ORDER_REFUSED : ORDER_DONE;
}

/* ---- the voters ---- */

static int explain_absence(struct answering *a)
{
	const struct space_order_entry *entry = a->reply->entries;

	if (entry->is_closed)
		return because(a->why, ORDER_NO_SPACE, "there is no space \"%s\": paxctl spaces on a voter lists all",
			       entry->name);
	return because(a->why, ORDER_NO_SPACE,
		       "the space \"%s\" does not exist now: its first use creates it with %u locks, which an entry in "
		       "paxshmd.conf(5) can change",
		       entry->name, entry->locks);
}

/* Handles an answer that may still change: returns ORDER_REPEAT for a while, and then an error. */
static int explain_delay(struct answering *a, const struct space_verdict *v)
{
	const char *host = tables_host(a->r->tables, v->host)->name;
	uint64_t waited_ns = a->r->driver.now_ns - a->reply->since_ns;

	if (waited_ns < (v->answer == SPACE_PENDING ? WRITING_NS : PATIENCE_NS))
		return ORDER_REPEAT;
	if (v->answer == SPACE_PENDING)
		return because(a->why, ORDER_NO_MAJORITY,
			       "no majority of the voters has answered and written its records in time: see paxctl "
			       "status, and their logs");
	if (v->answer == SPACE_VOTER_WITHOUT)
		return because(a->why, ORDER_UNSUPPORTED,
			       "the voter %s keeps no ledger of spaces: give all voters the same configuration, and "
			       "restart its paxshmd",
			       host);
	if (v->answer == SPACE_VOTER_AWAY)
		return because(a->why, ORDER_NO_MAJORITY,
			       "too few voters are connected that know all spaces: bring back %s (see paxctl status)",
			       host);
	if (v->answer == SPACE_VOTERS_DIFFER)
		return because(a->why, ORDER_NO_MAJORITY,
			       "the site is changing its voters (host %s): wait for paxctl status --settled", host);
	return because(a->why, ORDER_NO_MAJORITY,
		       "no quorum: this host cannot reach a majority of the site's voters (see paxctl status)");
}

static int explain(struct answering *a, const struct space_verdict *v)
{
	const char *name = a->reply->entries->name, *host = tables_host(a->r->tables, v->host)->name;

	switch (v->answer) {
	case SPACE_EXISTS:
	case SPACE_DONE: return ORDER_DONE;
	case SPACE_NONE: return explain_absence(a);
	case SPACE_OUTDATED:
		return because(a->why, ORDER_REFUSED, "somebody else has just changed the space \"%s\": try again",
			       name);
	case SPACE_UNDECLARED:
		return because(a->why, ORDER_REFUSED,
			       "host %s does not offer the space \"%s\": open it in the configuration of all hosts",
			       host, name);
	case SPACE_TOO_LARGE:
		return because(a->why, ORDER_REFUSED,
			       "%u locks do not fit into the memory that paxshmd may use on host %s: choose fewer",
			       a->order.locks, host);
	default: return explain_delay(a, v);
	}
}

static int ask_voters(struct answering *a, uint64_t space)
{
	struct space_question question = { .kind = SPACE_ASK_RECORD, .space = space };
	uint64_t now_ns = a->r->driver.now_ns;
	struct space_verdict verdict;

	if (a->order.kind == ORDER_CHANGE) {
		question.kind = SPACE_ASK_CHANGE;
		question.generation = a->order.generation;
		question.locks = a->order.locks;
	}
	space_start_ask(a->r, &question);
	verdict = space_start_verdict(a->r, &question, MAX(a->reply->since_ns + VERDICT_NS, now_ns) - VERDICT_NS);
	a->reply->generation = verdict.record.generation;
	a->reply->locks = verdict.record.locks;
	if (verdict.answer == SPACE_DONE)
		log_line(LOG_NOTICE, "event=space.ordered space=%s locks=%u uid=%u text=\"the administrator has %s\"",
			 a->reply->entries->name, a->order.locks, a->caller.uid,
			 a->order.locks ? "resized this space" : "removed this space");
	return explain(a, &verdict);
}

/* ---- orders ---- */

static int answer(struct answering *a, int socket)
{
	uint64_t space = 0;
	int result;

	if (space_route_read_caller(a->r->config, socket, &a->caller) || !a->caller.is_administrator)
		return because(
			a->why, ORDER_NOT_ALLOWED,
			"only root and the account of paxshmd may remove or resize a space: ask the administrator");
	if (a->order.kind == ORDER_ENTRIES)
		return list_entries(a);
	if (a->order.kind != ORDER_RECORD && a->order.kind != ORDER_CHANGE)
		return because(a->why, ORDER_UNSUPPORTED, "this host's paxshmd does not know this command");
	if (!a->r->config->spaces)
		return because(a->why, ORDER_NO_SPACE, "this agent has no spaces: see SPACES in paxshmd.conf(5)");
	result = find_space(a, &space);
	if (result == ORDER_DONE && a->order.locks)
		result = check_size(a, space);
	return result == ORDER_DONE ? ask_voters(a, space) : result;
}

bool space_orders_take(struct reactor *r, int socket, const void *bytes, size_t len)
{
	static struct space_order_reply reply; /* large */
	struct answering a = { .r = r, .reply = &reply };
	const size_t head = offsetof(struct space_order_reply, entries);

	if (len != sizeof(a.order) || r->config->space)
		return false;
	memcpy(&a.order, bytes, len);
	if (a.order.magic != SPACE_ORDER_MAGIC || !memchr(a.order.space, 0, sizeof(a.order.space)))
		return false;
	memset(&reply, 0, head);
	reply.magic = SPACE_ORDER_MAGIC;
	reply.since_ns = a.order.since_ns ? MIN(a.order.since_ns, r->driver.now_ns) : r->driver.now_ns;
	reply.result = (uint32_t)answer(&a, socket);
	memcpy(reply.reason, a.why, sizeof(reply.reason) - 1);
	send(socket, &reply, head + a.n_entries * sizeof(reply.entries[0]), MSG_DONTWAIT | MSG_NOSIGNAL);
	return true;
}
