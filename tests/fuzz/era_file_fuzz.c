/* SPDX-License-Identifier: Apache-2.0 */
/* era_file_fuzz: decodes the input as a voter's era file. The newest valid entry must encode to the same bytes
 * again. */
#include "lib/base/base.h"
#include "tools/paxshmd/disk/era_file_format.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len)
{
	unsigned char again[ERA_ENTRY_BYTES];
	struct era_entry r;
	int place = era_file_newest(bytes, len, &r);

	if (place < 0 || !r.voters.n) /* skip invalid files, and format version 1, which cannot be written */
		return 0;
	era_file_encode(&r, again);
	ASSERT(memcmp(bytes + (size_t)place * ERA_FILE_PLACE, again, ERA_ENTRY_BYTES) == 0);
	return 0;
}
