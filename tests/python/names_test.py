# SPDX-License-Identifier: Apache-2.0
"""Tests names and messages from Python."""

import errno
import os
import pickle
import signal
import sys
from pathlib import Path

import paxshm
from support import PATIENCE, TestCase, in_thread, wait_until

SERVER = """
import os, paxshm
paxshm.publish(os.getcwd() + " " + os.environ["COLOUR"])
while True:
    message = paxshm.receive()
    paxshm.reply(message, message.data.upper())
"""

HANDLER = """
import os, signal, paxshm

def handle(data):
    if data == b"die" and not os.path.exists("died"):
        os.mkdir("died")
        os._exit(1)
    if data == b"term":
        os.kill(os.getpid(), signal.SIGTERM)
    return {b"die": b"alive", b"term": b"last", b"none": None, b"long": bytes(4097), b"text": "text"}[data]

paxshm.serve(handle)
os.mkdir("returned")
"""


class Names(TestCase):
    def test_register_publish_find_and_unregister(self):
        peer = self.peer()
        self.assertIsNone(paxshm.lookup(self.key))
        peer.run("paxshm.register(key)")
        self.assertEqual(paxshm.lookup(self.key).pid, peer.pid)
        self.assertEqual(paxshm.find(self.key, PATIENCE, ready=False)[1:], (False, None))
        self.assertRaises(paxshm.Timeout, paxshm.find, self.key, 0)
        peer.run("paxshm.publish('tcp://host2:7')")
        program = paxshm.find(self.key, PATIENCE)
        self.assertEqual((program.process.host, program.ready, program.address), ("host2", True, "tcp://host2:7"))
        self.assertRaises(paxshm.Timeout, paxshm.find, self.key, 0, newer=program.process.token)
        peer.run("paxshm.unregister(key)")
        self.assertIsNone(paxshm.lookup(self.key))

    def test_a_name_has_one_process(self):
        first, second = self.peer(2), self.peer(3)
        first.run("paxshm.register(key, 'first')")
        self.assertEqual(paxshm.find(self.key, PATIENCE).address, "first")
        self.assertRaisesRegex(paxshm.NameTaken, self.key, paxshm.register, self.key)
        self.assertRaises(paxshm.Timeout, paxshm.register, self.key, timeout=0.01)
        second.start("paxshm.register(key, 'second', timeout=None)")
        first.kill()
        second.result()
        self.assertEqual(paxshm.lookup(self.key).pid, second.pid)

    def test_stop_terminates_a_process_that_has_registered(self):
        peer = self.peer()
        peer.run("paxshm.register(key); paxshm.unregister(key); paxshm.register(key, 'here')")
        paxshm.stop(self.key, PATIENCE)
        self.assertEqual(peer.process.wait(PATIENCE), -signal.SIGTERM)

    def test_find_reports_a_failure_only_on_request(self):
        folder = self.folder()
        command = ["sh", "-c", "until [ -e go ]; do sleep 0.01; done; exit 3"]
        paxshm.ensure(self.key, command, PATIENCE, restart=True, cwd=folder)
        self.addCleanup(paxshm.stop, self.key, PATIENCE)
        Path(folder, "go").touch()
        with self.assertRaisesRegex(paxshm.Error, "failed on host1: exit status 3") as caught:
            paxshm.find(self.key, PATIENCE, failed=True)
        self.assertEqual(caught.exception.errno, errno.ECHILD)
        self.assertRaises(paxshm.Timeout, paxshm.find, self.key, 0.01)

    def test_a_bad_address_registers_nothing(self):
        self.assertRaisesRegex(paxshm.Error, "control characters", paxshm.register, self.key, "a\nb")
        self.assertIsNone(paxshm.lookup(self.key))

    def test_without_a_name(self):
        self.assertRaises(paxshm.NotFound, paxshm.publish)
        self.assertRaises(paxshm.NotFound, paxshm.unregister, self.key)
        self.assertRaises(paxshm.NotFound, paxshm.stop, self.key)

    def test_ensure_starts_a_program_once_and_stop_ends_it(self):
        folder, command = os.path.realpath(self.folder()), [sys.executable, "-c", SERVER]
        process = paxshm.ensure(self.key, command, PATIENCE, cwd=folder, env=dict(os.environ, COLOUR="red"))
        self.assertEqual(paxshm.call("name:" + self.key, b"hello", PATIENCE), b"HELLO")
        self.assertEqual(paxshm.find(self.key, PATIENCE).address, folder + " red")
        self.assertEqual(self.peer().run("paxshm.ensure(key, ['false']).pid"), process.pid)
        paxshm.stop(self.key, PATIENCE)
        self.assertIsNone(paxshm.lookup(self.key))

    def test_ensure_with_restart(self):
        process = paxshm.ensure(self.key, ["sleep", "600"], PATIENCE, restart=True)
        self.addCleanup(paxshm.stop, self.key, PATIENCE)
        os.kill(process.pid, 9)
        self.assertNotEqual(paxshm.find(self.key, PATIENCE, ready=False, newer=process.token).process.pid, process.pid)

    def test_bad_commands(self):
        self.assertRaisesRegex(paxshm.Error, "no such program", paxshm.ensure, self.key, ["/no/such/program"], PATIENCE)
        for command, error in ("sleep 1", TypeError), ([], ValueError), (["a\0b"], ValueError), ([7], TypeError):
            self.assertRaises(error, paxshm.ensure, self.key, command)


class Servers(TestCase):
    def server(self, **options):
        self.cwd = self.folder()
        return paxshm.Name(self.key, [sys.executable, "-c", HANDLER], cwd=self.cwd, **options)

    def assert_fails(self, code, name, data, timeout=PATIENCE):
        with self.assertRaises(paxshm.Error) as caught:
            name.call(data, timeout)
        self.assertEqual(caught.exception.errno, code)
        return str(caught.exception)

    def test_the_first_call_starts_it_and_a_failure_concerns_one_call(self):
        name = pickle.loads(pickle.dumps(self.server()))
        self.assertIsNone(name.lookup())
        self.assertEqual(name.call(b"none"), b"")
        pid = name.lookup().pid
        paxshm.send("name:" + self.key, b"unknown")
        for data in b"unknown", b"long", b"text":
            self.assert_fails(errno.EREMOTEIO, name, data)
        self.assertIn("KeyError: b'unknown'", Path(f"/proc/{pid}/fd/2").read_text())
        self.assertEqual(name.ensure(PATIENCE).pid, pid)
        name.stop(PATIENCE)
        self.assertEqual((name.lookup(), os.listdir(self.cwd)), (None, ["returned"]))

    def test_sigterm_lets_the_present_call_finish(self):
        name = self.server()
        self.assertEqual(name.call(b"term", PATIENCE), b"last")
        wait_until(lambda: name.lookup() is None)
        self.assertEqual(os.listdir(self.cwd), ["returned"])

    def test_only_an_idempotent_call_is_repeated(self):
        self.assert_fails(errno.EPIPE, self.server(), b"die")
        for timeout in None, PATIENCE:
            name = self.server(idempotent=True)
            self.assertEqual(name.call(b"die", timeout), b"alive")
            name.stop(PATIENCE)
        name = self.server(restart=True)
        name.ensure(PATIENCE)
        self.assertEqual(paxshm.call("name:" + self.key, b"die", PATIENCE, idempotent=True), b"alive")
        name.stop(PATIENCE)

    def test_a_server_that_cannot_start_is_reported(self):
        text = self.assert_fails(errno.ECHILD, paxshm.Name(self.key, [sys.executable, "-c", "import absent"]), b"")
        self.assertIn("exit status 1", text)
        self.assertIn("ModuleNotFoundError", Path(text.split()[-1]).read_text())

    def test_signals_do_not_hide_failed_starts(self):
        peer = self.peer()
        peer.run("signal.signal(signal.SIGALRM, lambda *_: None); signal.setitimer(signal.ITIMER_REAL, 0.05, 0.05)")
        with self.assertRaisesRegex(paxshm.Error, "exit status 3"):
            peer.run("paxshm.Name(key, ['sh', '-c', 'sleep 0.2; exit 3']).call(b'')")


class Messages(TestCase):
    def receiver(self):
        peer = self.peer()
        peer.run("lock.acquire(); paxshm.register(key)")
        self.assertRaises(paxshm.Timeout, peer.run, "paxshm.receive(0)")
        paxshm.find(self.key, PATIENCE, ready=False)
        return peer

    def test_every_kind_of_address_and_data(self):
        peer = self.receiver()
        for address, data in ((f"name:{self.key}", b"\0" * 4096), (f"lock:{self.key}".encode(), bytearray(b"")),
                              (f"pid:host2/{peer.pid}", memoryview(b"abc")[::2])):
            paxshm.send(address, data)
            message = peer.run("paxshm.receive()")
            self.assertEqual((message.data, message.sender.pid, message.call), (bytes(data), os.getpid(), 0))
            self.assertEqual(message.uid, os.geteuid())
        self.assertRaisesRegex(ValueError, "no reply", paxshm.reply, message, b"")

    def test_a_call_waits_for_the_first_receive(self):
        peer = self.peer()
        peer.run("paxshm.register(key, 'here')")
        paxshm.find(self.key, PATIENCE)
        self.assertRaisesRegex(paxshm.NotFound, "does not receive", paxshm.call, "name:" + self.key, b"early", 0.2)
        call = in_thread(lambda: paxshm.call("name:" + self.key, b"ping"))
        peer.run("message = paxshm.receive(); paxshm.reply(message, message.data + b' pong')")
        self.assertEqual(call.result(PATIENCE), b"ping pong")

    def test_calls_that_fail(self):
        peer = self.receiver()
        for failure, code in ("paxshm.reply_error(paxshm.receive())", errno.EREMOTEIO), \
                             ("paxshm.receive(); os._exit(0)", errno.EPIPE):
            peer.start(failure)
            with self.assertRaises(paxshm.Error) as caught:
                paxshm.call("name:" + self.key, b"", PATIENCE)
            self.assertEqual(caught.exception.errno, code)

    def test_bad_messages(self):
        self.assertRaisesRegex(paxshm.NotFound, self.key, paxshm.send, "name:" + self.key, b"")
        self.assertRaisesRegex(ValueError, "name:KEY", paxshm.send, self.key, b"")
        self.assertRaises(TypeError, paxshm.send, "name:" + self.key, "text")
        self.assertRaises(TypeError, paxshm.send, 7, b"")
        self.assertRaisesRegex(paxshm.Error, "too long", paxshm.send, "lock:" + self.key, bytes(4097))
