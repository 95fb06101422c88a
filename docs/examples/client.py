# SPDX-License-Identifier: Apache-2.0
"""Starts server.py unless it already runs on some node, and calls it.

$ paxctl job -- python3 client.py
b'HELLO'
"""

import sys
import paxshm

paxshm.ensure("shout", [sys.executable, "server.py"], timeout=30)
print(paxshm.call("name:shout", b"hello", timeout=30))
paxshm.stop("shout")
