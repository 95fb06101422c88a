# SPDX-License-Identifier: Apache-2.0
"""The ranks of mpi4py start the agents themselves, and append to one file.

$ mpirun -n 2 python3 -m mpi4py ranks.py
$ sort ranks.txt
rank 0
rank 1
"""

from mpi4py import MPI
import paxshm

with paxshm.mpi_open(MPI.COMM_WORLD):
    with paxshm.Lock(paxshm.file_key("ranks.txt")), open("ranks.txt", "a") as out:
        print("rank", MPI.COMM_WORLD.rank, file=out)
