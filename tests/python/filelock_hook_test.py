# SPDX-License-Identifier: Apache-2.0
"""paxctl job --filelock, on one machine. FILELOCK_PYTHONS lists further interpreters that have the package filelock."""

import os
import shutil
import subprocess
from pathlib import Path

from support import HERE, PATIENCE, TOP, TestCase, filelock_pythons

ASK = ["sh", "-c", 'paxctl lock -n --file "$0" -- true']


class Hook(TestCase):
    def setUp(self):
        super().setUp()
        if not filelock_pythons():
            self.not_tried("paxctl job --filelock (no Python has the package filelock: scripts/deps recipes)")
        self.python, self.work = filelock_pythons()[0], self.shared_folder()
        self.environment = self.without_agent()
        self.environment.pop("PYTHONPATH")

    def shown(self, *command, status=0, **variables):
        done = subprocess.run(command, env=dict(self.environment, **variables), cwd=self.work, timeout=PATIENCE,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, universal_newlines=True)
        self.assertEqual(done.returncode, status, done.stdout)
        return done.stdout

    def in_job(self, *command, paxctl="paxctl", **options):
        return self.shown(paxctl, "job", "--filelock", "--", *command, **options)

    def write(self, name, text):
        path = Path(self.work, name)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)

    def test_a_program_sees_no_difference_but_holds_the_clusters_lock(self):
        for python in filelock_pythons():
            with self.subTest(python):
                program = [python, os.path.join(HERE, "filelock_user.py"), self.work]
                self.assertEqual(self.in_job(*program, *ASK), self.shown(*program))
        self.assertIn("the lock was free", self.shown("paxctl", "job", "--", *program, *ASK, status=1))

    def test_another_sitecustomize_still_runs_and_nothing_else_is_loaded(self):
        self.write("own/sitecustomize.py", "print('own')")
        code = "import sys; print(sorted({*sys.modules, 'sitecustomize'}), sys.path[-3:])"
        for path in "own", "":
            self.assertEqual(self.in_job(self.python, "-c", code, PYTHONPATH=path),
                             self.shown(self.python, "-c", code, PYTHONPATH=path))

    def test_its_errors_are_shown(self):
        self.write("own/sitecustomize.py", "import missing")
        self.assertRegex(self.in_job(self.python, "-c", "import filelock; print(filelock.FileLock.__module__)",
                                     PYTHONPATH="own"), "(?s)Error in sitecustomize.*'missing'\npaxshm")

    def test_nested_jobs_and_a_folder_that_is_called_paxshm(self):
        self.write("paxshm/README.md", "a clone")
        code = "import filelock, paxshm; print(issubclass(filelock.FileLock, paxshm.FileLock))"
        for outer in [], ["--filelock"]:
            self.assertEqual(self.shown("paxctl", "job", *outer, "--", "paxctl", "job", "--filelock", "--",
                                        self.python, "-c", code), "True\n")

    def test_it_is_never_flock_alone(self):
        code = "import filelock; filelock.FileLock('a.lock').acquire()"
        self.write("paxshm/__init__.py", "")  # a package of that name without FileLock
        self.assertEqual(self.in_job(self.python, "-c", code), "")
        self.assertRegex(self.in_job(self.python, "-c", "import paxshm;" + code, status=1), "RuntimeError: .* pip")

    def test_a_submitted_job_inherits_the_hook(self):
        code = "import filelock, paxshm\nwith filelock.FileLock('a'): print(bool(paxshm.holder(paxshm.file_key('a'))))"
        self.shown("paxctl", "lock", "key", "--", "true")  # a batch job creates no pool in a local home
        submitted = ["env", "SLURM_JOB_ID=8"]
        for command in [], submitted, [*submitted, "paxctl", "job", "--launcher", "local", "--"]:
            self.assertEqual(self.shown("paxctl", "job", "--launcher", "local", "--filelock", "--", *command,
                                        self.python, "-c", code, SLURM_JOB_ID="7"), "True\n")

    def test_after_make_install(self):
        if not os.environ["PYTHONPATH"]:
            self.skipTest("the package of pip is tested")
        prefix = Path(self.work, "local[1]")
        (prefix / "bin").mkdir(parents=True)
        for program in "paxctl", "paxshmd":
            shutil.copy(os.path.join(os.environ["BUILD"], program), str(prefix / "bin"))
        paxctl = str(prefix / "bin/paxctl")
        self.assertRegex(self.in_job("true", paxctl=paxctl, status=125), r"\Apaxctl: .*pip install.*make install.*\n\Z")
        self.shown("make", "-s", "-C", TOP, "install-python", "BUILD=" + os.environ["BUILD"], "PREFIX=" + self.work,
                   MAKEFLAGS="")
        os.rename(self.work + "/lib", str(prefix / "lib"))
        code = "import filelock, paxshm; print(paxshm.__file__)"
        self.assertEqual(self.in_job(self.python, "-c", code, paxctl=paxctl),
                         os.path.realpath(str(prefix / "lib/paxshm/python/paxshm/__init__.py")) + "\n")
