/* SPDX-License-Identifier: Apache-2.0 */
/* paxctl status: this host, its agent and its cluster. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "lib/base/print.h"
#include "tools/paxctl/common/escape.h"
#include "tools/paxctl/common/paxctl.h"
#include "tools/paxctl/common/print_process.h"
#include "tools/paxctl/views/status_era.h"
#include "tools/paxctl/views/status_health.h"
#include "tools/paxctl/views/status_next.h"
#include "tools/paxctl/views/status_spaces.h"
#include "tools/paxctl/views/status_versions.h"

static const char *role_name(uint32_t role)
{
	return role == ROLE_VOTER || role == ROLE_VOTELESS ? "voter" : role == 2 ? "observer" : "unknown";
}

static const char *role_text(uint32_t role)
{
	return role == ROLE_VOTELESS ? "voter, without a vote" : role ? role_name(role) : "not in the file";
}

struct votes {
	unsigned voters, votes;
	uint32_t own_role; /* as configured */
};

static struct votes count_votes(paxshm_session *s, uint32_t self)
{
	struct paxshm_host host = PAXSHM_INIT(host);
	struct votes v = { 0 };
	uint32_t cursor = 0;

	while (paxshm_next_host(s, &cursor, &host) > 0) {
		v.voters += is_voter(&host);
		v.votes += host.role == ROLE_VOTER;
		if (host.id == self)
			v.own_role = host.role;
	}
	return v;
}

static bool is_sealed(int link)
{
	return link > 0 && link & PAXSHM_LINK_SEALED;
}

static bool goes_by_rdma(int link)
{
	return link > 0 && link & PAXSHM_LINK_RDMA;
}

static const char *link_text(paxshm_session *s, const struct paxshm_host *host, uint32_t self)
{
	if (host->id == self)
		return "here";
	if (!host->linked)
		return "DOWN";
	if (goes_by_rdma(paxshm_link(s, host->id)))
		return "rdma"; /* and sealed */
	return is_sealed(paxshm_link(s, host->id)) ? "sealed" : "plain";
}

static json_t *hosts_json(paxshm_session *s)
{
	struct paxshm_host host = PAXSHM_INIT(host);
	json_t *hosts = json_array();
	uint32_t cursor = 0;

	while (paxshm_next_host(s, &cursor, &host) > 0)
		json_array_append_new(hosts, json_pack("{s:o, s:i, s:s, s:b, s:b, s:b, s:b, s:b, s:b, s:o}", "host",
						       json_text(host.name, strlen(host.name)), "host_id", (int)host.id,
						       "role", role_name(host.role), "in_file", host.role != 0, "votes",
						       host.role == ROLE_VOTER, "linked", (int)host.linked, "sealed",
						       is_sealed(paxshm_link(s, host.id)), "older",
						       is_older(paxshm_link(s, host.id)), "rdma",
						       goes_by_rdma(paxshm_link(s, host.id)), "incarnation",
						       json_u64(host.incarnation)));
	return hosts;
}

/* An agent without names has no such fields. */
static void add_room_for_names(paxshm_session *s, json_t *out)
{
	struct paxshm_name_room room = PAXSHM_INIT(room);

	if (paxshm_name_room(s, &room) < 0)
		return;
	json_object_set_new(out, "names", json_integer(room.names));
	json_object_set_new(out, "names_max", json_integer(room.names_max));
	json_object_set_new(out, "addresses", json_integer(room.addresses));
	json_object_set_new(out, "addresses_max", json_integer(room.addresses_max));
}

static int print_json(paxshm_session *s, const struct paxshm_status *st, const struct space_survey *others, bool hash)
{
	char text[24];
	json_t *out =
		json_pack("{s:o, s:s, s:o, s:i, s:s, s:b}", "cluster", json_text(st->cluster, strlen(st->cluster)),
			  "space", st->space, "host", json_text(st->host, strlen(st->host)), "host_id",
			  (int)st->host_id, "role", role_name(st->role), "quorum", (int)st->quorum);

	struct number {
		const char *name;
		uint64_t value;
	};
	const struct number numbers[] = {
		{ "incarnation", st->incarnation },
		{ "ballot", st->ballot },
		{ "applied", st->applied },
		{ "chosen", st->chosen },
		{ "history", st->history },
		{ "fresh_as_of_ns", st->fresh_as_of_ns },
		{ "lease_until_ns", st->lease_until_ns },
		{ "host_lease_ns", st->host_lease_ns },
	};
	const struct number counts[] = {
		{ "agent_pid", st->agent_pid }, { "agent_starts", st->agent_starts },
		{ "locks", st->locks },         { "locks_max", st->locks_max },
		{ "waits", st->waits },         { "waits_max", st->waits_max },
		{ "cells", st->cells },         { "cells_max", st->cells_max },
		{ "sessions", st->sessions },   { "requests", st->requests },
		{ "grants", st->grants },       { "releases", st->releases },
		{ "handovers", st->handovers }, { "refusals", st->refusals },
		{ "deaths", st->deaths },       { "revocations", st->revocations },
		{ "evictions", st->evictions }, { "repairs", st->repairs },
		{ "nonsense", st->nonsense },   { "refused_by", st->refused_by },
	};

	json_object_set_new(out, "leader", st->leader_id ? json_text(st->leader, strlen(st->leader)) : json_null());
	for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++)
		json_object_set_new(out, numbers[i].name, json_u64(numbers[i].value));
	for (size_t i = 0; i < sizeof(counts) / sizeof(counts[0]); i++)
		json_object_set_new(out, counts[i].name, json_integer((json_int_t)counts[i].value));
	add_room_for_names(s, out);
	add_era(s, out);
	add_next(s, out);
	add_other_spaces(others, out);
	if (hash) {
		snprintf(text, sizeof(text), "%016" PRIx64, st->state_hash);
		json_object_set_new(out, "state_hash", json_string(text));
	}
	json_object_set_new(out, "hosts", hosts_json(s));
	return json_print(out);
}

static void print_text(paxshm_session *s, const struct paxshm_status *st, const struct space_survey *others, bool hash)
{
	struct paxshm_host host = PAXSHM_INIT(host);
	struct paxshm_name_room room = PAXSHM_INIT(room);
	struct paxshm_next next = PAXSHM_INIT(next);
	struct votes v = count_votes(s, st->host_id);
	const char *obstacle = paxshm_obstacle(s);
	char lease[LEASE_TEXT];
	uint32_t cursor = 0;

	print_health(s, st, obstacle, count_unsettled(others) > 0);
	print("cluster   %s, space %s, history %016" PRIx64 "\n", st->cluster, st->space, st->history);
	print_era(s);
	print("host      %s (id %u), %s, incarnation %" PRIu64 "\n", st->host, st->host_id, role_text(v.own_role),
	      st->incarnation);
	print("agent     pid %u, started %" PRIu64 "%s\n", st->agent_pid, st->agent_starts,
	      st->agent_starts == 1 ? " time" : " times");
	print("quorum    %s, leader %s", st->quorum ? "yes" : "NO", st->leader_id ? st->leader : "unknown");
	if (v.votes < v.voters && paxshm_next_voters(s, &next) > 0) /* others are in force, and those count */
		print("; of the %u voters in the file %u have a vote", v.voters, v.votes);
	else if (v.votes < v.voters)
		print("; %u of %u voters vote, %u are needed", v.votes, v.voters, v.voters / 2 + 1);
	print("\n");
	print_older(s);
	print_next(s);
	if (st->refused_by)
		print("refused   this host grants no locks, because its list of voters differs from that of host %u: "
		      "see event=voters.refused in the log\n",
		      st->refused_by);
	else if (obstacle)
		print("cause     %s\n", obstacle);
	print_other_spaces(others);
	print("lease     %s\n", lease_text(st, lease));
	print("log       applied %" PRIu64 ", chosen %" PRIu64 ", ballot %" PRIu64 "\n", st->applied, st->chosen,
	      st->ballot);
	if (hash)
		print("state     %016" PRIx64 "\n", st->state_hash);
	print("room      locks %u of %u, waits %u of %u, long keys %u of %u\n", st->locks, st->locks_max, st->waits,
	      st->waits_max, st->cells, st->cells_max);
	if (paxshm_name_room(s, &room) == 0)
		print("          names %u of %u, pieces of addresses %u of %u\n", room.names, room.names_max,
		      room.addresses, room.addresses_max);
	print("sessions  %u; requests %" PRIu64 ", grants %" PRIu64 ", releases %" PRIu64 "\n", st->sessions,
	      st->requests, st->grants, st->releases);
	print("          handovers %" PRIu64 ", refusals %" PRIu64 ", deaths %" PRIu64 "\n", st->handovers,
	      st->refusals, st->deaths);
	print("given up  to other hosts %" PRIu64 ", for room %" PRIu64 "; gates: repaired %" PRIu64
	      ", nonsense %" PRIu64 "\n\n",
	      st->revocations, st->evictions, st->repairs, st->nonsense);

	print("%-24s %4s  %-21s  %-6s  %s\n", "HOST", "ID", "ROLE", "LINK", "INCARNATION");
	while (paxshm_next_host(s, &cursor, &host) > 0)
		print("%-24s %4u  %-21s  %-6s  %" PRIu64 "\n", host.name, host.id, role_text(host.role),
		      link_text(s, &host, st->host_id), host.incarnation);
}

#define OPTION_SETTLED 1000

static error_t parse_option(int key, char *arg, struct argp_state *state)
{
	struct common *common = state->input;

	if (key != OPTION_SETTLED)
		return parse_no_argument(key, arg, state);
	common->settled = true;
	return 0;
}

int command_status(int argc, char **argv, struct common *common)
{
	static const struct argp_option argp_options[] = {
		{ "hash", 'H', NULL, 0, "also print a hash of the replicated tables (reads them all)", 0 },
		{ "settled", OPTION_SETTLED, NULL, 0, "print nothing; exit 0 if all voters vote in all spaces, else 75",
		  0 },
		{ 0 },
	};
	static const struct argp argp = {
		.options = argp_options,
		.parser = parse_option,
		.doc = "Prints whether all is well, then the state of this host, its agent and its cluster. Exits 0; "
		       "75 if there is no quorum, 69 if there is no agent.",
		.children = common_json_children,
	};
	struct paxshm_status status = PAXSHM_INIT(status);
	struct space_survey others;
	int failed = 0;

	command_parse(&argp, argc, argv, common);
	paxshm_session *s = open_session(common, PAXSHM_LOOK);
	if (!survey_other_spaces(&others, common, paxshm_space(s))) {
		paxshm_close(s);
		return EXIT_NO_AGENT;
	}
	int rc = paxshm_status(s, common->more ? PAXSHM_STATUS_HASH : 0, &status);
	if (rc < 0) {
		space_survey_release(&others);
		paxshm_close(s);
		return fail("status", rc);
	}
	bool settled = !common->settled || (is_settled(s, &status) && !count_unsettled(&others));

	if (common->json)
		failed = print_json(s, &status, &others, common->more);
	else if (!common->settled)
		print_text(s, &status, &others, common->more);
	space_survey_release(&others);
	paxshm_close(s);
	if (failed)
		return failed;
	return status.quorum && settled ? 0 : EXIT_NO_QUORUM;
}
