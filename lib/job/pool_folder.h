/* SPDX-License-Identifier: Apache-2.0 */
/* pool_folder: the name of a pool, as in PAXSHM_POOL, `paxctl job --join` and paxshm_join(), and its folder. */
#ifndef PAXSHM_LIB_JOB_POOL_FOLDER_H
#define PAXSHM_LIB_JOB_POOL_FOLDER_H

#include <stdbool.h>

#define POOL_VARIABLE "PAXSHM_POOL"
#define POOL_SESSION_VARIABLE "PAXSHM_POOL_SESSION" /* for paxctl's commands: the setsid(2) session of its agent */
#define POOL_FOLDER_BYTES 256u

/* `name`: a word, which stands for ~/.paxshm/NAME, or an absolute path. Returns NULL, or says what is wrong. */
const char *pool_folder(const char *name, char ret[POOL_FOLDER_BYTES]);

/* What the user calls the pool: NAME for ~/.paxshm/NAME, else the whole path. Points into `folder`. */
const char *pool_name(const char *folder);

/* Finds the pool in ~/.paxshm that was used last. */
bool pool_find_latest(char ret_name[POOL_FOLDER_BYTES]);

#endif
