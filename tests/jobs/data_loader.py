# SPDX-License-Identifier: Apache-2.0
"""data_loader.py METHOD: a DataLoader's workers and their parent add to a file under one lock, in a pool.

The first epoch takes no lock. It leaves PyTorch's handler for SIGCHLD in place when the parent joins.
"""

import sys
import time
from pathlib import Path

from torch.utils.data import DataLoader, Dataset

import paxshm

ITEMS = 20
total = Path("total")


def add_one() -> None:
    with paxshm.Lock("total"):
        before = int(total.read_text())
        time.sleep(0.002)  # so that a missing lock loses an update
        total.write_text(str(before + 1))


class Counted(Dataset):
    def __len__(self) -> int:
        return ITEMS

    def __getitem__(self, index: int) -> int:
        add_one()
        return index


if __name__ == "__main__":
    total.write_text("0")
    list(DataLoader(range(ITEMS), num_workers=2))
    add_one()
    for _ in DataLoader(Counted(), num_workers=2, multiprocessing_context=sys.argv[1]):
        add_one()
    assert int(total.read_text()) == 1 + 2 * ITEMS
