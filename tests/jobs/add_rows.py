# SPDX-License-Identifier: Apache-2.0
"""add_rows.py sqlite|hdf5 FILE PARITY: one of two programs that number the rows of a file, under its lock.

Each adds only the rows of its parity, so it must see each row of the other. Both libraries keep their own locks, and
raise an error if they meet the other program. At the end, it prints the rows.
"""

import functools
import sqlite3
import sys
import time

import paxshm

ROWS = 6


def is_my_turn(rows: list[int], parity: int) -> bool:
    return len(rows) < ROWS and len(rows) % 2 == parity


def visit_database(database: sqlite3.Connection, parity: int) -> list[int]:
    """The connection stays open between the turns."""
    with database:
        database.execute("BEGIN EXCLUSIVE")
        rows = [number for (number,) in database.execute("SELECT number FROM rows")]
        if is_my_turn(rows, parity):
            database.execute("INSERT INTO rows VALUES (?)", [len(rows)])
    return rows


def visit_hdf5_file(path: str, parity: int) -> list[int]:
    import h5py  # Only this format needs it, and it is slow to load.

    with h5py.File(path, "a") as file:
        if "rows" not in file:
            file.create_dataset("rows", shape=(0,), maxshape=(None,), dtype="i")
        rows: list[int] = file["rows"][:].tolist()
        if is_my_turn(rows, parity):
            file["rows"].resize((len(rows) + 1,))
            file["rows"][-1] = len(rows)
    return rows


def main() -> None:
    kind, path, parity = sys.argv[1:]
    if kind == "sqlite":
        visit = functools.partial(visit_database, sqlite3.connect(path, timeout=0))
    else:
        visit = functools.partial(visit_hdf5_file, path)
    rows: list[int] = []
    while len(rows) < ROWS:
        time.sleep(0.05)
        with paxshm.Lock(paxshm.file_key(path)):
            rows = visit(int(parity))
    print(*rows, sep="\n")


main()
