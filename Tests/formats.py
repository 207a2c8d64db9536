#!/usr/bin/env python3
"""Fails when a format's version rises in a product version that is released. Two releases that print one version must read each other's data.

    Tests/formats.py [--record]     --record writes Tests/formats.json again
"""
import json
import re
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
RECORD = ROOT / "Tests/formats.json"
PRODUCT = ["Sources/Base/TriremeConfiguration/TriremeVersion.swift", "Clients/Python/pyproject.toml", "Clients/Rust/Cargo.toml"]
# Constants such as `static let newestLevel: UInt8 = 16`, a stored field `format`, and headings such as "trireme-shards/1".
CONSTANT = re.compile(r"(?:static (?:let|var) |var (?=format:))(\w*[vV]ersion|\w*[fF]ormat|newestLevel)(?:: \w+)? [={] (\d+)")
HEADING = re.compile(r'"(trireme-[a-z-]+)/(\d+)')


def formats() -> dict[str, int]:
    """The highest version of each constant, and of each heading."""
    found: list[tuple[str, int]] = []
    for path in ROOT.glob("Sources/**/*.swift"):
        text = path.read_text()
        found += [(f"{path.stem}.{name}", int(number)) for name, number in CONSTANT.findall(text)]
        found += [(name, int(number)) for name, number in HEADING.findall(text)]
    return dict(sorted(found))


def problem(records: bool) -> str | None:
    versions = [re.findall(r'(?:text|version) = "(\d+\.\d+\.\d+)"', (ROOT / name).read_text())[0] for name in PRODUCT]
    if len(set(versions)) > 1:
        return f"{', '.join(PRODUCT)} have the versions {', '.join(versions)}: give all the same"
    present, former = {"product": versions[0], **formats()}, json.loads(RECORD.read_text())
    if present == former:
        return None
    risen = [name for name, found in formats().items() if found > former.get(name, 0)]
    if risen and f"## Unreleased ({versions[0]})" not in (ROOT / "CHANGELOG.md").read_text():
        return (f"{', '.join(risen)}: a format has a new version, and {versions[0]} is released: raise the version in {', '.join(PRODUCT)}, "
                "begin its section \"Unreleased\" in CHANGELOG.md, and run Tests/formats.py --record. If you only renamed something, rename it in Tests/formats.json")
    if not records:
        return "Tests/formats.json is out of date: run Tests/formats.py --record"
    RECORD.write_text(json.dumps(present, indent=2) + "\n")
    return None


if __name__ == "__main__":
    sys.exit(problem(records=sys.argv[1:] == ["--record"]))
