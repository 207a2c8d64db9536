#!/usr/bin/python3
"""Checks that sentences.txt has each ◆ of the specified sections of the protocol, and that it names only rules that exist."""
import re
import sys
from collections.abc import Iterator
from pathlib import Path

import specification
from logic import ASSUMPTIONS, STEPS, take

HERE = Path(__file__).resolve().parent
PAGES = HERE.parent.parent / "docs/internals/protocol"
SECTIONS = {"2", "4", "5", "6", "7", "9", "10", "11"}


def marked() -> Iterator[str]:
    """The section of each mark, and the words before it."""
    for section in (section for page in PAGES.glob("*.md") for section in page.read_text().split("\n## ")):
        if (number := section.split(".")[0]) in SECTIONS:
            for text in section.split("◆")[:-1]:
                clause = re.sub(r"\]\(\S*\)|[*`[]", "", re.split(r"\.\*?\s|\n\n|\n\|", text)[-1])
                yield f"§{number} " + " ".join(clause.lstrip(",:;- \n").split()[-14:])


def faults() -> Iterator[str]:
    lines = [line.split(" → ") for line in (HERE / "sentences.txt").read_text().splitlines() if line and not line.startswith("#")]
    names = {*vars(specification), *ASSUMPTIONS, *(rule for step in STEPS for rule in take(step).rules)}
    names |= {f"{model.name}:{rule}" for model in HERE.glob("*.pml") for rule in re.findall(r"RULE\((\w+)\)", model.read_text())}
    names |= {left for left, _ in lines if left.startswith("outside:")}
    listed, wanted = {left: right for left, right in lines if left.startswith("§")}, set(marked())
    yield from (f'sentences.txt lacks "{one}": add it, with its rule or why it is outside' for one in sorted(wanted - listed.keys()))
    yield from (f'the protocol no longer marks "{one}": remove it from sentences.txt' for one in sorted(listed.keys() - wanted))
    yield from (f"sentences.txt names {one}, which the specification lacks" for one in sorted(set(" ".join(listed.values()).split()) - names))


if __name__ == "__main__":
    sys.exit("\n".join(faults()) or None)
