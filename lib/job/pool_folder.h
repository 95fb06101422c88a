/* SPDX-License-Identifier: Apache-2.0 */
/* pool_folder: the name of a pool, which `paxctl serve`, `paxctl job --join` and paxshm_join() take, and its folder. */
#ifndef PAXSHM_LIB_JOB_POOL_FOLDER_H
#define PAXSHM_LIB_JOB_POOL_FOLDER_H

#include <stdbool.h>

#define POOL_FOLDER_BYTES 256u

/* `name`: a word, which stands for ~/.paxshm/NAME, or an absolute path. Returns NULL, or says what is wrong. */
const char *pool_folder(const char *name, char ret[POOL_FOLDER_BYTES]);

/* What the user calls the pool: NAME for ~/.paxshm/NAME, else the whole path. Points into `folder`. */
const char *pool_name(const char *folder);

/* Finds the pool in ~/.paxshm that was started or changed last, of those with a server that has not been stopped. */
bool pool_find_running(char ret_name[POOL_FOLDER_BYTES]);

#endif
