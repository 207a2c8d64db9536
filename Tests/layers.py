#!/usr/bin/env python3
"""Keeps the diagram of docs/internals/architecture.md true: a folder of Sources imports only from itself and from the rows below it."""
import re
import sys
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
PAGE = "docs/internals/architecture.md"
IMPORT = re.compile(r"^\s*(?:@\w+(?:\(\w+\))? |[a-z]+ )*import (?:[a-z]+ )?([A-Z]\w*)", re.M)


def rows_of_folders() -> dict[str, int]:
    """The first word of each box, with its line in the diagram."""
    diagram = (ROOT / PAGE).read_text().split("```")[1]
    return {folder: row for row, line in enumerate(diagram.splitlines()) for folder in re.findall(r"│ (\w+)", line)}


def problems() -> Iterator[str]:
    rows = rows_of_folders()
    folders = {module.name: module.parent.name for module in ROOT.glob("Sources/*/*") if any(file.is_file() for file in module.rglob("*"))}
    if odd := sorted(rows.keys() ^ set(folders.values())):
        yield f"{PAGE}: the diagram and the folders of Sources differ in {', '.join(odd)}: draw one box for each folder"
        return
    for path in sorted(ROOT.glob("Sources/**/*.swift")):
        own = path.relative_to(ROOT).parts[1]
        for module in IMPORT.findall(path.read_text()):
            other = folders.get(module, own)
            if other != own and rows[other] <= rows[own]:
                yield f"{path.relative_to(ROOT)}: it imports {module}, but {other} is not below {own} in {PAGE}: move what both need to a lower layer"


if __name__ == "__main__":
    sys.exit("\n".join(problems()) or 0)
