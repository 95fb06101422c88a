#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Adds up the numbers that its clients send. The recipes of names.md run it under the name "counter".
import socket
import socketserver
import subprocess


class Counter(socketserver.StreamRequestHandler):
    total = 0

    def handle(self):
        Counter.total += int(self.rfile.readline())
        self.wfile.write(b"%d\n" % Counter.total)


server = socketserver.TCPServer(("", 0), Counter)  # 0: any free port
address = f"{socket.gethostname()}/{server.server_address[1]}"
subprocess.run(["paxctl", "publish", address], check=True)
server.serve_forever()
