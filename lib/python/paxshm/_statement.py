# SPDX-License-Identifier: Apache-2.0
"""Refuses `with once(path):` without `as`, whose block would run every time, and then without the lock."""

import opcode
import sys

_FILLERS = "CACHE", "EXTENDED_ARG", "NOP"


def require_as() -> None:
    """Raise if the caller's frame is entering a `with` item, and will drop its value. Unknown bytecode passes."""
    frame = sys._getframe().f_back
    if not frame:
        return
    code, at = frame.f_code.co_code, frame.f_lasti
    names = [opcode.opname[op] for op in code[at:at + 32:2] if opcode.opname[op] not in _FILLERS]
    # Since Python 3.14, an ordinary call follows the lookup of __enter__.
    is_with = names[0] in ("SETUP_WITH", "BEFORE_WITH") or opcode.opname[code[at - 2]] == "LOAD_SPECIAL"
    if is_with and names[1:2] == ["POP_TOP"]:
        raise TypeError('write "with paxshm.once(path) as needed:", and test needed')
