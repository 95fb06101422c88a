/* SPDX-License-Identifier: Apache-2.0 */
/*
 * mutant: MUTANT(NAME) is true while that planted mistake is switched on. The product has no such hook: the edits
 * insert them into a copy (README.md).
 */
#ifndef PAXSHM_TESTS_MUTANTS_MUTANT_H
#define PAXSHM_TESTS_MUTANTS_MUTANT_H

#if defined(PAXSHM_MUTANTS) && !defined(MUTANT_ALIVE)
extern const char *paxshm_mutant; /* mutant.c reads it from the environment */
#define MUTANT_ALIVE paxshm_mutant
#endif

#ifdef MUTANT_ALIVE /* the name of the mutant that is switched on; NULL: none */
#define MUTANT(name) (MUTANT_ALIVE && MUTANT_ALIVE[0] == #name[0] && __builtin_strcmp(MUTANT_ALIVE, #name) == 0)
#else
#define MUTANT(name) 0
#endif

#endif
