"""Pairs of runs of trireme bench that differ in one option, and their rows in a Markdown table."""
import argparse
import json
import os
import pathlib
import statistics
import subprocess
import sys
import tempfile
from typing import Any

TRIREME = os.environ.get("TRIREME", str(pathlib.Path(__file__).resolve().parents[2] / ".build/release/trireme"))


def bench(words: list[str]) -> Any:
    with tempfile.NamedTemporaryFile(prefix="trireme-paired-", suffix=".json") as file:
        command = [TRIREME, "bench", "--warmup", "1", "--log", "256", *words, "--json", file.name]
        done = subprocess.run(command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)
        if done.returncode != 0:
            sys.exit(f"{pathlib.Path(sys.argv[0]).name}: {' '.join(command)} ended with {done.returncode}: {done.stderr.strip()[-500:]}")
        return json.loads(pathlib.Path(file.name).read_text(encoding="utf-8"))


def pairs(count: int, words: list[str], option: str, values: tuple[str, str]) -> list[tuple[Any, Any]]:
    """Results with each value of the option. The order alternates, so that a drift of the machine favours neither."""
    results = []
    for number in range(count):
        order = values if number % 2 == 0 else values[::-1]
        found = {value: bench([*words, option, value]) for value in order}
        results.append((found[values[0]], found[values[1]]))
    return results


def row(name: str, values: list[tuple[float, float, float]]) -> None:
    """Each value has the first figure, the second one, and a ratio."""
    off, on, ratios = zip(*values)
    print(f"| {name} | {statistics.median(off):,.0f} | {statistics.median(on):,.0f} | {statistics.median(ratios):.2f} "
          f"| {min(ratios):.2f} to {max(ratios):.2f} |", flush=True)


def compare(name: str, results: list[tuple[Any, Any]], group: str, figure: str) -> None:
    row(name, [(off[group][figure], on[group][figure], on[group][figure] / off[group][figure]) for off, on in results])


def arguments(description: str | None) -> tuple[int, list[str]]:
    """The number of pairs, and the options for every run."""
    parser = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter, usage=argparse.SUPPRESS)
    parser.add_argument("--pairs", type=int, default=7)
    parser.add_argument("--seconds", default="3")
    options, rest = parser.parse_known_args()
    if options.pairs < 1:
        parser.error(f"--pairs is {options.pairs}; 1 or more is needed")
    return options.pairs, ["--seconds", options.seconds, *rest]
