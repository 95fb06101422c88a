# SPDX-License-Identifier: Apache-2.0
"""The binding that lib/README.md shows under "A binding of your own", as printed."""

import os
import re
import signal
import subprocess
import sys
from pathlib import Path

from support import PATIENCE, TOP, TestCase, sleeps_in_futex, wait_until, waiters

PAGE = Path(TOP, "lib/README.md").read_text(encoding="utf-8")
BINDING = re.search(r"sample: binding\.py -->\n```python\n(.*?)```", PAGE, re.S)[1]
LIBRARY = Path(TOP, os.environ.get("BUILD", "build"))

# Code that nests two blocks on one key. The inner block stands for another task of the same thread.
TWO_TASKS = """
import signal, sys
signal.signal(signal.SIGINT, signal.default_int_handler)
with locked(sys.argv[1].encode()):
    try:
        with locked(sys.argv[1].encode()):
            print("both tasks hold the lock")
    except KeyboardInterrupt:
        print("interrupted")
"""

MOVED_TASK = """
import concurrent.futures, sys
for _ in range(2):
    task = locked(sys.argv[1].encode())
    task.__enter__()
    concurrent.futures.ThreadPoolExecutor().submit(task.__exit__, None, None, None).result()
"""


class OwnBinding(TestCase):
    def start(self, code):
        if not Path(LIBRARY, "libpaxshm.so.0").exists():
            self.not_tried("the binding of paxshm(7) (the shared library was not built)")
        program = subprocess.Popen([sys.executable, "-c", BINDING + code, self.key], stdout=subprocess.PIPE,
                                   env=dict(os.environ, LD_LIBRARY_PATH=str(LIBRARY)))
        self.addCleanup(program.kill)
        return program

    def test_a_second_task_of_the_thread_waits_until_ctrl_c(self):
        program = self.start(TWO_TASKS)
        wait_until(lambda: program.poll() is not None or program.pid in waiters(self.key))
        self.assertIsNone(program.poll())
        wait_until(lambda: sleeps_in_futex(program.pid))
        program.send_signal(signal.SIGINT)
        self.assertEqual(program.communicate(timeout=PATIENCE)[0], b"interrupted\n")
        self.assertEqual(program.returncode, 0)

    def test_a_task_releases_the_lock_in_another_thread(self):
        program = self.start(MOVED_TASK)
        program.communicate(timeout=PATIENCE)
        self.assertEqual(program.returncode, 0)
