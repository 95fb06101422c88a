/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/each/each_wait.h"

#include <inttypes.h>
#include <unistd.h>

#include "lib/base/clock.h"
#include "lib/base/print.h"
#include "lib/file/file_key.h"
#include "lib/once/once.h"
#include "lib/session/wait_notice.h"

#define QUIET_NS (10 * NS_PER_S)

int each_wait_refuse_own_lock(struct each_list *list, paxshm_session *s, uint32_t piece)
{
	char path[PATH_MAX], key[FILE_KEY_BYTES];

	(void)file_key_make(each_list_path(list, piece, path), key);
	if (!once_waits_for_itself(s, key))
		return 0;
	print_error(
		"paxshm: %s: this worker would wait for itself or for the paxctl around it, which holds the lock of "
		"this output: run each before that lock\n",
		path);
	return -EDEADLK;
}

/* A file records that the line was printed. It is named like a plan, so that the last worker removes it. */
void each_wait_explain(const struct each_notes *notes, paxshm_session *s, uint64_t plan, uint32_t piece,
		       uint64_t waited_ns)
{
	char told[ENTRY_PATH_BYTES + 64], path[PATH_MAX], key[FILE_KEY_BYTES];

	snprintf(told, sizeof(told), "%s/" EACH_PLAN_PREFIX "%016" PRIx64 ".told", notes->directory, plan);
	if (waited_ns < QUIET_NS || entry_exists(told))
		return;
	bool is_worker = each_notes_is_tried(notes, piece);
	struct wait_notice notice = { .session = s,
				      .key = key,
				      .key_len = (uint32_t)file_key_make(each_list_path(notes->list, piece, path), key),
				      .has_named_holder = is_worker,
				      .looks = (uint32_t)(waited_ns / NS_PER_S) };

	wait_notice_look(&notice);
	bool has_printed = notice.is_told || notice.has_named_holder != is_worker;

	if (!has_printed)
		return;
	int fd = each_notes_create(notes, told);

	if (fd >= 0)
		close(fd);
}
