/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxctl/spaces/spaces_change.h"

#include <stdio.h>
#include <string.h>

#include "lib/base/print.h"
#include "lib/job/cluster_kind.h"
#include "tools/paxctl/common/account_names.h"
#include "tools/paxctl/common/escape.h"
#include "tools/paxctl/common/which_space.h"
#include "tools/paxctl/spaces/space_orders.h"
#include "tools/paxctl/spaces/space_users.h"

struct change {
	const struct common *common;
	struct space_order order;
	/* The agent's answer to ORDER_RECORD. Later orders use its name for the space, not the user's spelling. */
	struct space_order_entry entry;
	uint32_t locks_before;
	struct space_users users;
};

static int give(struct change *c, enum space_order_kind kind)
{
	static struct space_order_reply reply; /* large */
	unsigned n;

	c->order.kind = kind;
	int status = space_order_give(c->common, c->order, &reply, &n);

	if (status) {
		print_error("paxctl: %s\n", reply.reason);
	} else if (kind == ORDER_RECORD) {
		c->entry = reply.entries[0];
		c->locks_before = reply.locks;
		c->order.generation = reply.generation;
		memcpy(c->order.space, c->entry.name, sizeof(c->order.space));
	}
	return status;
}

/* ---- output ---- */

static void print_stakes(const struct change *c)
{
	const char *user = user_name(c->entry.uid);

	print("The space %s%s%s has a capacity of %u locks%s.\n", c->entry.name, *user ? " of " : "", user,
	      c->locks_before, c->entry.is_closed ? ", and is closed" : "");
	space_users_print(&c->users);
	fflush(stdout);
}

static void suggest_space_of_user(const char *word)
{
	char space[PAXSHM_NAME_BYTES], by_number[PAXSHM_NAME_BYTES];
	bool is_uid = *word && !word[strspn(word, "0123456789")];

	if ((size_t)snprintf(space, sizeof(space), "user-%s", word) < sizeof(space) &&
	    (is_uid || space_by_number(space, by_number) != space))
		print_error("paxctl: for the space of the user %s, write %s\n", word, space);
	space_warn_if_name(is_uid ? space : word);
}

static void print_removal(const struct space_order_entry *entry)
{
	print("Removed %s; it no longer counts against the limit of spaces.\n", entry->name);
	if (!entry->is_closed)
		print("It is not closed: the next lock of %s creates it again, empty, with %u locks and higher "
		      "tokens.\nTo prevent that, write space \"%s\" { closed = yes } in paxshmd.conf(5), and reload "
		      "all "
		      "hosts.\n",
		      entry->uid == PAXSHM_NO_ID ? "its group" : "its user", entry->locks, entry->name);
}

static void print_resize(const struct space_order_entry *entry, uint32_t locks)
{
	print("Resized %s to %u locks. It grants locks again, with higher tokens, when its old leases have expired.\n",
	      entry->name, locks);
	if (entry->locks != locks)
		print("It keeps this size. The configuration's %u locks apply only if it is removed and created "
		      "again,\nor if all voters lose their disks. To keep it then too, write locks = %u in the entry "
		      "space \"%s\".\n",
		      entry->locks, locks, entry->name);
}

static int print_json(const struct change *c, bool changed)
{
	json_t *out = json_pack("{s:o, s:b, s:b, s:I, s:I}", "space", json_text(c->entry.name, strlen(c->entry.name)),
				"changed", changed, "closed", c->entry.is_closed != 0, "locks_before",
				(json_int_t)c->locks_before, "locks_configured", (json_int_t)c->entry.locks);

	json_object_set_new(out, "locks_max", json_integer(changed ? c->order.locks : c->locks_before));
	space_users_add_json(out, &c->users);
	return json_print(out);
}

/* ---- the command ---- */

static int change(struct change *c, bool force)
{
	int status;

	if (!c->entry.is_closed) /* a closed space has no sessions, locks or values left */
		space_users_find(&c->users, c->common, c->entry.name);
	/* The space's former voters would not learn of the removal or resize, and could keep running it. */
	if (c->users.changes_voters) {
		print_error("paxctl: nothing was changed, because the voters of %s are changing; try again when "
			    "paxctl status --settled succeeds on a voter\n",
			    c->entry.name);
		return EXIT_NO_QUORUM;
	}
	if (!c->common->json)
		print_stakes(c);
	if (!force && !space_users_are_none(&c->users)) {
		print_error("paxctl: nothing was changed, because %s %s in use; to proceed anyway, add --force\n",
			    c->entry.name, *c->users.unknown ? "may be" : "is");
		return EXIT_CONFLICT;
	}
	status = give(c, ORDER_CHANGE);
	if (status == EXIT_NO_QUORUM)
		print_error("paxctl: if a voter has recorded the change, it may still take effect: check with paxctl "
			    "spaces on a voter\n");
	if (status || c->common->json)
		return status;
	if (c->order.locks)
		print_resize(&c->entry, c->order.locks);
	else
		print_removal(&c->entry);
	return 0;
}

int spaces_change(const struct common *common, const char *space, uint32_t locks, bool force)
{
	struct paxshm_options options = session_options(common, 0);
	struct change c = { .common = common, .order.locks = locks };
	struct paxshm_space_info first = PAXSHM_INIT(first);
	int status = paxshm_spaces(&options, &first, 1);

	if (status < 0) {
		print_error("paxctl: %s\n", open_error_text(status));
		return EXIT_NO_AGENT;
	}
	if (cluster_kind(first.cluster) != CLUSTER_OF_SITE) {
		print_error(
			"paxctl: %s is a job or a pool, which has no spaces; to change a site's, run this on one of "
			"its hosts, without PAXSHM_POOL and PAXSHM_SOCKET\n",
			first.cluster);
		return EXIT_NO_AGENT;
	}
	snprintf(c.order.space, sizeof(c.order.space), "%s", space);
	status = give(&c, ORDER_RECORD);
	if (status == EXIT_NO_VALUE)
		suggest_space_of_user(space);
	if (status)
		return status;
	if (locks != c.locks_before)
		status = change(&c, force);
	else if (!common->json)
		print("The space %s already has a capacity of %u locks; nothing was changed.\n", c.entry.name, locks);
	if (common->json && print_json(&c, !status && locks != c.locks_before))
		status = EXIT_OS;
	space_users_release(&c.users);
	return status;
}
