# SPDX-License-Identifier: Apache-2.0
"""Asks the Prometheus of a test, and exits with 0 if the answer has data.

    ask.py EXPRESSION
"""
import json
import sys
import urllib.parse
import urllib.request

URL = "http://127.0.0.1:9090"  # in the test's own network


def ask(expression: str, unix_time: int = 0) -> list[tuple[dict[str, str], float]]:
    """Return the labels and the value of each series, now or at the given time."""
    query = urllib.parse.urlencode({"query": expression, "time": unix_time or ""})
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with direct.open(f"{URL}/api/v1/query?{query}", timeout=30) as answer:
        return [(one["metric"], float(one["value"][1])) for one in json.load(answer)["data"]["result"]]


if __name__ == "__main__":
    sys.exit(not ask(sys.argv[1]))
