# SPDX-License-Identifier: Apache-2.0
"""Adds 10 to a number, with only the package filelock. update.sh runs it under the hook."""

from pathlib import Path
from filelock import FileLock

number = Path("number")
for _ in range(10):
    with FileLock("locks/number.lock"):
        number.write_text(f"{int(number.read_text()) + 1}\n")
