/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/storm/overlap.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "lib/base/base.h"
#include "lib/paxshm.h"
#include "shm/token.h"

#define HOLDERS_MAX 64u /* the most holders of one key; the storm has fewer programs */

/* The holders of one key, while its acquires are scanned in the order of their return. */
struct key_state {
	const struct history_turn *holders[HOLDERS_MAX];
	unsigned n_holders;
	/* The acquire of each kind with the greatest token so far, or NULL. */
	const struct history_turn *any, *exclusive, *written, *permit[HOLDERS_MAX];
};

static const char *const fault_names[] = {
	[OVERLAP_TOO_MANY] = "more permits at once than the limit",
	[OVERLAP_NUMBER_TOO_HIGH] = "the number of a permit is not below the limit",
	[OVERLAP_NUMBER_TWICE] = "two permits with one number at once",
	[OVERLAP_EXCLUSIVE] = "an exclusive holder beside another holder",
	[OVERLAP_LIMITS_DIFFER] = "holders with different limits at once",
	[OVERLAP_TOKEN_FELL] = "a later holder has no greater token",
	[OVERLAP_VALUE_LOST] = "an acknowledged value was lost",
	[OVERLAP_VALUE_FOREIGN] = "a value is of another era, or of a later holder",
};

static void describe(const struct history_turn *t, uint64_t zero, char *text, size_t cap)
{
	const char *mode = t->limit ? "permit" : t->shared ? "shared" : t->convert_ns ? "converted" : "exclusive";
	int len = snprintf(text, cap, "%s, limit %u, value read %" PRIu64 ", ", mode, t->limit, t->value);

	history_describe_turn(t, zero, text + len, cap - (size_t)len);
}

static void found(struct overlap_verdict *v, enum overlap_fault fault, const struct history_turn *first,
		  const struct history_turn *second)
{
	uint64_t zero = MIN(first->called_ns, second->called_ns);
	char one[400], two[400];

	if (v->fault)
		return;
	v->fault = fault;
	describe(first, zero, one, sizeof(one));
	describe(second, zero, two, sizeof(two));
	snprintf(v->text, sizeof(v->text), "%s, key %" PRIu64 ":\n  %s\n  %s", fault_names[fault], first->key, one,
		 two);
}

static bool is_exclusive_at(const struct history_turn *t, uint64_t ns)
{
	return !t->shared && (!t->convert_ns || ns < t->convert_ns);
}

/* Returns the violation, if any, in granting `t` while `holder` holds the key. */
static enum overlap_fault conflict(const struct history_turn *holder, const struct history_turn *t)
{
	if (!t->shared || is_exclusive_at(holder, t->returned_ns))
		return OVERLAP_EXCLUSIVE;
	if (holder->limit != t->limit)
		return OVERLAP_LIMITS_DIFFER;
	return t->limit && PAXSHM_PERMIT(holder->token) == PAXSHM_PERMIT(t->token) ? OVERLAP_NUMBER_TWICE
										   : OVERLAP_NONE;
}

static void drop_past_holders(struct key_state *key, uint64_t now_ns, bool leases)
{
	for (unsigned i = key->n_holders; i-- > 0;)
		if (history_held_until(key->holders[i], leases) <= now_ns)
			key->holders[i] = key->holders[--key->n_holders];
}

static void judge_holders(struct overlap_verdict *v, struct key_state *key, const struct history_turn *t)
{
	if (t->limit && key->n_holders >= t->limit && key->holders[0]->limit == t->limit)
		found(v, OVERLAP_TOO_MANY, key->holders[0], t);
	if (t->limit && PAXSHM_PERMIT(t->token) >= t->limit)
		found(v, OVERLAP_NUMBER_TOO_HIGH, t, t);
	for (unsigned i = 0; i < key->n_holders; i++)
		if (conflict(key->holders[i], t))
			found(v, conflict(key->holders[i], t), key->holders[i], t);
	ASSERT(key->n_holders < HOLDERS_MAX);
	key->holders[key->n_holders++] = t;
	v->filled += key->n_holders == t->limit && t->limit > 1;
}

static void expect_above(struct overlap_verdict *v, const struct history_turn *earlier, const struct history_turn *t)
{
	if (earlier && earlier->token >= t->token)
		found(v, OVERLAP_TOKEN_FELL, earlier, t);
}

static void judge_token(struct overlap_verdict *v, struct key_state *key, const struct history_turn *t)
{
	if (!t->shared) {
		expect_above(v, key->any, t);
		key->exclusive = t;
	} else if (t->limit) {
		ASSERT(PAXSHM_PERMIT(t->token) < HOLDERS_MAX);
		expect_above(v, key->exclusive, t);
		expect_above(v, key->permit[PAXSHM_PERMIT(t->token)], t);
		key->permit[PAXSHM_PERMIT(t->token)] = t;
	}
	if (!key->any || key->any->token < t->token)
		key->any = t;
}

static bool same_era(uint64_t token, uint64_t other)
{
	return token / era_begin(1) == other / era_begin(1);
}

/* Checks the value that holder `t` has read, and then notes its write: a holder reads before it writes. */
static void judge_value(struct overlap_verdict *v, struct key_state *key, const struct history_turn *t)
{
	const struct history_turn *written = key->written;

	if (t->has_read && t->value != HISTORY_NO_VALUE && (!same_era(t->value, t->token) || t->value > t->token))
		found(v, OVERLAP_VALUE_FOREIGN, t, t);
	if (t->has_read && written && same_era(written->token, t->token) && t->value < written->token)
		found(v, OVERLAP_VALUE_LOST, written, t);
	if (t->has_written)
		key->written = t;
}

static int by_key_and_return(const void *a, const void *b)
{
	const struct history_turn *x = a, *y = b;

	if (x->key != y->key)
		return x->key < y->key ? -1 : 1;
	return (x->returned_ns > y->returned_ns) - (x->returned_ns < y->returned_ns);
}

struct overlap_verdict overlap_judge(struct history_turn *turns, size_t n, bool leases)
{
	struct overlap_verdict v = { 0 };
	struct key_state key = { 0 };

	qsort(turns, n, sizeof(*turns), by_key_and_return);
	for (const struct history_turn *t = turns; t < turns + n && !v.fault; t++) {
		if (t->outcome != HISTORY_GRANTED || history_held_until(t, leases) <= t->returned_ns)
			continue;
		if (key.any && key.any->key != t->key)
			key = (struct key_state){ 0 };
		drop_past_holders(&key, t->returned_ns, leases);
		judge_holders(&v, &key, t);
		if (v.fault)
			break;
		judge_token(&v, &key, t);
		judge_value(&v, &key, t);
		v.permits += t->limit != 0;
		v.conversions += t->convert_ns != 0;
		v.values += t->has_read && t->value != HISTORY_NO_VALUE;
	}
	return v;
}
