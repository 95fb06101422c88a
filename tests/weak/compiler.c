/* SPDX-License-Identifier: Apache-2.0 */
/*
 * compiler: the functions that gcc's -fsanitize=thread calls for each access. They take the place of the sanitizer's
 * library, and pass the access to the model. If the product begins to use another operation, the link fails.
 *
 * __tsan_acquire() and __tsan_release() must stay undefined. Otherwise the library assumes the real sanitizer, and
 * never biases a handle (lib/key/bias.h).
 */
#include "tests/weak/memory.h"

/* ---- plain accesses ---- */

#define DEFINE_PLAIN(bytes) \
	void __tsan_read##bytes(void *at) \
	{ \
		weak_plain(at, bytes, false, WEAK_CALLER); \
	} \
	void __tsan_write##bytes(void *at) \
	{ \
		weak_plain(at, bytes, true, WEAK_CALLER); \
	}

DEFINE_PLAIN(1);
DEFINE_PLAIN(2);
DEFINE_PLAIN(4);
DEFINE_PLAIN(8);
DEFINE_PLAIN(16);

void __tsan_read_range(void *at, size_t bytes)
{
	weak_plain(at, bytes, false, WEAK_CALLER);
}

void __tsan_write_range(void *at, size_t bytes)
{
	weak_plain(at, bytes, true, WEAK_CALLER);
}

/* ---- atomic operations ---- */

#define PERFORM(what, ...) \
	weak_atomic((struct weak_operation){ \
		.kind = what, .at = at, .bytes = sizeof(*at), .order = order, .place = WEAK_CALLER, __VA_ARGS__ })

#define DEFINE_LOAD(name, type) \
	type name(type *at, int order) \
	{ \
		return (type)PERFORM(WEAK_LOAD, .operand = 0); \
	}

#define DEFINE_UPDATE(name, type, what) \
	type name(type *at, type value, int order) \
	{ \
		return (type)PERFORM(what, .operand = value); \
	}

#define DEFINE_CAS(name, type) \
	bool name(type *at, type *seen, type value, int order, int if_fails) \
	{ \
		type hoped = *seen; \
\
		*seen = (type)PERFORM(WEAK_CAS, .operand = value, .expected = hoped, .failure_order = if_fails); \
		return *seen == hoped; \
	}

#define DEFINE_ATOMICS(prefix, type) \
	DEFINE_LOAD(prefix##_load, type); \
	DEFINE_UPDATE(prefix##_store, type, WEAK_STORE); \
	DEFINE_UPDATE(prefix##_exchange, type, WEAK_EXCHANGE); \
	DEFINE_UPDATE(prefix##_fetch_add, type, WEAK_ADD); \
	DEFINE_UPDATE(prefix##_fetch_and, type, WEAK_AND); \
	DEFINE_UPDATE(prefix##_fetch_or, type, WEAK_OR); \
	DEFINE_CAS(prefix##_compare_exchange_strong, type); \
	DEFINE_CAS(prefix##_compare_exchange_weak, type)

DEFINE_ATOMICS(__tsan_atomic8, uint8_t);
DEFINE_ATOMICS(__tsan_atomic16, uint16_t);
DEFINE_ATOMICS(__tsan_atomic32, uint32_t);
DEFINE_ATOMICS(__tsan_atomic64, uint64_t);

void __tsan_atomic_thread_fence(int order)
{
	weak_fence(order, WEAK_CALLER);
}

/* This fence restrains only the compiler, which has already done its work. */
void __tsan_atomic_signal_fence(int order)
{
	(void)order;
}

void __tsan_init(void)
{
}
