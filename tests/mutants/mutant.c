/* SPDX-License-Identifier: Apache-2.0 */
/* The mutant that is alive in this process: PAXSHM_MUTANT=NAME. See mutant.h. */
#include <stdlib.h>

#include "tests/mutants/mutant.h"

#ifdef PAXSHM_MUTANTS
const char *paxshm_mutant;

__attribute__((constructor)) static void choose(void)
{
	paxshm_mutant = getenv("PAXSHM_MUTANT");
}
#endif
