# SPDX-License-Identifier: Apache-2.0
#
# Checks what `paxbench nodes --json` has written into the file "out".
# shellcheck shell=bash

# result_has EXPRESSION...: each Python expression must be true. The fields of the header are variables, and `rows` has
# each row under the first word of its name.
result_has() {
	python3 - "$@" <<'END' || fail "the result is wrong: $(cat out)"
import json, sys
header, *rows = (json.loads(line) for line in open("out") if line.startswith("{"))
header["rows"] = {row["metric"].split()[0]: row for row in rows}
assert all(0 < row["p50"] <= row["p99"] and row["n"] >= 5 for row in rows)
for expression in sys.argv[1:]:
    assert eval(expression, header), expression
END
}

has_rows() { result_has "' '.join(rows) == '$*'"; }
has_usual_rows() { has_rows TCP warm lookup new lock hand-off all; }
