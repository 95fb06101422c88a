/* SPDX-License-Identifier: Apache-2.0 */
/* Every rank adds its results to one HDF5 file, with the serial library. */
#include <err.h>
#include <hdf5.h>
#include <hdf5_hl.h>
#include <paxshm.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define PATH "results.h5"
#define POINTS 1000

static void save(paxshm_session *s, const char *key, const char *name, const double *values)
{
	struct paxshm_grant grant = PAXSHM_INIT(grant);
	int rc = paxshm_lock_with(s, key, NULL, &grant);

	if (rc < 0)
		errx(1, "%s", paxshm_strerror(rc));
	int exists = access(PATH, F_OK) == 0;

	if (exists && (grant.flags & PAXSHM_OWNER_DIED))
		errx(1, "a rank died while it wrote %s; remove that file", PATH);

	hid_t file = exists ? H5Fopen(PATH, H5F_ACC_RDWR, H5P_DEFAULT)
			    : H5Fcreate(PATH, H5F_ACC_EXCL, H5P_DEFAULT, H5P_DEFAULT);
	if (file < 0 || H5LTmake_dataset_double(file, name, 1, &(hsize_t){ POINTS }, values) < 0 || H5Fclose(file) < 0)
		errx(1, "cannot write %s", PATH);

	if ((rc = paxshm_unlock(s, key)) < 0)
		errx(1, "%s", paxshm_strerror(rc));
}

int main(void)
{
	const char *procid = getenv("SLURM_PROCID");
	int rank = procid ? atoi(procid) : 0;
	char key[PAXSHM_FILE_KEY_BYTES];
	paxshm_session *s;

	if (paxshm_file_key(PATH, key) < 0)
		errx(1, "cannot resolve the path %s", PATH);
	if (paxshm_open(&s, NULL) < 0)
		errx(1, "%s", paxshm_open_reason());
	for (int step = 0; step < 20; step++) {
		double values[POINTS];
		char name[64];

		for (int i = 0; i < POINTS; i++) /* ranks compute at the same time */
			values[i] = rank + step * i;
		snprintf(name, sizeof(name), "rank%d-step%d", rank, step);
		save(s, key, name, values);
	}
}
