/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxctl/common/other_holder.h"

#include <errno.h>
#include <stdio.h>

#include "lib/file/place.h"
#include "lib/file_lock/hidden/range_lock.h"
#include "lib/file/service_id.h"

/* The library remembers the paths of long keys only for itself, so file_key() of paxctl does that too. */
static bool path_of(const char *key, char ret[PATH_MAX])
{
	return file_key_path(key, strlen(key), ret) || (*key == '/' && snprintf(ret, PATH_MAX, "%s", key) > 0);
}

static bool is_held(paxshm_session *s, const char *key)
{
	struct paxshm_who who = PAXSHM_INIT(who);

	return paxshm_holder(s, key, strlen(key), 0, &who) != -ESRCH;
}

const char *other_holder_key(paxshm_session *s, const char *key, char room[PLACE_KEY_LEN + 1])
{
	char path[PATH_MAX];

	if (!path_of(key, path) || is_held(s, key))
		return key;
	file_key_of_place(place_of_file(path), (uint8_t *)room);
	room[PLACE_KEY_LEN] = '\0';
	return is_held(s, room) ? room : key;
}

bool other_holder_find(paxshm_session *s, const char *key, char ret[HIDDEN_WHY_BYTES])
{
	char path[PATH_MAX];
	struct range_request request = { .path = path, .only_tests = true };
	struct range_lock nothing = { 0 };
	struct range_obstacle obstacle;
	struct paxshm_status status = PAXSHM_INIT(status);

	if (!path_of(key, path) || (s && paxshm_status(s, 0, &status) < 0))
		return false;
	request.service.id = service_id(status.cluster, status.space, status.history);
	int rc = range_lock_acquire(&request, &nothing, &obstacle);

	(void)range_lock_release(&nothing, true);
	strcpy(ret, rc == -EBUSY ? obstacle.why : "");
	return rc == -EBUSY;
}
