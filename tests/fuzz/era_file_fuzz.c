/* SPDX-License-Identifier: Apache-2.0 */
/* era_file_fuzz: the input is a file with the record of a voter. What is read from a place is written back byte for
 * byte. */
#include "lib/base/base.h"
#include "tools/paxshmd/disk/era_file_format.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len)
{
	unsigned char again[ERA_ENTRY_BYTES];
	struct era_entry r;
	int place = era_file_newest(bytes, len, &r);

	if (place < 0 || !r.voters.n) /* version 1 is read, and not written any more */
		return 0;
	era_file_encode(&r, again);
	ASSERT(memcmp(bytes + (size_t)place * ERA_FILE_PLACE, again, ERA_ENTRY_BYTES) == 0);
	return 0;
}
