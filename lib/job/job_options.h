/* SPDX-License-Identifier: Apache-2.0 */
/*
 * job_options: the values that `paxctl job`, `paxctl serve`, the variables of paxshm_mpi_open() and the settings of
 * job_channel.h have in common. Each function returns false if the text is wrong, and the caller says so.
 */
#ifndef PAXSHM_LIB_JOB_JOB_OPTIONS_H
#define PAXSHM_LIB_JOB_JOB_OPTIONS_H

#include <stdbool.h>
#include <stdint.h>

#define JOB_HOME_FOLDER "/.paxshm/" /* below the home directory: has the folder of each `paxctl serve NAME` */

bool job_parse_number(const char *text, uint32_t most, uint32_t *ret);           /* decimal, from 1 to `most` */
bool job_parse_ports(const char *text, uint16_t *ret_first, uint16_t *ret_last); /* "FIRST-LAST", or one port */
bool job_is_interface(const char *name);

/* The NAME of `paxctl serve`: a word, or the absolute path of a folder. */
bool job_is_serve_name(const char *name);

#endif
