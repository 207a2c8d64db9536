#!/usr/bin/env python3
"""Keeps docs/reference/languages.md true, and finds settings and advice that only Swift can follow."""
import pathlib
import re
import sys
from collections.abc import Iterator

ROOT = pathlib.Path(__file__).resolve().parent.parent
# These declare all C calls, whether or not their wrapper offers them.
DECLARATIONS = {"sys.rs", "testing_sys.rs", "header.rs"}
# The settings of Swift's Configuration that the cluster file or trireme_options names differently.
RENAMED = {
    "usesRing": "dissemination", "rotatesProposers": "ordering", "waitsForSlowMembers": "waitForSlowMembers", "gathersVotes": "gatherVotes",
    "placement": "pinnedCPUs", "isOperable": "operable", "readmission": "readmit", "feeds": "event_bytes",
}


def code(*patterns: str) -> str:
    """The files' text, without comments."""
    paths = [path for pattern in patterns for path in ROOT.glob(pattern) if path.name not in DECLARATIONS]
    assert paths, patterns
    return re.sub(r"(?m)(^|\s)//.*|(?s:/\* .*?\*/)", "", "\n".join(path.read_text() for path in paths))


def has(text: str, name: str) -> bool:
    return re.search(rf"{re.escape(name)}(?<!\w{re.escape(name)})(?!\w)", text) is not None


LANGUAGES = {
    "Swift": code(*(f"Sources/{folder}/**/*.swift" for folder in ("API", "Base", "Monitor", "Remote", "Sharding", "TestKit"))),
    "C": code("Sources/Bindings/CTriremeAPI/include/*.h"),
    "C++": code("Clients/Cpp/**/*.hpp"),
    "Rust": code("Clients/Rust/src/*.rs"),
    "Python": code("Clients/Python/trireme/*.py"),
}


def wrong_cells() -> Iterator[str]:
    rows = [line.split("|")[1:-1] for line in (ROOT / "docs/reference/languages.md").read_text().splitlines() if "| `" in line]
    assert rows
    for capability, *cells in ([cell.strip(" `") for cell in row] for row in rows):
        for (language, text), name in zip(LANGUAGES.items(), cells, strict=True):
            if name != "–" and not has(text, name):
                yield f"{capability}: {language} has no {name}"
            is_wrapper = language in ("C++", "Rust") or (language == "Python" and name == "–")
            if is_wrapper and cells[1].startswith("trireme_") and has(text, cells[1]) != (name != "–"):
                yield f"{capability}: the cell of {language} does not agree with its use of {cells[1]}"


def unreachable_settings() -> Iterator[str]:
    folder = "Sources/Base/TriremeConfiguration"
    offered = code(f"{folder}/ClusterFile/ClusterSchema.swift") + LANGUAGES["C"]
    for name in re.findall(r"(?m)^    public var (\w+)[^{\n]*$", code(f"{folder}/Configuration.swift")):
        if not has(offered, RENAMED.get(name, name)):
            yield f"only Swift can set Configuration.{name}: add it to the cluster file"


def advice_for_swift() -> Iterator[str]:
    """A message may name a Swift call only through a `Phrase`, which also has the words for C."""
    sources = code("Sources/API/Trireme/**/*.swift", "Sources/Engine/**/*.swift", "Sources/Remote/**/*.swift", "Sources/Sharding/**/*.swift")
    for text in re.findall(r'"(?:[^"\\\n]|\\.)*"', sources):
        for call in re.findall(r"(?<![\w(])(?:Replica|ReplicaAdmin|ShardHost)\.[a-z]\w*", text):
            yield f"a message advises {call}: use a Phrase of Phrase.swift in its place"


if __name__ == "__main__":
    sys.exit("\n".join([*wrong_cells(), *unreachable_settings(), *advice_for_swift()]) or None)
