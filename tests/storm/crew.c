/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/storm/crew_inside.h"

#define TURNS_LISTED 6u

struct crew_memory *crew;

const char *crew_broken(void)
{
	return __atomic_load_n(&crew->broken, __ATOMIC_ACQUIRE) ? crew->words : NULL;
}

void crew_expect_whole(void)
{
	char turns[TURNS_LISTED * 320] = "";
	size_t len = 0, listed = 0;

	for (size_t at = crew->broken_turn; at && listed < TURNS_LISTED; at--) {
		const struct history_turn *last = &crew->turns[crew->broken_turn - 1], *t = &crew->turns[at - 1];

		if (t->key != last->key || !t->called_ns)
			continue;
		turns[len++] = '\n';
		history_describe_turn(t, last->called_ns, turns + len, sizeof(turns) / TURNS_LISTED - 1);
		len += strlen(turns + len);
		listed++;
	}
	cr_assert_null(crew_broken(), "%s%s", crew_broken(), turns);
}

static void *share(size_t bytes)
{
	void *memory = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);

	cr_assert_neq(memory, MAP_FAILED);
	return memory;
}

void crew_begin(size_t room, bool leases, uint64_t seed, struct account user)
{
	crew = share(sizeof(*crew));
	crew->turns = share(room * sizeof(*crew->turns));
	crew->draws = share(room * sizeof(*crew->draws));
	crew->room = room;
	crew->leases = leases;
	crew->seed = seed;
	crew->user = user;
	crew->slowness = 1;
}

void crew_slow_down(unsigned times)
{
	crew->slowness = times;
}

unsigned crew_size(void)
{
	return crew->n;
}
unsigned crew_host(unsigned w)
{
	return crew->workers[w].host;
}
enum crew_job crew_job(unsigned w)
{
	return crew->workers[w].job;
}
struct process crew_process(unsigned w)
{
	return crew->workers[w].process;
}

void crew_start(unsigned w)
{
	struct crew_worker *worker = &crew->workers[w];
	pid_t pid;
	uint64_t seed = hash_mix(crew->seed + (worker->number << 8) + w);

	cr_assert_eq(worker->process.pid, 0);
	worker->turn = worker->outer = 0;
	worker->calling = false;
	worker->number++; /* the last one's may have been under way */
	pid = account_fork(crew->user, 0, SIGKILL);
	if (pid == 0)
		crew_work(w, seed);
	worker->process = process_of(pid);
}

unsigned crew_hire(unsigned host, enum crew_job job)
{
	cr_assert_lt(crew->n, CREW_WORKERS);
	crew->workers[crew->n] = (struct crew_worker){ .host = host, .job = job };
	crew_start(crew->n);
	return crew->n++;
}

static struct history_turn *last_turn(const struct crew_worker *worker)
{
	uint64_t at = __atomic_load_n(&worker->turn, __ATOMIC_ACQUIRE);

	return at ? &crew->turns[at - 1] : NULL;
}

static enum crew_phase phase_of(const struct history_turn *t)
{
	if (!__atomic_load_n(&t->returned_ns, __ATOMIC_ACQUIRE))
		return CREW_WAITING;
	if (t->outcome == HISTORY_REFUSED || __atomic_load_n(&t->released_ns, __ATOMIC_ACQUIRE))
		return CREW_IDLE;
	return __atomic_load_n(&t->release_ns, __ATOMIC_ACQUIRE) ? CREW_RELEASING : CREW_HOLDING;
}

struct crew_state crew_state(unsigned w)
{
	const struct history_turn *t = last_turn(&crew->workers[w]);
	uint64_t outer = __atomic_load_n(&crew->workers[w].outer, __ATOMIC_ACQUIRE);

	if (!t)
		return (struct crew_state){ .phase = CREW_STARTING };
	return (struct crew_state){ phase_of(t), t->key, outer && t != &crew->turns[outer - 1] };
}

bool crew_inside(unsigned w)
{
	return crew_state(w).phase == CREW_HOLDING;
}

/* A worker is our child, so its pid is its own until crew_reap(). process_signal() would take too long to aim with. */
void crew_doom(unsigned w)
{
	struct crew_worker *worker = &crew->workers[w];

	cr_assert_gt(worker->process.pid, 0);
	worker->doomed_ns = now_ns();
	cr_assert_eq(kill(worker->process.pid, SIGKILL), 0);
}

/* A turn that was not over ends with its process. */
static void note_death(struct history_turn *t, uint64_t killed_ns)
{
	if (t->killed_ns || (t->returned_ns && t->outcome == HISTORY_REFUSED) || t->end != HISTORY_NOT_SAID)
		return;
	t->killed_ns = killed_ns;
	if (t->key < CREW_KEYS)
		crew->resource[t->key].deaths++;
}

void crew_reap(unsigned w)
{
	struct crew_worker *worker = &crew->workers[w];
	int status = rig_wait(worker->process.pid);

	cr_assert(WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL, "worker %u had ended with status %d: %s", w,
		  status, crew->words);
	if (worker->turn)
		note_death(last_turn(worker), worker->doomed_ns);
	if (worker->outer)
		note_death(&crew->turns[worker->outer - 1], worker->doomed_ns);
	worker->process = (struct process){ 0 };
	worker->paused = false;
}

void crew_kill(unsigned w)
{
	crew_doom(w);
	crew_reap(w);
}

bool crew_pause(unsigned w)
{
	struct crew_worker *worker = &crew->workers[w];

	if (worker->paused || !worker->process.pid)
		return false;
	cr_assert(process_signal(&worker->process, SIGSTOP), "worker %u has ended: %s", w, crew_broken());
	worker->paused = true;
	return true;
}

void crew_resume(unsigned w)
{
	struct crew_worker *worker = &crew->workers[w];

	if (!worker->paused)
		return;
	cr_assert(process_signal(&worker->process, SIGCONT));
	worker->paused = false;
}

bool crew_is_paused(unsigned w)
{
	return crew->workers[w].paused;
}

void crew_cling(unsigned host, bool on)
{
	__atomic_store_n(&crew->clinging[host], on, __ATOMIC_RELEASE);
}

unsigned crew_clinging(unsigned host)
{
	unsigned n = 0;

	for (unsigned w = 0; w < crew->n; w++) {
		const struct crew_worker *worker = &crew->workers[w];

		n += worker->host == host && worker->job != CREW_PROBE && crew_inside(w) &&
		     !__atomic_load_n(&worker->calling, __ATOMIC_ACQUIRE);
	}
	return n;
}

void crew_life_ends(unsigned host)
{
	__atomic_fetch_add(&crew->lives[host], 1, __ATOMIC_RELEASE);
}

void crew_life_has_ended(unsigned host)
{
	cr_assert(__atomic_fetch_add(&crew->lives[host], 1, __ATOMIC_RELEASE) % 2);
}

static uint64_t granted(unsigned w)
{
	return __atomic_load_n(&crew->workers[w].granted, __ATOMIC_RELAXED);
}

void crew_explain(void)
{
	static const char *const jobs[] = {
		[CREW_HOT] = "hot",     [CREW_COLD] = "cold", [CREW_PROBE] = "probe", [CREW_PERMIT] = "permit",
		[CREW_COUNT] = "count", [CREW_RACE] = "race", [CREW_SWEEP] = "sweep"
	};
	uint64_t now = now_ns();

	for (unsigned w = 0; w < crew->n; w++) {
		const struct crew_worker *worker = &crew->workers[w];
		const struct history_turn *t = last_turn(worker);

		if (worker->job == CREW_COUNT)
			fprintf(stderr, "storm: worker %u, host %u, pid %d: %llu numbers since the mark\n", w,
				worker->host, (int)worker->process.pid,
				(unsigned long long)(granted(w) - worker->marked));
		if (!t)
			continue;
		const char *does = !t->returned_ns                 ? "asks"
				   : t->outcome == HISTORY_REFUSED ? "was refused"
				   : worker->calling               ? "holds, and waits for the agent about"
				   : !t->release_ns                ? "owns"
				   : !t->released_ns               ? "releases"
								   : "is done";
		fprintf(stderr,
			"storm: worker %u, %s, host %u, pid %d%s: %llu grants since the mark; %s key %llu since %llu "
			"ms, token %llu\n",
			w, jobs[worker->job], worker->host, (int)worker->process.pid, worker->paused ? ", stopped" : "",
			(unsigned long long)(granted(w) - worker->marked), does, (unsigned long long)t->key,
			(unsigned long long)((now - MAX(MAX(t->called_ns, t->returned_ns),
							MAX(t->release_ns, t->released_ns))) /
					     NS_PER_MS),
			(unsigned long long)t->token);
	}
}

void crew_mark(void)
{
	for (unsigned w = 0; w < crew->n; w++)
		crew->workers[w].marked = granted(w);
}

bool crew_did(unsigned w, uint64_t more)
{
	return crew->workers[w].paused || granted(w) >= crew->workers[w].marked + more;
}

bool crew_each_did(uint64_t more)
{
	for (unsigned w = 0; w < crew->n; w++)
		if (!crew_did(w, more))
			return false;
	return true;
}

bool crew_others_did(unsigned host, uint64_t more)
{
	for (unsigned w = 0; w < crew->n; w++)
		if (crew->workers[w].host != host && !crew_did(w, more))
			return false;
	return true;
}

bool crew_probes_did(uint64_t more)
{
	for (unsigned w = 0; w < crew->n; w++)
		if (crew->workers[w].job == CREW_PROBE && !crew_did(w, more))
			return false;
	return true;
}

bool crew_full(void)
{
	return __atomic_load_n(&crew->used, __ATOMIC_RELAXED) >= crew->room ||
	       __atomic_load_n(&crew->drawn, __ATOMIC_RELAXED) >= crew->room;
}

void crew_end(void)
{
	__atomic_store_n(&crew->stop, true, __ATOMIC_RELEASE);
	for (unsigned w = 0; w < crew->n; w++) {
		struct crew_worker *worker = &crew->workers[w];

		if (!worker->process.pid)
			continue;
		crew_resume(w);
		int status = rig_wait(worker->process.pid);
		cr_assert(rig_exited(status, 0), "worker %u ended with status %d", w, status);
		worker->process = (struct process){ 0 };
	}
}

size_t crew_turns(void)
{
	return MIN(__atomic_load_n(&crew->used, __ATOMIC_RELAXED), crew->room);
}

void crew_renew(void)
{
	memset(crew->turns, 0, crew_turns() * sizeof(*crew->turns)); /* a worker may die before it writes its turn */
	crew->n = 0;
	crew->used = 0;
	crew->stop = false;
	crew->seed = hash_mix(crew->seed);
}

struct history_turn *crew_history(size_t *ret_n)
{
	size_t used = crew_turns(), n = 0;

	for (size_t i = 0; i < used; i++) {
		struct history_turn t = crew->turns[i];

		if (!t.called_ns) /* killed before it asked */
			continue;
		if (!t.returned_ns) { /* killed before it knew, or before it wrote it down */
			t.outcome = HISTORY_UNKNOWN;
			t.token = 0;
		}
		crew->turns[n++] = t;
	}
	*ret_n = n;
	return crew->turns;
}

struct draw *crew_draws(size_t *ret_n)
{
	*ret_n = MIN(crew->drawn, crew->room);
	return crew->draws;
}

bool crew_is_probe(uint64_t key)
{
	return key >= PROBES;
}

uint64_t crew_suspensions(unsigned host)
{
	uint64_t all = 0;

	for (unsigned n = 1; n <= RIG_HOSTS; n++)
		all += !host || n == host ? __atomic_load_n(&crew->suspensions[n], __ATOMIC_RELAXED) : 0;
	return all;
}

uint64_t crew_resumptions(void)
{
	return crew->resumptions;
}

uint64_t crew_deaths_told(unsigned key)
{
	return crew->resource[key].deaths_told;
}

uint64_t crew_deaths(unsigned key)
{
	return crew->resource[key].deaths;
}

void crew_spin_ns(uint64_t ns)
{
	for (uint64_t until = now_ns() + ns; now_ns() < until;)
		;
}
