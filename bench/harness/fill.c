/* SPDX-License-Identifier: Apache-2.0 */
#include "bench/harness/fill.h"

#include <stdio.h>
#include <string.h>

#include "bench/harness/member.h"
#include "bench/harness/sync.h"

#define FILLERS 16u

size_t fill_key(char key[KEY_BYTES], unsigned i)
{
	char name[24];

	snprintf(name, sizeof(name), "%08u.nc", i);
	return key_path(key, i, name);
}

static bool take_lock(struct worker *w, const struct fill_keys *k, const char *key, paxshm_lock_handle **ret)
{
	const struct member *m = w->own;

	return member_ref(w, m->home, key, ret) == 0 && member_acquire(w, *ret) &&
	       (!k->release || member_release(w, *ret));
}

static bool take_name(struct worker *w, const char *key, paxshm_lock_handle **ret)
{
	struct paxshm_name_report ready = PAXSHM_INIT(ready);
	const struct member *m = w->own;
	int rc = paxshm_name_ref(m->home, key, strlen(key), ret);

	ready.state = PAXSHM_NAME_READY;
	if (rc == 0 && !member_acquire(w, *ret))
		return false;
	if (rc == 0)
		rc = paxshm_name_report(*ret, &ready, NULL);
	if (rc)
		worker_fail(w, "name: %s", paxshm_strerror(rc));
	return rc == 0;
}

void fill_begin(struct worker *w, const void *with)
{
	const struct fill_keys *k = with;
	int host = (int)(k->host + (k->hosts ? w->index % k->hosts : 0));
	char key[KEY_BYTES];

	if (!member_open_at(w, k->cluster, host, PART_ANY, (k->to - k->from) / w->n + 1))
		return;
	struct member *m = w->own;

	for (unsigned i = k->from + w->index; i < k->to; i += w->n, m->n_locks++) {
		paxshm_lock_handle **lock = &m->lock[m->n_locks];

		fill_key(key, i);
		if (!(k->names ? take_name(w, key, lock) : take_lock(w, k, key, lock)))
			return;
	}
}

void fill_close(struct worker *w, const void *with)
{
	const struct fill_keys *k = with;
	const struct member *m = w->own;

	for (unsigned i = 0; m && !k->release && i < m->n_locks; i++)
		member_release(w, m->lock[i]);
	member_end(w, with);
}

int fill_start(struct fill *f, const struct fill_keys *keys)
{
	struct crew_plan plan = { .name = "fill",
				  .n = MAX(1u, MIN(FILLERS, keys->to - keys->from)),
				  .begin = fill_begin,
				  .end = fill_close,
				  .with = &f->keys };
	uint64_t begun = now_ns();

	*f = (struct fill){ .keys = *keys };
	int rc = crew_start(&f->crew, &plan);
	if (rc < 0)
		snprintf(f->why, sizeof(f->why), "the processes that hold locks did not start");
	else if (crew_errors(&f->crew, f->why))
		rc = -EIO;
	f->took_ns = now_ns() - begun;
	return rc;
}

void fill_end(struct fill *f)
{
	crew_stop(&f->crew);
}
