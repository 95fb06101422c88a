# SPDX-License-Identifier: Apache-2.0
"""Answers the calls of client.py."""

import paxshm

paxshm.publish()
while True:
    message = paxshm.receive()
    paxshm.reply(message, message.data.upper())
