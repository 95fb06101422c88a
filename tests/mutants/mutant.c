/* SPDX-License-Identifier: Apache-2.0 */
/* Reads from PAXSHM_MUTANT which mutant is switched on in this process (mutant.h). */
#include <stdlib.h>

#include "tests/mutants/mutant.h"

#ifdef PAXSHM_MUTANTS
const char *paxshm_mutant;

__attribute__((constructor)) static void choose(void)
{
	paxshm_mutant = getenv("PAXSHM_MUTANT");
}
#endif
