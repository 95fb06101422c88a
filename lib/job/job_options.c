/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/job/job_options.h"

#include <net/if.h>
#include <stdlib.h>
#include <string.h>

/* Reads a decimal number from 1 to `most`, and returns what follows it. NULL: there is none. */
static const char *take_number(const char *text, uint32_t most, uint32_t *ret)
{
	char *end;
	unsigned long long n = strtoull(text, &end, 10);

	if (*text < '0' || *text > '9' || n < 1 || n > most)
		return NULL;
	*ret = (uint32_t)n;
	return end;
}

bool job_parse_number(const char *text, uint32_t most, uint32_t *ret)
{
	text = take_number(text, most, ret);
	return text && !*text;
}

bool job_parse_ports(const char *text, uint16_t *ret_first, uint16_t *ret_last)
{
	uint32_t first = 0, last;

	text = take_number(text, UINT16_MAX, &first);
	last = first;
	if (text && *text == '-')
		text = take_number(text + 1, UINT16_MAX, &last);
	if (!text || *text || last < first)
		return false;
	*ret_first = (uint16_t)first;
	*ret_last = (uint16_t)last;
	return true;
}

bool job_is_interface(const char *name)
{
	return *name && strlen(name) < IF_NAMESIZE && !strpbrk(name, " \t\r\n");
}

bool job_is_serve_name(const char *name)
{
	return !strchr(name, '\n') && (*name == '/' || (*name && *name != '.' && !strchr(name, '/')));
}
