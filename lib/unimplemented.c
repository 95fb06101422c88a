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

UNIMPLEMENTED(paxshm_lock_value, paxshm_lock_handle *l, void *value, size_t cap, size_t *ret_len)
