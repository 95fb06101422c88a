# SPDX-License-Identifier: Apache-2.0
"""Tests once(). failure_test.py covers a lost lock, and interrupt_test.py covers Ctrl-C."""

import contextlib
import os
import pathlib
import subprocess

import paxshm
from support import PATIENCE, TestCase, in_thread, on_host, wait_until, waiters


class Once(TestCase):
    def setUp(self):
        super().setUp()
        self.path = self.key = os.path.realpath(self.folder()) + "/datasets/climate-reanalysis/1979-2024/unpacked"

    def is_needed(self, *args, **kwargs):
        with paxshm.once(self.path, *args, **kwargs) as needed:
            return needed

    def test_the_first_block_does_the_work(self):
        with paxshm.once(self.path) as needed:
            self.assertIs(needed, True)
            self.assertFalse(os.path.exists(self.path))
            self.assert_held()
        self.assert_free()
        self.holding_peer()
        self.assertIs(self.is_needed(), False)

    def test_an_exception_leaves_the_work_to_a_waiter(self):
        with self.assertRaises(SystemExit), paxshm.once(self.path) as _:
            waiting = in_thread(self.is_needed)
            wait_until(lambda: waiters(self.key))
            raise SystemExit(0)
        self.assertTrue(waiting.result(PATIENCE))

    def test_so_does_a_process_that_is_killed(self):
        peer = self.peer()
        self.assertTrue(peer.run("globals().setdefault('block', paxshm.once(key)).__enter__()"))
        self.assertRaisesRegex(paxshm.Timeout, "held by", self.is_needed, blocking=False)
        self.assertRaises(paxshm.Timeout, self.is_needed, 0.01)
        peer.kill()
        self.assertTrue(self.is_needed())

    def test_paxctl_waits_for_python(self):
        with paxshm.once(self.path) as _:
            shell = subprocess.Popen(["paxctl", "once", self.path, "--", "false"], env=on_host(1))
            wait_until(lambda: waiters(self.key))
        self.assertEqual(shell.wait(PATIENCE), 0)

    def test_waiters_see_finished_work_while_a_reader_has_the_lock(self):
        reader = self.peer(1)
        with paxshm.once(self.path) as _:
            reader.start("_ = globals().setdefault('shared', paxshm.Lock(key, shared=True)).acquire()")
            wait_until(lambda: waiters(self.key))
            shell = subprocess.Popen(["paxctl", "once", self.path, "--", "false"], env=on_host(1))
            waiting = in_thread(self.is_needed)
            wait_until(lambda: len(waiters(self.key)) == 3)
        reader.result()
        self.assertEqual((shell.wait(PATIENCE), waiting.result(PATIENCE)), (0, False))

    def test_python_waits_for_paxctl(self):
        with subprocess.Popen(["paxctl", "once", self.path, "--", "sh", "-c", "echo; cat"], env=on_host(2),
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE) as shell:
            shell.stdout.readline()
            waiting = in_thread(self.is_needed)
            wait_until(lambda: waiters(self.key))
        self.assertFalse(waiting.result(PATIENCE))

    def test_a_forked_child_that_leaves_the_block_has_not_done_the_work(self):
        peer = self.peer()
        peer.run("""with paxshm.once(key) as _:
    child = os.fork()
    if child:
        os.wait()
        marked = os.path.exists(key)
if not child:
    os._exit(0)""")
        self.assertEqual(peer.run("marked, os.path.exists(key)"), (False, True))

    def test_a_marker_that_cannot_be_created(self):
        with self.assertRaises(NotADirectoryError) as caught, paxshm.once(self.path) as _:
            os.makedirs(os.path.dirname(os.path.dirname(self.path)))
            open(os.path.dirname(self.path), "w").close()
        self.assertEqual(caught.exception.filename, self.path)
        self.assert_free()
        self.assertRaises(NotADirectoryError, self.is_needed)

    def test_the_block_may_create_the_path(self):
        with self.assertRaises(KeyError), paxshm.once(self.path) as _:
            os.makedirs(self.path)
            self.assertRaises(paxshm.Timeout, in_thread(lambda: self.is_needed(blocking=False)).result, PATIENCE)
            raise KeyError
        self.assertIs(self.is_needed(resume=True), True)
        self.assertIs(self.is_needed(), False)

    def test_a_directory_is_no_marker(self):
        for path in self.path + "/", self.folder():
            with self.assertRaises(IsADirectoryError) as caught, paxshm.once(path) as _:
                pass
            self.assertEqual(caught.exception.filename, path)
            self.assertIn("create .paxshm-done in it", caught.exception.strerror)

    def test_an_emptied_directory_is_refused(self):
        with paxshm.once(self.path) as _:
            os.makedirs(self.path + "/entry")
        os.rmdir(self.path + "/entry")
        os.utime(self.path + "/.paxshm-done", (0, 0))
        self.assertRaisesRegex(IsADirectoryError, "emptied", self.is_needed)

    def test_partial_output_returns_if_the_next_block_creates_none(self):
        with self.assertRaises(KeyError), paxshm.once(self.path) as _:
            os.makedirs(self.path + "/half")
            raise KeyError
        self.assertRaises(FileNotFoundError, self.is_needed)
        self.assert_free()
        self.assertEqual(os.listdir(self.path), ["half"])

    def test_the_work_follows_its_inputs(self):
        source = pathlib.Path(self.folder(), "source")
        with self.assertRaises(FileNotFoundError) as caught:
            self.is_needed(inputs=[source])
        self.assertEqual(caught.exception.filename, str(source))
        source.write_text("first")
        forms = [source], str(source), iter([source])
        self.assertEqual([self.is_needed(inputs=x) for x in forms], [True, False, False])
        self.assertEqual([self.is_needed(inputs=source, stamp=x) for x in "aab"], [True, False, True])
        with self.assertRaisesRegex(OSError, "input has changed"), paxshm.once(self.path, inputs=[source]) as _:
            source.write_text("second")
        self.assert_free()
        self.assertRaisesRegex(ValueError, "overlaps", self.is_needed, inputs=[self.path])
        self.assertRaisesRegex(ValueError, "empty", paxshm.once, self.path, stamp="")
        self.assertRaises(TypeError, paxshm.once, self.path, inputs=[1])

    def test_a_block_without_as_does_not_run(self):
        for lines in 1, 300:  # a long block needs a longer instruction
            with self.assertRaisesRegex(TypeError, "as needed"):
                exec("with paxshm.once(self.path):\n" + "    self.fail()\n" * lines)
        self.assert_free()
        with contextlib.ExitStack() as stack:
            self.assertIs(stack.enter_context(paxshm.once(self.path)), True)

    def test_misuse(self):
        self.assertRaises(ValueError, paxshm.once, self.path, clean=True, resume=True)
        block = paxshm.once(self.path)
        self.assertRaisesRegex(TypeError, "with", bool, block)
        with block as _:
            self.assertRaises(paxshm.Deadlock, self.is_needed)
            self.assertRaises(RuntimeError, block.__enter__)
