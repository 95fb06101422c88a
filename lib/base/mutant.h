/* SPDX-License-Identifier: Apache-2.0 */
/*
 * mutant: planted mistakes, to see that a test finds each. MUTANT(n) is at the place of the mistake, and is 0 in normal
 * builds. `make mutants` builds with -DPAXSHM_MUTANTS and switches on one at a time. tests/mutants/list describes them.
 */
#ifndef PAXSHM_LIB_BASE_MUTANT_H
#define PAXSHM_LIB_BASE_MUTANT_H

#ifdef PAXSHM_MUTANTS
extern int paxshm_mutant; /* tests/mutants/mutant.c: from the environment */
#define MUTANT(n) (paxshm_mutant == (n))
#else
#define MUTANT(n) 0
#endif

#endif
