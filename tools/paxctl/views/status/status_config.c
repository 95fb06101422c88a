/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxctl/views/status/status_config.h"

#include <string.h>

#include "lib/base/print.h"
#include "tools/paxctl/common/escape.h"

const char *config_obstacle(paxshm_session *s, char out[CONFIG_TEXT])
{
	struct config_state state;

	if (!config_state_read(paxshm_socket(s), &state))
		return NULL;
	const char *modified = config_state_modified(&state);

	if (modified)
		snprintf(out, CONFIG_TEXT, "%s was modified or removed: reload paxshmd", modified);
	else
		snprintf(out, CONFIG_TEXT, "the last reload was refused: %s", state.refused);
	return modified || state.refused[0] ? out : NULL;
}

void print_config(paxshm_session *s)
{
	struct config_state state;
	char text[CONFIG_TEXT];

	if (config_obstacle(s, text))
		print("config    %s\n", text);
	if (config_state_read(paxshm_socket(s), &state) && state.keys[0])
		print("keys      %s\n", state.keys);
}

void add_config(paxshm_session *s, json_t *out)
{
	struct config_state state;
	char text[CONFIG_TEXT], *rest = config_state_read(paxshm_socket(s), &state) ? state.keys : NULL;
	json_t *keys = rest ? json_array() : json_null();

	while (rest && *rest) {
		const char *name = strsep(&rest, " ");

		json_array_append_new(keys, json_text(name, strlen(name)));
	}
	json_object_set_new(out, "keys", keys);
	json_object_set_new(out, "config_not_in_force",
			    config_obstacle(s, text) ? json_text(text, strlen(text)) : json_null());
}
