/* SPDX-License-Identifier: Apache-2.0 */
/* unimplemented: the calls that are declared and not implemented. Each returns -ENOSYS and ignores its arguments. */
#include <errno.h>

#include "lib/paxshm.h"

#define UNIMPLEMENTED(call, ...) \
	int call(__VA_ARGS__) \
	{ \
		return -ENOSYS; \
	}

#pragma GCC diagnostic ignored "-Wunused-parameter"
