# SPDX-License-Identifier: Apache-2.0
"""The programs and commands of docs/python.md and its examples, as printed. install.sh runs the lines for pip."""

import re
import subprocess
from pathlib import Path

import paxshm
from support import PATIENCE, TOP, TestCase

PAGE = Path(TOP, "docs/python.md").read_text(encoding="utf-8")
EXAMPLES = {f"{name}.py": Path(TOP, f"docs/examples/{name}.py").read_text(encoding="utf-8")
            for name in "client devices pieces pool ranks server store tasks".split()}
BLOCK = r"```\w+\n((?:.*\n)*?)```\n"


def programs():
    """Return the name and text of each sample that is a Python file."""
    return dict(re.findall(r"<!-- sample: (\w+\.py) -->\n" + BLOCK, PAGE), **EXAMPLES)


def sessions():
    """Return the script and the output of each block that begins with a prompt. "> " continues a command."""
    in_docstrings = re.findall(r'^(\$ .*?)"""', "".join(EXAMPLES.values()), re.M | re.S)
    blocks = [block.strip().splitlines(True) for block in re.findall(BLOCK, PAGE) + in_docstrings]
    return [("".join(line[2:] for line in lines if line.startswith(("$ ", "> "))),
             "".join(line for line in lines if not line.startswith(("$ ", "> "))))
            for lines in blocks if lines and lines[0].startswith("$ ")]


class Page(TestCase):
    def run_sessions(self, with_mpi, environment):
        folder = self.folder()
        for name, text in programs().items():
            Path(folder, name).write_text(text)
        chosen = [session for session in sessions() if session[0].startswith("mpirun") == with_mpi]
        self.assertTrue(chosen)
        for script, output in chosen:
            with self.subTest(script):
                shown = subprocess.check_output(["sh", "-ec", script], cwd=folder, env=environment, timeout=PATIENCE,
                                                stdin=subprocess.DEVNULL, stderr=subprocess.STDOUT)
                self.assertEqual(shown.decode().strip(), output)

    def test_every_program_is_run(self):
        used = "".join(script for script, _ in sessions()) + "".join(programs().values())
        self.assertEqual(set(re.findall(r"\w+\.py\b", used)), set(programs()))

    def test_with_paxctl_job(self):
        self.run_sessions(False, self.without_agent())

    def test_with_mpi(self):
        self.run_sessions(True, self.with_mpi())

    def test_the_page_names_the_whole_interface(self):
        functions = [name for name in paxshm.__all__ if name.islower()]
        classes = paxshm.Lock, paxshm.Semaphore, paxshm.Permit, paxshm.Counter
        members = [name for cls in classes for name in dir(cls) if not name.startswith("_")]
        errors = [error.__name__ for error in paxshm.Error.__subclasses__()]
        self.assertEqual([name for name in functions + members + errors if f"`{name}" not in PAGE], [])
