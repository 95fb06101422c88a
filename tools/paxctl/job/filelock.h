/* SPDX-License-Identifier: Apache-2.0 */
/*
 * filelock: paxctl job --filelock. The Python package has a directory with a sitecustomize.py, which replaces
 * filelock.FileLock in every Python of this job that has this directory in its PYTHONPATH.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_JOB_FILELOCK_H
#define PAXSHM_TOOLS_PAXCTL_JOB_FILELOCK_H

/* Puts that directory first in PYTHONPATH, for all nodes. On failure it prints the reason and returns false. */
bool filelock_set_path(void);

#endif
