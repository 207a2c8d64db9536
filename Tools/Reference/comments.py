"""Checks that each public declaration which a service can import has a doc comment that says more than its name. `make lint` runs it.

Enum cases and protocol requirements count too. It compiles nothing: it relies on the indentation that swift-format enforces.
"""

import re
import sys
from collections.abc import Iterator
from typing import NamedTuple

import modules

DECLARATION = re.compile(
    r"(?P<modifiers>(?:(?:@\w+|[a-z_]+)(?:\([^()]*\))? )*?)"
    r"(?P<kind>struct|class(?! (?:func|var))|enum|actor|protocol|extension|typealias|associatedtype|case|var|let|func|init|subscript)"
    r"\b ?`?(?P<name>\w*)")
TYPES = {"struct", "class", "enum", "actor", "protocol", "extension"}
FILLERS = set("a an the its this of is makes creates returns new".split())


class Scope(NamedTuple):
    indentation: int
    kind: str
    is_public: bool
    """For an extension: whether its members are public unless they say otherwise."""


def is_public(kind: str, modifiers: list[str], scopes: list[Scope]) -> bool:
    if any(not scope.is_public and scope.kind != "extension" for scope in scopes):
        return False
    if {"private", "fileprivate", "internal", "package"} & set(modifiers):
        return False
    if {"public", "open"} & set(modifiers):
        return True
    return bool(scopes) and scopes[-1].is_public and (kind == "case" or scopes[-1].kind in ("protocol", "extension"))


def words(text: str) -> set[str]:
    return {word.lower() for word in re.findall(r"[A-Z]?[a-z]+|[A-Z]+(?![a-z])|\d+", text)}


def problems(source: str) -> Iterator[tuple[int, str]]:
    scopes: list[Scope] = []
    comment = ""
    for number, line in enumerate(source.splitlines(), 1):
        text = line.lstrip()
        if text.startswith("///"):
            comment += text
        if not text or text.startswith(("//", "#")) or re.fullmatch(r"(@\w+(\(.*\))? ?)+", text):
            continue
        said, comment = comment, ""
        if not (found := DECLARATION.match(text)):
            continue
        indentation, kind, name = len(line) - len(text), found["kind"], found["name"]
        scopes = [scope for scope in scopes if scope.indentation < indentation]
        public = is_public(kind, found["modifiers"].split(), scopes)
        # What stands in the body of a function or a property is local.
        scopes.append(Scope(indentation, kind, public and kind in TYPES))
        if not public or kind == "extension" or name.startswith("_"):
            continue
        if not said:
            yield number, f"{name or kind} is public and has no doc comment: write one with ///"
        elif said.startswith("/// - "):
            yield number, f"the doc comment of {name or kind} has no summary: begin it with a sentence"
        elif not words(said) - words(name) - FILLERS:
            yield number, f"the doc comment of {name or kind} only repeats its name: say what a caller has to know"
        elif kind == "case" and "," in re.sub(r'\(.*\)?|".*"|//.*', "", text):
            yield number, "several public cases share a doc comment: give each one its own line and comment"


def main() -> int:
    names = sorted({module for product in modules.products() for module in modules.visible(product)})
    found = [
        f"{path.relative_to(modules.ROOT)}:{number}: {problem}"
        for name in names for path in modules.sources(name) for number, problem in problems(path.read_text())]
    found += [f"{name} has no sources in Sources/*/{name}" for name in names if not modules.sources(name)]
    for line in found:
        print(line)
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
