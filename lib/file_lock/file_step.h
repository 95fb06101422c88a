/* SPDX-License-Identifier: Apache-2.0 */
/* file_step: what the acquire of a file's lock must do next. file_sequence.h decides it. */
#ifndef PAXSHM_LIB_FILE_LOCK_FILE_STEP_H
#define PAXSHM_LIB_FILE_LOCK_FILE_STEP_H

#include <stdint.h>

enum file_step_kind {
	FILE_ASK,        /* Acquire `key`. */
	FILE_PAUSE,      /* Let the time until `until_ns` pass. The keys stay held. */
	FILE_BEGIN_ANEW, /* The same, but the keys were given back. */
	FILE_HELD,       /* The lock is complete. */
	FILE_FAILED,     /* The acquire has ended with `error`, and holds nothing. */
};

struct file_step {
	enum file_step_kind kind;
	struct paxshm_lock_handle *key;
	bool by_agent; /* the key must come from the agent, even if this host has it */
	uint64_t until_ns;
	int error;
};

#endif
