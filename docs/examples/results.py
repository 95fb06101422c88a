# SPDX-License-Identifier: Apache-2.0
"""Every rank adds its results to one HDF5 file, with the serial library."""
import os
import sys

import h5py  # type: ignore
import paxshm

PATH = "results.h5"
rank = int(os.environ.get("SLURM_PROCID", 0))

for step in range(20):
    values = [float(rank + step * i) for i in range(1000)]  # ranks compute at the same time
    with paxshm.Lock(paxshm.file_key(PATH)) as lock:
        if lock.owner_died and os.path.exists(PATH):
            print(f"a rank died while it wrote {PATH}; remove that file", file=sys.stderr)
            os._exit(1)  # without a release, so that the next holder is told as well
        with h5py.File(PATH, "a") as file:
            file[f"rank{rank}-step{step}"] = values
