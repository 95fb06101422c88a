/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/pool/roster.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/base/lease_times.h"
#include "tools/paxshmd/config/config.h"
#include "tools/paxshmd/pool/ownership.h"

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

bool roster_has_journal(const struct roster *r)
{
	return r->n_servers && !r->servers[0].place.machine;
}

void roster_set_voter(struct roster *r, uint64_t state, const union address addresses[ADDRESSES_MAX])
{
	struct server *voter = &r->servers[0];
	char host[ROSTER_HOST_BYTES];

	*voter = (struct server){ .id = ROSTER_VOTER_ID, .state = state, .is_voter = true, .pid = (uint32_t)getpid() };
	roster_this_host(host);
	snprintf(voter->host, sizeof(voter->host), "%.*s" ROSTER_VOTER_SUFFIX,
		 (int)(sizeof(host) - sizeof(ROSTER_VOTER_SUFFIX)), host);
	memcpy(voter->addresses, addresses, sizeof(voter->addresses));
	r->n_servers = 1;
}

const char *roster_node_of(const struct server *s, char ret[ROSTER_HOST_BYTES])
{
	snprintf(ret, ROSTER_HOST_BYTES, "%.*s", (int)strcspn(s->host, "+"), s->host);
	return ret;
}

void roster_this_host(char ret[ROSTER_HOST_BYTES])
{
	struct utsname machine;

	uname(&machine);
	snprintf(ret, ROSTER_HOST_BYTES, "%.*s", (int)ROSTER_HOST_BYTES - 1,
		 machine.nodename[0] ? machine.nodename : "localhost");
	for (char *at = ret; *at; at++)
		if (!isgraph((unsigned char)*at) || *at == '/')
			*at = '_';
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
	fprintf(out, ROSTER_MAGIC " %u\ncluster %s\nkey ", PROTOCOL, r->cluster);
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
	char *text, *line; /* the unread rest of the text, and of the current line */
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
	begin_line(&s, ROSTER_MAGIC);
	ret->protocol = (uint32_t)number(&s, 10, 1, UINT32_MAX);
	if (ret->protocol > PROTOCOL && s.ok)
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
	ret->wait_s = (uint32_t)number(&s, 10, 0, ROSTER_LEASE_MAX_S + OWNERSHIP_NOTICE_S);
	while (ret->n_servers < ROSTER_SERVERS && next_line_is(&s, "server"))
		scan_server(&s, &ret->servers[ret->n_servers++]);
	/* Further entries are ignored. A server of 0.3.0 may have listed itself as a spare, but it is an ordinary
	 * guest. */
	if (roster_has_journal(ret))
		ret->n_servers = 1;
	begin_line(&s, "end");
	return s.ok && !s.line && !s.text[0] && is_consistent(ret) ? 0 : -EBADMSG;
}
