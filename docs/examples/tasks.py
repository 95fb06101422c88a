# SPDX-License-Identifier: Apache-2.0
"""A hundred asyncio tasks each lock two accounts.

$ paxctl job -- python3 tasks.py
{'ann': 100, 'bob': 100} True
"""

import asyncio
import paxshm

accounts = {"ann": 100, "bob": 100}


async def transfer(source, target):
    async with paxshm.MultiLock([source, target], timeout=30):
        balance = accounts[source]
        await asyncio.sleep(0.001)
        accounts[source] = balance - 1
        accounts[target] += 1


async def main():
    pairs = [("ann", "bob"), ("bob", "ann")] * 50
    await asyncio.gather(*(transfer(*pair) for pair in pairs))
    async with paxshm.Lock("report") as lock:
        print(accounts, lock.token > 0)


asyncio.new_event_loop().run_until_complete(main())
