/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/session/other_holder.h"

#include "lib/file/place.h"
#include "lib/file/range_lock.h"
#include "lib/session/files.h"

static bool is_held(paxshm_session *s, const char *key)
{
	struct paxshm_who who = PAXSHM_INIT(who);

	return paxshm_holder(s, key, strlen(key), 0, &who) != -ESRCH;
}

const char *other_holder_key(paxshm_session *s, const char *key, char room[PLACE_KEY_LEN + 1])
{
	char path[PATH_MAX];

	if (!file_key_path(key, strlen(key), path) || is_held(s, key))
		return key;
	file_key_of_place(place_of_file(path), (uint8_t *)room);
	room[PLACE_KEY_LEN] = '\0';
	return is_held(s, room) ? room : key;
}

bool other_holder_find(paxshm_session *s, const char *key, char ret[HIDDEN_WHY_BYTES])
{
	char path[PATH_MAX];
	struct range_request request = {
		.path = path, .need = RANGE_ON_EXISTING, .is_shared = true, .only_tests = true
	};
	struct range_lock nothing = { 0 };
	struct range_obstacle obstacle;
	bool is_private = s && !files_are_shared(s) && !files_are_elsewhere(s, key, strlen(key));

	if (is_private || !file_key_path(key, strlen(key), path))
		return false;
	request.service.id = s ? files_service(files_peek(s, key, strlen(key))).id : 0;
	int rc = range_lock_acquire(&request, &nothing, &obstacle);

	(void)range_lock_release(&nothing, true);
	strcpy(ret, rc == -EBUSY ? obstacle.why : "");
	return rc == -EBUSY;
}
