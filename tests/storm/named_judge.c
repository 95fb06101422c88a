/* SPDX-License-Identifier: Apache-2.0 */
/* The checker of names: it applies the rules of named.h to what programs and callers report. */
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "tests/storm/named.h"

void named_fail(struct named_memory *m, const char *format, ...)
{
	va_list args;

	if (__atomic_exchange_n(&m->broken, 1, __ATOMIC_ACQ_REL))
		return;
	va_start(args, format);
	vsnprintf(m->words, sizeof(m->words), format, args);
	va_end(args);
}

/* Records that the name's programs with tokens below `token` have ended. Returns the previous such limit. */
static uint64_t over(struct named_record *r, uint64_t token)
{
	uint64_t since = __atomic_load_n(&r->since, __ATOMIC_SEQ_CST);

	while (since < token &&
	       !__atomic_compare_exchange_n(&r->since, &since, token, false, __ATOMIC_SEQ_CST, __ATOMIC_SEQ_CST))
		;
	return since;
}

/* ---- programs ---- */

void named_begins(struct named_memory *m, unsigned name, uint64_t token)
{
	uint64_t before = __atomic_exchange_n(&m->name[name].begun, token, __ATOMIC_SEQ_CST);

	if (before >= token)
		named_fail(m, "name %u: a program begins with token %llu, and %llu was there before", name,
			   (unsigned long long)token, (unsigned long long)before);
}

void named_writes(struct named_memory *m, unsigned name, uint64_t token)
{
	uint64_t since = over(&m->name[name], token);

	if (since > token)
		named_fail(m, "name %u: the program with token %llu writes, and was over: %llu", name,
			   (unsigned long long)token, (unsigned long long)since);
}

void named_runs_for(struct named_memory *m, unsigned name, uint64_t request)
{
	if (request <= __atomic_load_n(&m->name[name].stopped, __ATOMIC_SEQ_CST))
		named_fail(m, "name %u: a program of request %llu runs on host %u after a stop", name,
			   (unsigned long long)request, m->name[name].host);
}

static uint64_t *uncertain(struct named_memory *m, const struct named_message *message)
{
	return &m->name[message->name].uncertain[message->sender][message->number % NAMED_UNCERTAIN];
}

/* Clears the mark that a message's delivery is uncertain, and returns whether it was set. */
static bool make_certain(struct named_memory *m, const struct named_message *message)
{
	uint64_t number = message->number;

	return __atomic_compare_exchange_n(uncertain(m, message), &number, 0, false, __ATOMIC_SEQ_CST,
					   __ATOMIC_SEQ_CST);
}

void named_hears(struct named_memory *m, unsigned name, uint64_t token, const struct paxshm_message *message)
{
	struct named_record *r = &m->name[name];
	struct named_message said = { 0 };

	if (message->len != sizeof(said)) {
		named_fail(m, "name %u: a message of %u bytes", name, message->len);
		return;
	}
	memcpy(&said, message->bytes, sizeof(said));
	bool is_valid = said.name == name && said.sender <= RIG_HOSTS;
	bool may_be_late = is_valid && make_certain(m, &said);
	uint64_t before = is_valid ? __atomic_load_n(&r->heard[said.sender], __ATOMIC_SEQ_CST) : UINT64_MAX;

	if (before < said.number)
		__atomic_store_n(&r->heard[said.sender], said.number, __ATOMIC_SEQ_CST);
	else if (!may_be_late)
		named_fail(m, "name %u, token %llu: message %llu to name %u from host %u, after %llu", name,
			   (unsigned long long)token, (unsigned long long)said.number, said.name, said.sender,
			   (unsigned long long)before);
	r->messages++;
}

/* ---- callers ---- */

void named_sends(struct named_memory *m, const struct named_message *message)
{
	__atomic_store_n(uncertain(m, message), message->number, __ATOMIC_SEQ_CST);
}

void named_sent(struct named_memory *m, const struct named_message *message, int result)
{
	if (result != -EPIPE && result != -ETIMEDOUT && result != -ENOTCONN)
		make_certain(m, message);
}

void named_stopped(struct named_memory *m, unsigned name, uint64_t request)
{
	__atomic_store_n(&m->name[name].stopped, request, __ATOMIC_SEQ_CST);
}

struct named_before named_look(const struct named_memory *m, unsigned name)
{
	const struct named_record *r = &m->name[name];
	uint64_t begun = __atomic_load_n(&r->begun, __ATOMIC_SEQ_CST);

	return (struct named_before){ begun, __atomic_load_n(&r->since, __ATOMIC_SEQ_CST) };
}

void named_found(struct named_memory *m, unsigned name, struct named_before before, uint64_t token, const char *what)
{
	if (token < before.since)
		named_fail(m, "%s of name %u finds token %llu, which was over: %llu", what, name,
			   (unsigned long long)token, (unsigned long long)before.since);
	over(&m->name[name], token);
}

void named_found_nobody(struct named_memory *m, unsigned name, struct named_before before)
{
	over(&m->name[name], before.begun + 1);
}
