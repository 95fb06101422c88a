# SPDX-License-Identifier: Apache-2.0
"""Asks a Prometheus, and exits with 0 if every answer has data.

    ask.py URL query EXPRESSION
    ask.py URL board FILE CLUSTER    all queries of a Grafana board
"""
import json
import sys
import urllib.parse
import urllib.request


def has_data(url: str, expression: str) -> bool:
    query = urllib.parse.urlencode({"query": expression})
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with direct.open(f"{url}/api/v1/query?{query}", timeout=30) as answer:
        series = json.load(answer)["data"]["result"]
    return any(one["value"][1] != "NaN" for one in series)


def board_queries(path: str, cluster: str) -> list[str]:
    with open(path, encoding="utf-8") as file:
        text = file.read().replace("$__rate_interval", "1m")
    panels = json.loads(text.replace("$cluster", cluster))["panels"]
    return [target["expr"] for panel in panels for target in panel["targets"]]


def main(url: str, what: str, *arguments: str) -> int:
    queries = board_queries(*arguments) if what == "board" else [*arguments]
    empty = [query for query in queries if not has_data(url, query)]
    for query in empty:
        print("no data:", query)
    return 1 if empty or not queries else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
