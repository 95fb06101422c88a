/* SPDX-License-Identifier: Apache-2.0 */
/* progress: shows a progress line on standard error, if that is a terminal and a case takes longer than a second. */
#ifndef PAXSHM_BENCH_HARNESS_PROGRESS_H
#define PAXSHM_BENCH_HARNESS_PROGRESS_H

void progress_begin(void); /* marks the start of a case */
void progress(const char *bench, const char *what);
void progress_end(void); /* erases the line; call it before printing anything else */

#endif
