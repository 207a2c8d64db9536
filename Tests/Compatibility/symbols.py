#!/usr/bin/env python3
"""Fails when a Swift declaration that a release's user docs show is gone, or has changed so that a program no longer compiles.

    Tests/Compatibility/symbols.py [--record]     --record writes symbols.txt from the products in .build and today's docs
"""
import json
import re
import sys
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.dont_write_bytecode = True
sys.path.insert(0, str(HERE.parents[1] / "Tools/Reference"))
import build  # noqa: E402
import modules  # noqa: E402
import promise  # noqa: E402

RECORD = HERE / "symbols.txt"
# A caller's code does not depend on these.
UNSEEN = re.compile(r"@(?:inlinable|inline\(\w+\)|usableFromInline|discardableResult|frozen|_\w+(?:\([^)]*\))?) |\b(?:final|nonisolated(?:\(nonsending\))?|indirect|convenience) ")
DEFAULT = " = …"


@dataclass(frozen=True, order=True)
class Symbol:
    """`scope` is the enclosing type, or empty. A declaration may also be a conformance, or say what a protocol requires."""

    scope: str
    declaration: str


def split_parameters(declaration: str) -> tuple[str, list[str], str]:
    """What stands before the parameters of a function, the parameters, and the rest."""
    if not re.match(r"[^:(]*\b(func|init|subscript)\b", declaration):
        return declaration, [], ""
    # An operator's name may look like a bracket, and so may an arrow or a text.
    masked = re.sub(r'"(?:[^"\\]|\\.)*"|->|func [^\w(]+ | [<>]+=? |\.\.<', lambda found: "_" * len(found[0]), declaration)
    depth, cuts = 0, list[int]()
    for place, letter in enumerate(masked):
        if letter in "([<{":
            depth += 1
        if depth == 1 and (letter == "(" or (cuts and letter in ",)")):
            cuts.append(place)
            if letter == ")":
                break
        if letter in ")]>}":
            depth -= 1
    parameters = [declaration[start + 1:end].strip() for start, end in zip(cuts, cuts[1:])]
    return declaration[:cuts[0]], [parameter for parameter in parameters if parameter], declaration[cuts[-1] + 1:]


def declaration_of(symbol: build.Graph) -> str:
    """Without what may change freely: the inner names of parameters, their default values, and whether a property is stored."""
    fragments = symbol["declarationFragments"]
    text = "".join("\0" if fragment["kind"] == "internalParam" else fragment["spelling"] for fragment in fragments)
    text = UNSEEN.sub("", re.sub(r"(?<=\()\0|(?<=, )\0", "_", text).replace(" \0", ""))
    text = re.sub(r"\blet (\w+: .*)", r"var \1 { get }", text) if re.match(r"[^:(]*\blet ", text) else text.removesuffix(" { get set }")
    head, parameters, tail = split_parameters(text)
    if head != text:
        text = f"{head}({', '.join(re.sub(r' = .*', DEFAULT, parameter) for parameter in parameters)}){tail}"
    constraints = symbol.get("swiftExtension", {}).get("constraints", [])
    return text + "".join(sorted(f" if {each['lhs']} {'==' if each['kind'] == 'sameType' else ':'} {each['rhs']}" for each in constraints))


def read_graphs(folder: Path) -> dict[str, set[Symbol]]:
    """The symbols of each module."""
    graphs = [(path.name.partition(".")[0].partition("@")[0], json.loads(path.read_text())) for path in sorted(folder.iterdir())]
    by_id = {symbol["identifier"]["precise"]: symbol for _, graph in graphs for symbol in graph["symbols"]}
    defaulted = {link["target"] for _, graph in graphs for link in graph["relationships"] if link["kind"] == "defaultImplementationOf"}
    found: dict[str, set[Symbol]] = {}
    for module, graph in graphs:
        symbols = found.setdefault(module, set())
        for symbol in graph["symbols"]:
            if symbol["kind"]["identifier"] != "swift.extension" and "::SYNTHESIZED::" not in symbol["identifier"]["precise"]:
                symbols.add(Symbol(".".join(symbol["pathComponents"][:-1]), declaration_of(symbol)))
        for link in graph["relationships"]:
            if (source := by_id.get(link["source"])) is None:
                continue
            path = source["pathComponents"]
            if link["kind"] == "conformsTo":
                target = by_id.get(link["target"])
                symbols.add(Symbol(".".join(path), "is " + (target["pathComponents"][-1] if target else link["targetFallback"].rpartition(".")[2])))
            elif link["kind"] == "requirementOf" and link["source"] not in defaulted and " = " not in declaration_of(source):
                symbols.add(Symbol(".".join(path[:-1]), f"requires {path[-1]}"))
    return found


def serves(new: str, old: str) -> bool:
    """Whether every use of the old declaration compiles with the new one. That may have more parameters, if they have defaults."""
    (new_head, new_parameters, new_tail), (old_head, wanted, old_tail) = split_parameters(new), split_parameters(old)
    if new_head + new_tail not in (old_head + old_tail, (old_head + old_tail).replace(" { get }", "")):
        return False
    for parameter in new_parameters:
        if wanted and wanted[0] in (parameter, parameter.removesuffix(DEFAULT)):
            wanted = wanted[1:]
        elif not parameter.endswith(DEFAULT):
            return False
    return not wanted


def breaks(released: set[Symbol], present: set[Symbol]) -> Iterator[str]:
    by_scope: dict[str, list[str]] = {}
    for symbol in present - released:
        by_scope.setdefault(symbol.scope, []).append(symbol.declaration)
    for old in sorted(released - present):
        if not old.declaration.startswith("requires ") and not any(serves(new, old.declaration) for new in by_scope.get(old.scope, [])):
            yield f"{old.scope or 'the top level'} has lost `{old.declaration}`"
    scopes = {symbol.scope for symbol in released}
    for new in sorted(symbol for symbol in present - released if symbol.scope in scopes):
        if new.declaration.startswith("case "):
            yield f"{new.scope} has the new `{new.declaration}`, which breaks every switch over it"
        elif new.declaration.startswith("requires "):
            yield f"{new.scope} now {new.declaration} without a default"


def name_of(symbol: Symbol) -> str | None:
    """`None` for what a program uses without a name: an initializer, a subscript, an operator, a conformance or a requirement."""
    found = re.match(r"[^:(]*?\b(?:func|var|let|case|struct|class(?! func| var)|actor|enum|protocol|typealias|associatedtype|macro) `?(\w+)", symbol.declaration)
    return found[1] if found else None


def documented(symbols: set[Symbol], words: set[str]) -> set[Symbol]:
    """The symbols that `words` name, in types that a program can reach. Swift infers types, so a documented declaration may be all that names one."""
    kept: set[Symbol] = set()
    types = words | {""}

    def is_shown(symbol: Symbol) -> bool:
        if symbol.scope.rpartition(".")[2] not in types:
            return False
        name = name_of(symbol)
        # A switch needs every case, and a conformance every requirement. `breaks` would also take an omitted one for new.
        return name is None or symbol.declaration.startswith("case ") or name in (types if name[0].isupper() else words)

    while more := set(filter(is_shown, symbols - kept)):
        kept |= more
        types |= {word for symbol in more for word in promise.words_of(symbol.declaration)}
    return kept


def of_products(graphs: dict[str, set[Symbol]]) -> dict[str, set[Symbol]]:
    return {product: {symbol for module in modules.visible(product) for symbol in graphs[module]} for product in modules.products()}


def write_record(products: dict[str, set[Symbol]], words: set[str]) -> None:
    """A heading in brackets names the products that give the symbols below it."""
    sections: dict[str, list[Symbol]] = {}
    for symbol in sorted(documented(set[Symbol]().union(*products.values()), words)):
        sections.setdefault(" ".join(name for name in sorted(products) if symbol in products[name]), []).append(symbol)
    RECORD.write_text("".join(
        f"[{heading}]\n" + "".join(f"{symbol.scope}\t{symbol.declaration}\n" for symbol in sections[heading]) for heading in sorted(sections)))


def read_record() -> dict[str, set[Symbol]]:
    products: dict[str, set[Symbol]] = {}
    for heading, lines in re.findall(r"^\[(.*)\]\n((?:.*\t.*\n)*)", RECORD.read_text(), re.M):
        for product in heading.split():
            products.setdefault(product, set()).update(Symbol(*line.split("\t")) for line in lines.splitlines())
    return products


def main() -> int:
    with tempfile.TemporaryDirectory() as folder:
        build.extract(sorted({module for product in modules.products() for module in modules.visible(product)}), Path(folder))
        present = of_products(read_graphs(Path(folder)))
    released = read_record()
    problems: dict[str, list[str]] = {}
    for product, symbols in released.items():
        for problem in breaks(symbols, present[product]) if product in present else [f"the product {product} is gone"]:
            problems.setdefault(problem, []).append(product)
    refused = sorted(problems.keys() - promise.accepted_breaks())
    for problem in refused:
        print(f"In {', '.join(problems[problem])}:\n  {problem}")
    if refused:
        print(promise.REMEDY)
        return 1
    if sys.argv[1:] == ["--record"]:
        write_record(present, promise.documented_words())
    print(f"the products keep {len(set[Symbol]().union(*released.values()))} released declarations, with {len(problems)} listed breaks")
    return 0


if __name__ == "__main__":
    sys.exit(main())
