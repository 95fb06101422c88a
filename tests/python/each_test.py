# SPDX-License-Identifier: Apache-2.0
"""Tests the loop of each(). The tests of lib/each cover how workers share a list."""

import errno
import os
import pathlib
import pickle
import signal
import subprocess
from typing import Any, List

import paxshm
from support import PATIENCE, TestCase, in_thread, on_host, wait_until


class Each(TestCase):
    def setUp(self) -> None:
        super().setUp()
        self.top = os.path.realpath(self.folder())
        self.pattern = self.top + "/out/{}.txt"
        self.key = self.pattern.format(1)

    def finish(self, items: Any, output: Any = None, **options: Any) -> List[Any]:
        """Do all pieces, and return their items."""
        taken = []
        for piece in paxshm.each(items, output or self.pattern, **options):
            taken.append(piece.item)
            pathlib.Path(piece.output).touch()
            piece.done()
        return taken

    def test_a_piece_is_locked_until_it_is_done(self) -> None:
        for piece in paxshm.each([1], self.pattern):
            self.assertEqual((piece.item, piece.number, piece.output), (1, 1, self.key))
            self.assert_held()
            self.assertRaises(paxshm.Deadlock, paxshm.once(piece.output).__enter__)
            piece.done()
            self.assert_free()
            self.assertRaisesRegex(RuntimeError, "has ended", piece.done)
        self.assertEqual(self.finish([1, 2, 2]), [2])

    def test_going_on_fails_a_piece(self) -> None:
        with self.assertRaisesRegex(paxshm.Incomplete, "not done: 2, 4$") as caught:
            for piece in paxshm.each(range(1, 5), self.pattern):
                pathlib.Path(piece.output).write_text("half")
                if piece.item % 2:
                    piece.done()
        self.assertEqual(pickle.loads(pickle.dumps(caught.exception)).items, [2, 4])
        self.assertEqual(self.finish(range(1, 5)), [2, 4])

    def test_a_collected_piece_cannot_be_marked(self) -> None:
        loop = iter(paxshm.each([1, 2], self.pattern))
        first, second = next(loop), next(loop)
        self.assertRaisesRegex(RuntimeError, "has ended", first.done)
        loop.close()
        self.assertRaisesRegex(RuntimeError, "has ended", second.done)
        self.assertRaises(paxshm.Incomplete, list, paxshm.each([1, 2], self.pattern))
        self.assertEqual(self.finish([1, 2]), [1, 2])

    def test_leaving_the_loop_releases_the_piece_at_once(self) -> None:
        pieces = paxshm.each([1], self.pattern)
        for piece in pieces:
            break
        self.assert_free()
        self.assertRaisesRegex(RuntimeError, "has ended", piece.done)

        def fail() -> None:
            for _ in pieces:
                raise KeyError

        try:
            fail()
        except KeyError:  # The traceback still has the frame.
            self.assert_free()
        self.assertEqual(self.finish([1]), [1])

    def test_a_waiting_worker_redoes_a_piece_that_was_left(self) -> None:
        for _ in paxshm.each([1, 2], self.pattern):
            other = in_thread(lambda: self.finish([1, 2]))
            wait_until(lambda: os.path.exists(self.pattern.format(2)))
            break
        self.assertEqual(other.result(PATIENCE), [2, 1])

    def test_paxctl_shares_the_list(self) -> None:
        command = ["paxctl", "each", "-", self.pattern, "-c", f"echo shell >{self.pattern}"]
        for piece in paxshm.each([1, 2], self.pattern):
            shell = subprocess.Popen(command, env=on_host(1), stdin=subprocess.PIPE)
            assert shell.stdin
            with shell.stdin:
                shell.stdin.write(b"1\n2\n")
            wait_until(lambda: os.path.exists(self.pattern.format(2)))
            piece.done()
        self.assertEqual(shell.wait(PATIENCE), 0)
        self.assertEqual([pathlib.Path(self.pattern.format(i)).read_text() for i in (1, 2)], ["", "shell\n"])

    def test_ctrl_c_ends_a_wait(self) -> None:
        peer = self.peer()
        pid = peer.run("os.getpid()")
        for piece in paxshm.each([1, 2], self.pattern):
            peer.start(f"[piece.done() for piece in paxshm.each([1, 2], {self.pattern!r})]")
            wait_until(lambda: os.path.exists(self.pattern.format(2)))
            os.kill(pid, signal.SIGINT)
            self.assertRaises(KeyboardInterrupt, peer.result)
            piece.done()

    def test_a_forked_child_leaves_the_piece_to_its_parent(self) -> None:
        for piece in paxshm.each([1], self.pattern):
            child = os.fork()
            if not child:
                try:
                    piece.done()
                except RuntimeError:
                    os._exit(0)
                finally:
                    os._exit(1)
            self.assertEqual(os.waitpid(child, 0)[1], 0)
            self.assert_held()
            piece.done()

    def test_the_output_has_the_type_of_its_pattern(self) -> None:
        cases: Any = [(b"\xff", os.fsencode(self.pattern), os.fsencode(self.top) + b"/out/\xff.txt"),
                      (pathlib.Path("in/a.fq"), pathlib.Path(self.top, "{/.}"), pathlib.Path(self.top, "a")),
                      ((1, 2), lambda pair: f"{self.top}/{sum(pair)}{{}}", self.top + "/3{}")]
        for item, output, path in cases:
            for piece in paxshm.each([item], output):
                self.assertEqual((piece.item, piece.output), (item, path))
                piece.done()
            self.assertTrue(os.path.exists(path))

    def test_a_set_is_sorted(self) -> None:
        self.assertEqual(self.finish(set("hgfedcba")), list("abcdefgh"))

    def test_pieces_follow_their_inputs(self) -> None:
        inputs = self.top + "/{}.in"
        for item in "ab":
            pathlib.Path(inputs.format(item)).touch()
        self.assertEqual(self.finish(["a", "b"], inputs=inputs), ["a", "b"])
        pathlib.Path(inputs.format("b")).write_text("more")
        self.assertEqual(self.finish(["a", "b"], inputs=[pathlib.Path(inputs)]), ["b"])
        with self.assertRaises(paxshm.Incomplete):
            for piece in paxshm.each(["a"], self.pattern, inputs=inputs, stamp="v2"):
                pathlib.Path(inputs.format("a")).write_text("changed")
                self.assertRaisesRegex(OSError, "an input has changed", piece.done)

    def test_the_options_reach_the_library(self) -> None:
        with self.assertRaises(paxshm.Error) as caught:
            for piece in paxshm.each([1, 2, 3], self.pattern, max_failures=2):
                pathlib.Path(piece.output).write_text("checkpoint")
        self.assertEqual((caught.exception.errno, piece.item), (errno.EBADE, 2))
        self.finish([1], resume=True)
        self.assertEqual(pathlib.Path(self.key).read_text(), "checkpoint")
        for piece in paxshm.each([3], self.pattern, clean=True):
            self.assertRaises(FileNotFoundError, piece.done)
            break

    def test_all_idle_workers_but_one_may_leave(self) -> None:
        for piece in paxshm.each([1], self.pattern):
            others = [in_thread(lambda: self.finish([1], leave=True)) for _ in range(2)]
            wait_until(lambda: others[0].done() or others[1].done())
            piece.done()
        self.assertEqual([other.result(PATIENCE) for other in others], [[], []])

    def test_bad_lists_are_refused(self) -> None:
        self.assertRaisesRegex(TypeError, "splitlines", self.finish, "samples.txt")
        self.assertRaisesRegex(ValueError, "splitlines", self.finish, ["a\n"])
        self.assertRaisesRegex(TypeError, "pass a function", self.finish, [object()])
        self.assertRaisesRegex(ValueError, "NUL", self.finish, ["a\0b"])
        self.assertRaisesRegex(ValueError, "same output", self.finish, [1, 2], self.top + "/one")
        self.assertRaisesRegex(ValueError, "stamp is empty", self.finish, [1], stamp="")
        self.assertRaises(ValueError, self.finish, [1], max_failures=-1)
        self.assertEqual(os.listdir(self.top), [])
        self.assertEqual(self.finish([]), [])
