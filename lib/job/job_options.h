/* SPDX-License-Identifier: Apache-2.0 */
/*
 * job_options: the values that `paxctl job`, `paxctl serve`, the variables of paxshm_mpi_open() and the settings of
 * job_channel.h have in common. Each function returns false if the text is wrong, and the caller says so.
 */
#ifndef PAXSHM_LIB_JOB_JOB_OPTIONS_H
#define PAXSHM_LIB_JOB_JOB_OPTIONS_H

#include <net/if.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#define JOB_HOME_FOLDER "/.paxshm/" /* below the home directory: has the folder of each `paxctl serve NAME` */

/* Reads a decimal number from 1 to `most`, and returns what follows it. NULL: there is none. */
static inline const char *job_take_number(const char *text, uint32_t most, uint32_t *ret)
{
	char *end;
	unsigned long long n = strtoull(text, &end, 10);

	if (*text < '0' || *text > '9' || n < 1 || n > most)
		return NULL;
	*ret = (uint32_t)n;
	return end;
}

static inline bool job_parse_number(const char *text, uint32_t most, uint32_t *ret)
{
	text = job_take_number(text, most, ret);
	return text && !*text;
}

/* "FIRST-LAST", or one port. */
static inline bool job_parse_ports(const char *text, uint16_t *ret_first, uint16_t *ret_last)
{
	uint32_t first = 0, last;

	text = job_take_number(text, UINT16_MAX, &first);
	last = first;
	if (text && *text == '-')
		text = job_take_number(text + 1, UINT16_MAX, &last);
	if (!text || *text || last < first)
		return false;
	*ret_first = (uint16_t)first;
	*ret_last = (uint16_t)last;
	return true;
}

static inline bool job_is_interface(const char *name)
{
	return *name && strlen(name) < IF_NAMESIZE && !strpbrk(name, " \t\r\n");
}

/* The NAME of `paxctl serve`: a word, or the absolute path of a folder. */
static inline bool job_is_serve_name(const char *name)
{
	return !strchr(name, '\n') && (*name == '/' || (*name && *name != '.' && !strchr(name, '/')));
}

#endif
