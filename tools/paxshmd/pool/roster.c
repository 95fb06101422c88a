/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/pool/roster.h"

#include <errno.h>
#include <inttypes.h>

#include "lib/base/base.h"
#include "tools/paxshmd/config/config.h"

#define MAGIC "paxshm-roster"

int roster_find(const struct roster *r, uint64_t state)
{
	for (unsigned i = 0; i < r->n_servers; i++)
		if (r->servers[i].state == state)
			return (int)i;
	return -1;
}

unsigned roster_count_voters(const struct roster *r)
{
	unsigned n = 0;

	for (unsigned i = 0; i < r->n_servers; i++)
		n += r->servers[i].is_voter;
	return n;
}

const char *roster_server_name(const char *host, char ret[NAME_BYTES])
{
	snprintf(ret, NAME_BYTES, "%s" ROSTER_SERVER_SUFFIX, host);
	return ret;
}

/* ---- writing ---- */

static void print_server(FILE *out, const struct server *s)
{
	char text[ADDRESS_TEXT];

	fprintf(out, "server %u %016" PRIx64 " %s %s %s %" PRIx64 " %" PRIx64 " %" PRIx64 " %u", s->id, s->state,
		s->is_voter ? "voter" : "standby", s->has_ended ? "ended" : "started", s->host, s->place.machine,
		s->place.boot, s->place.network, s->pid);
	for (unsigned i = 0; i < addresses_count(s->addresses); i++)
		fprintf(out, " %s", address_text(&s->addresses[i], text));
	fputc('\n', out);
}

size_t roster_format(const struct roster *r, char ret[ROSTER_TEXT_MAX])
{
	FILE *out = fmemopen(ret, ROSTER_TEXT_MAX, "w");

	if (!out)
		return 0;
	fprintf(out, MAGIC " %u\ncluster %s\nkey ", ROSTER_VERSION, r->cluster);
	for (unsigned i = 0; i < TLS_KEY_BYTES; i++)
		fprintf(out, "%02x", r->key[i]);
	fprintf(out, "\nlocks %u\nlease %u\nfounded %s\n", r->locks, r->lease_s, r->is_founded ? "yes" : "no");
	fprintf(out, "wait %u\n", r->wait_s);
	for (unsigned i = 0; i < r->n_servers; i++)
		print_server(out, &r->servers[i]);
	fputs("end\n", out);
	return fclose(out) ? 0 : strlen(ret);
}

/* ---- reading ---- */

/* Like struct reader: `ok` turns false at the first fault, and stays so. */
struct scanner {
	char *text, *line; /* what is left of each */
	bool ok;
};

static const char *word(struct scanner *s)
{
	const char *next = strsep(&s->line, " ");

	s->ok &= next && next[0];
	return next ? next : "";
}

static bool next_line_is(const struct scanner *s, const char *keyword)
{
	return s->ok && s->text && !strncmp(s->text, keyword, strlen(keyword));
}

static void begin_line(struct scanner *s, const char *keyword)
{
	s->ok &= !s->line;
	s->line = strsep(&s->text, "\n");
	s->ok &= !strcmp(word(s), keyword) && s->text;
}

static uint64_t number(struct scanner *s, int base, uint64_t least, uint64_t most)
{
	const char *digits = word(s);
	uint64_t value;

	errno = 0;
	value = strtoull(digits, NULL, base);
	s->ok &= !digits[strspn(digits, base == 16 ? "0123456789abcdef" : "0123456789")] && !errno && value >= least &&
		 value <= most;
	return value;
}

static bool either(struct scanner *s, const char *yes, const char *no)
{
	const char *is = word(s);

	s->ok &= !strcmp(is, yes) || !strcmp(is, no);
	return !strcmp(is, yes);
}

static void copy_word(struct scanner *s, char *ret, size_t cap)
{
	s->ok &= (size_t)snprintf(ret, cap, "%s", word(s)) < cap;
}

static void scan_key(struct scanner *s, uint8_t ret[TLS_KEY_BYTES])
{
	const char *digits = word(s);
	const size_t len = 2 * (size_t)TLS_KEY_BYTES;

	s->ok &= strlen(digits) == len && strspn(digits, "0123456789abcdef") == len;
	for (size_t i = 0; i < TLS_KEY_BYTES && s->ok; i++)
		ret[i] = (uint8_t)strtoul((char[]){ digits[2 * i], digits[2 * i + 1], '\0' }, NULL, 16);
}

static void scan_server(struct scanner *s, struct server *ret)
{
	union address resolved[ADDRESSES_MAX] = { 0 };

	begin_line(s, "server");
	ret->id = (uint16_t)number(s, 10, 1, HOSTS_MAX - 1);
	ret->state = number(s, 16, 1, UINT64_MAX);
	ret->is_voter = either(s, "voter", "standby");
	ret->has_ended = either(s, "ended", "started");
	copy_word(s, ret->host, sizeof(ret->host));
	ret->place.machine = number(s, 16, 0, UINT64_MAX);
	ret->place.boot = number(s, 16, 0, UINT64_MAX);
	ret->place.network = number(s, 16, 0, UINT64_MAX);
	ret->pid = (uint32_t)number(s, 10, 1, INT32_MAX);
	for (unsigned i = 0; i < ADDRESSES_MAX && s->ok && (s->line || !i); i++) {
		s->ok &= !config_resolve(word(s), true, resolved);
		ret->addresses[i] = resolved[0];
	}
}

static bool is_consistent(const struct roster *r)
{
	unsigned voters = roster_count_voters(r);

	for (unsigned i = 0; i < r->n_servers; i++)
		for (unsigned k = 0; k < i; k++)
			if (r->servers[i].id == r->servers[k].id || r->servers[i].state == r->servers[k].state)
				return false;
	return voters && voters <= PAXOS_VOTERS_MAX;
}

int roster_parse(char *text, struct roster *ret)
{
	struct scanner s = { .ok = true };

	s.text = text;
	memset(ret, 0, sizeof(*ret));
	begin_line(&s, MAGIC);
	if (number(&s, 10, 1, UINT32_MAX) > ROSTER_VERSION && s.ok)
		return -EPROTONOSUPPORT;
	begin_line(&s, "cluster");
	copy_word(&s, ret->cluster, sizeof(ret->cluster));
	begin_line(&s, "key");
	scan_key(&s, ret->key);
	begin_line(&s, "locks");
	ret->locks = (uint32_t)number(&s, 10, 1, TABLE_ROWS_MAX);
	begin_line(&s, "lease");
	ret->lease_s = (uint32_t)number(&s, 10, 1, ROSTER_LEASE_MAX_S);
	begin_line(&s, "founded");
	ret->is_founded = either(&s, "yes", "no");
	begin_line(&s, "wait");
	ret->wait_s = (uint32_t)number(&s, 10, 0, ROSTER_LEASE_MAX_S + ROSTER_NOTICE_S);
	while (ret->n_servers < ROSTER_SERVERS && next_line_is(&s, "server"))
		scan_server(&s, &ret->servers[ret->n_servers++]);
	begin_line(&s, "end");
	return s.ok && !s.line && !s.text[0] && is_consistent(ret) ? 0 : -EBADMSG;
}

/* ---- which servers vote ---- */

/* The first server that fits; -1: none. */
static int find_first(const struct roster *r, const enum presence *presence, bool is_voter, enum presence wanted)
{
	for (unsigned i = 0; i < r->n_servers; i++)
		if (r->servers[i].is_voter == is_voter && presence[i] == wanted)
			return (int)i;
	return -1;
}

static bool replace_lost_voter(struct roster *r, const enum presence *presence)
{
	int lost = find_first(r, presence, true, SERVER_LOST), spare = find_first(r, presence, false, SERVER_PRESENT);

	if (lost < 0 || spare < 0)
		return false;
	r->servers[lost].is_voter = false;
	r->servers[spare].is_voter = true;
	return true;
}

/* An even number of voters survives no more losses than the odd number below it. */
static bool add_voters(struct roster *r, const enum presence *presence)
{
	unsigned present = 0, before = roster_count_voters(r), wanted;

	for (unsigned i = 0; i < r->n_servers; i++)
		present += presence[i] == SERVER_PRESENT;
	wanted = present >= 5 ? 5 : present >= 3 ? 3 : 1;
	for (unsigned n = before; n < wanted; n++)
		r->servers[find_first(r, presence, false, SERVER_PRESENT)].is_voter = true;
	return before < wanted;
}

/* All at once, because the leader waits anew for each server after a change. */
static bool remove_lost_spares(struct roster *r, const enum presence *presence)
{
	unsigned before = r->n_servers;

	r->n_servers = 0;
	for (unsigned i = 0; i < before; i++)
		if (r->servers[i].is_voter || presence[i] != SERVER_LOST)
			r->servers[r->n_servers++] = r->servers[i];
	return r->n_servers < before;
}

bool roster_choose_voters(struct roster *r, const enum presence presence[ROSTER_SERVERS])
{
	return replace_lost_voter(r, presence) || add_voters(r, presence) || remove_lost_spares(r, presence);
}
