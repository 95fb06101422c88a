/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxctl/common/which_space.h"

#include <stdio.h>
#include <string.h>

#include "lib/base/print.h"

#define ANSWER_MS 500u /* time limit for the agent; the note about the space is not worth a longer wait */

bool has_other_spaces(const paxshm_session *s)
{
	struct paxshm_options options = PAXSHM_INIT(options);

	options.socket = paxshm_socket(s);
	options.agent_timeout_ms = ANSWER_MS;
	return strcmp(paxshm_space(s), SITE_SPACE) != 0 || paxshm_spaces(&options, NULL, 0) > 1;
}

char *in_space(const paxshm_session *s, char out[IN_SPACE_TEXT])
{
	*out = '\0';
	if (has_other_spaces(s))
		snprintf(out, IN_SPACE_TEXT, " in the space \"%s\"", paxshm_space(s));
	return out;
}

void note_space(const paxshm_session *s, const char *command, const char *advice)
{
	char space[IN_SPACE_TEXT];

	if (!*in_space(s, space))
		return;
	fflush(stdout);
	print_error("paxctl: %s: looked only%s%s\n", command, space, advice);
}
