"""The arithmetic and the rows of Benchmarks/network/sites.

  sites_table.py delays ROUND-TRIPS                  the one-way delays of a matrix of round trips, or of a file that holds one
  sites_table.py bounds DELAYS REPLICAS Q2           the rows of what the distances allow
  sites_table.py row LOAD ORDERING RESULT.json...    the row of the median run
  sites_table.py pauses LOAD ORDERING RESULT.json... the row of the runs' longest pauses
"""
import json
import math
import os
import re
import statistics
import sys

Matrix = list[list[float]]


def parse(text: str) -> Matrix:
    """Rows end with a semicolon or a line, and commas or spaces part their numbers."""
    try:
        rows = [[float(word) for word in re.split(r"[,\s]+", row.strip(", \t\r"))] for row in re.split(r"[;\n]", text) if row.strip()]
    except ValueError as error:
        sys.exit(f"sites: --round-trips is neither a file nor a matrix of milliseconds such as \"0,72,88;72,0,19;88,19,0\" ({error})")
    if not 3 <= len(rows) <= 7 or any(len(row) != len(rows) for row in rows):
        sys.exit(f"sites: --round-trips has rows of {[len(row) for row in rows]} numbers; 3 to 7 rows with one number per row are needed")
    if any(not math.isfinite(value) or value < 0 for row in rows for value in row):
        sys.exit("sites: --round-trips has a number that is not a time; milliseconds from 0 up are needed")
    return rows


def delays(round_trips: str) -> str:
    if os.path.isfile(round_trips):
        with open(round_trips, encoding="utf-8-sig", errors="replace") as file:
            round_trips = file.read()
    return ";".join(",".join(f"{value / 2:g}" for value in row) for row in parse(round_trips))


def bounds(delay: str, replicas: int, quorum: int) -> list[str]:
    """A site's bound is its round trip to the nearest Q2. A classic round goes by way of the sequencer."""
    sites = range(replicas)
    way = parse(delay) if ";" in delay else [[0.0 if a == b else float(delay) for b in sites] for a in sites]

    def latencies(sequencer: int | None) -> list[float]:
        def vote(origin: int, voter: int) -> float:
            proposal = 0.0 if sequencer is None else way[origin][sequencer] + way[sequencer][voter]
            return max(way[origin][voter], proposal) + way[voter][origin]
        return [sorted(vote(origin, voter) for voter in sites)[quorum - 1] for origin in sites]

    def line(name: str, sequencer: int | None) -> str:
        found = latencies(sequencer)
        cells = [f"{value:.1f}" + ("*" if site == sequencer else "") for site, value in enumerate(found)]
        return f"| {name} | | | {' | '.join(cells)} | | {sum(found) / replicas:.1f} | | |"

    return [line("bound", None), line("best sequencer, calculated", min(sites, key=lambda site: sum(latencies(site))))]


def row(load: str, ordering: str, paths: list[str]) -> str:
    results = []
    for path in paths:
        with open(path, encoding="utf-8") as file:
            results.append(json.load(file))
    result = sorted(results, key=lambda one: float(one["latencyMicroseconds"]["p50"]))[len(results) // 2]

    def pair(latency: dict[str, float]) -> str:
        return f"{latency['p50'] / 1000:.1f} / {latency['p99'] / 1000:.1f}" if latency["p50"] > 0 else "-"

    sites = [pair(site["latencyMicroseconds"]) + ("*" if site["isSequencer"] else "") for site in result["replicas"]]
    medians = [site["latencyMicroseconds"]["p50"] / 1000 for site in result["replicas"] if site["latencyMicroseconds"]["p50"] > 0]
    counters = result["counters"]
    # Every replica counts what it sees decided.
    halves = " / ".join(f"{counters.get(name, 0) / len(sites):,.0f}" for name in ("fastDecided", "fastDecidedInHalf1"))
    cells = ["closed loop" if load == "max" else f"{float(load):,.0f}", ordering, f"{result['throughput']['commandsPerSecond']:,.0f}", *sites]
    cells += [pair(result["latencyMicroseconds"]), f"{sum(medians) / max(1, len(medians)):.1f}", halves, str(counters.get("roundChanges", 0))]
    return f"| {' | '.join(cells)} |"


def pauses(load: str, ordering: str, paths: list[str]) -> str:
    found = []
    for path in paths:
        with open(path, encoding="utf-8") as file:
            found.append(float(json.load(file)["counters"]["longestGapMilliseconds"]))
    return f"| {load} | {ordering} | {statistics.median(found):.1f} | {min(found):.1f} to {max(found):.1f} |"


def main(command: str, arguments: list[str]) -> None:
    if command == "delays":
        print(delays(arguments[0]))
    elif command == "bounds":
        print("\n".join(bounds(arguments[0], int(arguments[1]), int(arguments[2]))))
    elif command == "pauses":
        print(pauses(arguments[0], arguments[1], arguments[2:]))
    else:
        print(row(arguments[0], arguments[1], arguments[2:]))


main(sys.argv[1], sys.argv[2:])
