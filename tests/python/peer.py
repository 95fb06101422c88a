# SPDX-License-Identifier: Apache-2.0
"""Runs the pickled expressions or statements of its input, and writes a pickled (value, exception) for each."""

import os
import pickle
import signal
import sys
from typing import Any

import paxshm

names = {"os": os, "paxshm": paxshm, "signal": signal}


def run(code: str) -> Any:
    try:
        compiled = compile(code, "<test>", "eval")
    except SyntaxError:
        compiled = compile(code, "<test>", "exec")
    return eval(compiled, names)


def main() -> None:
    signal.signal(signal.SIGINT, signal.default_int_handler)  # a shell starts background jobs with SIGINT ignored
    while sys.stdin.buffer.peek(1):
        code = pickle.load(sys.stdin.buffer)
        try:
            answer = run(code), None
        except (Exception, KeyboardInterrupt) as error:
            answer = None, error
        pickle.dump(answer, sys.stdout.buffer, protocol=4)  # protocol 4 is readable by older Pythons too
        sys.stdout.flush()


if __name__ == "__main__":
    main()
