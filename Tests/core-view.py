#!/usr/bin/env python3
"""Keeps what ships to the members of ReplicaCore that CoreView.swift lists. `make lint` runs it.

The compiler cannot: `package` members are visible to the runtime as well as to the tests.
"""

import re
import sys
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
CORE = ROOT / "Sources/Core/TriremeCore"
VIEW = CORE / "CoreView.swift"
MEMBER = re.compile(r"    (?:@\S+ )*((?:public|package) .*?)\b(?:var|let|func) (\w+)")
# `settings.core` and `options.engine.core` are the configuration.
USE = re.compile(r"(?<!settings\.)(?<!options\.engine\.)\bcore\.(\w+)")


def exported() -> Iterator[tuple[str, str]]:
    """The modifiers and the name of each member that another module can see."""
    for path in sorted(CORE.rglob("*.swift")):
        is_core = False
        for line in path.read_text().splitlines():
            if re.match(r"[a-z].*\{", line):
                is_core = re.search(r"(struct|extension) ReplicaCore\b", line) is not None
            elif is_core and (member := MEMBER.match(line)):
                yield member[1], member[2]


def faults() -> Iterator[str]:
    listed = set(re.findall(r"^    (?:mutating )?(?:var|func) (\w+)", VIEW.read_text(), re.MULTILINE))
    members = list(exported())
    for name in sorted(listed - {name for _, name in members}):
        yield f"{VIEW.name} lists {name}, which ReplicaCore does not export"
    for modifiers, name in members:
        if modifiers.startswith("public") and "mutating" in modifiers and name not in listed:
            yield f"ReplicaCore.{name} is public and changes the core: make it an Event or a Fact"
    hidden = {name for _, name in members} - listed
    for path in sorted((ROOT / "Sources").rglob("*.swift")):
        # The simulator's checkers look into the core.
        if CORE in path.parents or "TriremeSimulator" in path.parts:
            continue
        for number, line in enumerate(path.read_text().splitlines(), 1):
            for name in USE.findall(line.split("//")[0]):
                if name in hidden:
                    yield f"{path.relative_to(ROOT)}:{number}: core.{name} is not in {VIEW.name}"


if __name__ == "__main__":
    sys.exit("\n".join(faults()) or None)
