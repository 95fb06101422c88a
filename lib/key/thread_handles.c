/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/key/thread_handles.h"

#include <sys/syscall.h>
#include <unistd.h>

#include "lib/session/session.h"
#include "shm/table/table.h"

#define BUCKETS_MIN 32u
#define RANDOM_EVERY 8u   /* one of so many evictions is random */
#define SWEEP_EVERY 2048u /* one of so many evictions first looks for the quotas of threads that have ended */

/* ---- the tables of a session; the caller holds the mutex, or closes the session ---- */

/* Frees the table at `at`. A lock that its thread still holds stays with the session. */
static void table_free(struct paxshm_session *s, struct thread_handles **at)
{
	struct thread_handles *t = *at;

	if (__tsan_acquire) /* pairs with by_key_get(), because the sanitizer cannot see that the thread has ended */
		__tsan_acquire(t);
	for (unsigned i = 0; i < t->n_buckets; i++)
		for (struct paxshm_lock_handle *l; (l = t->buckets[i]);) {
			t->buckets[i] = l->bucket_next;
			if (atom_load_acquire(&l->depth))
				handle_link(l, &s->handles);
			else
				handle_free(l);
		}
	if (t == s->by_key.of_main)
		atom_store_relaxed(&s->by_key.main_thread, (uint64_t)0);
	s->by_key.quotas -= t->quota;
	s->by_key.n--;
	*at = t->next;
	free(t->buckets);
	free(t);
}

/* Frees the tables of threads that have ended. It asks the kernel, because a thread's destructor could run after the
 * session was closed or the library unloaded. If a thread id was reused, the table is merely freed later. */
static void sweep(struct paxshm_session *s)
{
	pid_t pid = getpid();

	for (struct thread_handles **at = &s->by_key.first; *at;)
		if (syscall(SYS_tgkill, pid, (*at)->thread_id, 0) < 0 && errno == ESRCH)
			table_free(s, at);
		else
			at = &(*at)->next;
	s->by_key.n_after_sweep = s->by_key.n;
}

void thread_tables_release(struct paxshm_session *s)
{
	while (s->by_key.first)
		table_free(s, &s->by_key.first);
}

/* ---- the table of the calling thread ---- */

static struct paxshm_lock_handle **bucket_of(const struct thread_handles *t, uint64_t hash)
{
	return &t->buckets[hash & (t->n_buckets - 1)];
}

static void insert(struct thread_handles *t, struct paxshm_lock_handle *l)
{
	l->bucket_next = *bucket_of(t, l->hash);
	*bucket_of(t, l->hash) = l;
}

/* Doubles the buckets, unless memory is short. */
static void grow(struct thread_handles *t)
{
	uint32_t n_old = t->n_buckets, n_new = MAX(2 * n_old, BUCKETS_MIN);
	struct paxshm_lock_handle **old = t->buckets, **buckets = calloc(n_new, sizeof(struct paxshm_lock_handle *));

	if (!buckets)
		return;
	t->buckets = buckets;
	t->n_buckets = n_new;
	for (unsigned i = 0; i < n_old; i++)
		for (struct paxshm_lock_handle *l; (l = old[i]); insert(t, l))
			old[i] = l->bucket_next;
	free(old);
}

/* The number alone does not identify a thread, because each copy of the library in a process counts from 1. */
struct thread_handles *thread_handles_of(struct paxshm_session *s)
{
	uint64_t thread = handle_thread_number();
	pid_t thread_id = (pid_t)syscall(SYS_gettid);
	struct thread_handles *t;

	pthread_mutex_lock(&s->mutex);
	for (t = s->by_key.first; t && (t->thread != thread || t->thread_id != thread_id);)
		t = t->next;
	if (!t && s->by_key.n > 2 * s->by_key.n_after_sweep) /* so a new thread pays for two checks on average */
		sweep(s);
	if (!t && (t = calloc(1, sizeof(*t)))) {
		t->thread = thread;
		t->thread_id = thread_id;
		t->next = s->by_key.first;
		s->by_key.first = t;
		s->by_key.n++;
	}
	if (t && !t->n_buckets)
		grow(t);
	bool is_usable = t && t->n_buckets;

	if (is_usable && thread_id == getpid() && !s->by_key.of_main) {
		s->by_key.of_main = t;
		atom_store_relaxed(&s->by_key.main_thread, bias_this_thread());
	}
	pthread_mutex_unlock(&s->mutex);
	return is_usable ? t : NULL;
}

/* Frees an idle handle: usually the one that caused the previous eviction, and otherwise a random one. So a loop that
 * is too long for the quota keeps a part of its handles, and new keys still displace old ones in the end (the bimodal
 * insertion of Qureshi et al., 2007). */
static void evict(struct thread_handles *t)
{
	uint64_t bucket = t->evictions++ % RANDOM_EVERY ? t->newcomer : hash_mix(t->evictions);
	struct paxshm_lock_handle **at = bucket_of(t, bucket), *l;

	while (!(l = *at) || l->link)
		at = l ? &l->bucket_next : bucket_of(t, ++bucket);
	*at = l->bucket_next;
	t->n--;
	t->newcomer = t->last->hash;
	handle_free(l);
}

/* Raises the thread's quota, or else evicts a handle. A quota grows only while it is below what is left for all other
 * threads, so a thread that comes late still gets a part (the dynamic threshold of Choudhury and Hahne, 1998). */
static __attribute__((noinline)) void make_room(struct thread_handles *t, struct paxshm_session *s)
{
	pthread_mutex_lock(&s->mutex);
	bool grows = t->quota < IDLE_SHARED - s->by_key.quotas;

	t->quota += grows;
	s->by_key.quotas += grows;
	if (!grows && s->by_key.n > 1 && ++s->by_key.evictions % SWEEP_EVERY == 0)
		sweep(s);
	pthread_mutex_unlock(&s->mutex);
	if (!grows)
		evict(t);
}

/* This hash takes 16 bytes in each step, and no multiplication in the loop waits for another. It never leaves the
 * process. */
static uint32_t hash_of(const unsigned char *key, size_t len)
{
	uint64_t hash = 0, first, second;

	for (; len > KEY_SHORT; key += KEY_SHORT, len -= KEY_SHORT)
		hash += key_short_hash(word_at(key), word_at(key + 8), (uint32_t)len);
	key_short_words(key, (uint32_t)len, &first, &second);
	return (uint32_t)key_short_hash(hash + key_short_hash(first, second, 0), 0, 0);
}

static __attribute__((noinline)) struct paxshm_lock_handle *add(struct thread_handles *t, struct paxshm_session *s,
								const void *key, size_t len, uint32_t hash)
{
	struct paxshm_lock_handle *l = handle_new(s, key, len, t->thread);

	if (!l)
		return NULL;
	/* The table stays sparse, because each collision costs a mispredicted branch. */
	if (8 * ++t->n > t->n_buckets && t->n_buckets < 2 * IDLE_SHARED)
		grow(t);
	l->hash = hash;
	insert(t, l);
	return l;
}

/* The misses of the acquire then overlap with the comparison of the keys. */
static void prefetch_for_acquire(const struct paxshm_lock_handle *l)
{
	__builtin_prefetch(&l->token, 1);
	__builtin_prefetch(l->gate_at, 1);
	__builtin_prefetch(l->terms);
}

struct paxshm_lock_handle *thread_handles_find(struct thread_handles *t, struct paxshm_session *s, const void *key,
					       size_t len, bool create)
{
	uint32_t hash = hash_of(key, len);
	struct paxshm_lock_handle *l = *bucket_of(t, hash), *last = t->last;

	if (l)
		prefetch_for_acquire(l);
	while (l && unlikely(l->hash != hash || l->key_len != len || memcmp(l->key, key, len) != 0))
		l = l->bucket_next;
	if (unlikely(!l) && (!create || !(l = add(t, s, key, len, hash))))
		return NULL;
	if (last && !atom_load_acquire(&last->depth) && !last->busy) {
		handle_unlink(last);
		t->n_active--;
	}
	if (!l->link) {
		handle_link(l, &t->active);
		t->n_active++;
	}
	t->repeats = last == l;
	t->last = l;
	if (unlikely(t->n - t->n_active > IDLE_EACH + t->quota))
		make_room(t, s);
	return l;
}
