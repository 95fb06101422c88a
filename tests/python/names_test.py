# SPDX-License-Identifier: Apache-2.0
"""Names and messages."""

import errno
import os
import sys

import paxshm
from support import PATIENCE, TestCase, in_thread

SERVER = """
import os, paxshm
paxshm.publish(os.getcwd() + " " + os.environ["COLOUR"])
while True:
    message = paxshm.receive()
    paxshm.reply(message, message.data.upper())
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
        self.assertRaises(paxshm.Timeout, paxshm.call, "name:" + self.key, b"early", 0.05)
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
