"""Builds the API reference in .build/reference with the toolchain's docc. `make docs` runs it; a warning of docc fails it.

All modules become one, so that a doc comment can link to any public symbol, and Replica's page lists what other products add to it.
"""

import json
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

import modules

MAIN = "Trireme"
OUTPUT = modules.ROOT / ".build/reference"
Graph = dict[str, Any]


def run(*command: str | Path) -> str:
    done = subprocess.run(command, cwd=modules.ROOT, stdout=subprocess.PIPE, text=True)
    if done.returncode != 0:
        sys.exit(f"{done.stdout}{command[0]} {command[1]} failed")
    return done.stdout


def import_options() -> list[str | Path]:
    """With these, a tool of the compiler finds all modules of the release build."""
    built = (modules.ROOT / ".build/release").resolve()
    # A C module has a map of its own, or one that SwiftPM has written.
    maps = [
        *modules.ROOT.glob("Sources/**/module.modulemap"),
        *modules.ROOT.glob(".build/checkouts/*/Sources/*/include/module.modulemap"),
        *(path for path in built.glob("*.build/module.modulemap") if "umbrella" in path.read_text())]
    return ["-I", built / "Modules", "-module-cache-path", built / "ModuleCache",
            # The shim includes this header.
            "-Xcc", f"-I{modules.ROOT}/Sources/Base/CTriremeClock/include",
            *(word for path in maps for word in ("-Xcc", f"-fmodule-map-file={path}"))]


def extract(names: list[str], folder: Path) -> None:
    """Writes MODULE.symbols.json, and MODULE@OTHER.symbols.json for its extensions of another module's types."""
    target = json.loads(run("swiftc", "-print-target-info"))["target"]["triple"]
    for name in names:
        run("swift", "symbolgraph-extract", "-module-name", name, "-target", target, *import_options(), "-emit-extension-block-symbols",
            "-skip-synthesized-members", "-output-dir", folder)


def dissolve_extensions(graph: Graph) -> None:
    """Makes the members of extensions plain members of their types."""
    types = {link["source"]: link["target"] for link in graph["relationships"] if link["kind"] == "extensionTo"}
    graph["symbols"] = [symbol for symbol in graph["symbols"] if symbol["identifier"]["precise"] not in types]
    graph["relationships"] = [
        link | {end: types.get(link[end], link[end]) for end in ("source", "target")}
        for link in graph["relationships"] if link["kind"] != "extensionTo"]


def name_product(symbol: Graph, product: str) -> None:
    """Adds a paragraph after the summary that says what to import."""
    lines = symbol.setdefault("docComment", {"lines": []})["lines"]
    end = next((place for place, line in enumerate(lines) if not line["text"].strip()), len(lines))
    lines[end:end] = [{"text": text} for text in ("", f"Needs `import {product}`.")]


def merge(folder: Path, products: dict[str, str], catalog: Path) -> dict[str, list[str]]:
    """Writes the graphs into the catalog as those of one module. Returns each module's top-level names."""
    merged: dict[str, Graph] = {}
    names: dict[str, list[str]] = {module: [] for module in products}
    for path in sorted(folder.iterdir()):
        module, _, extended = path.name.removesuffix(".symbols.json").partition("@")
        graph = json.loads(path.read_text())
        is_foreign = bool(extended) and extended not in products
        if not is_foreign:
            dissolve_extensions(graph)
        for symbol in graph["symbols"]:
            is_top = not extended and len(symbol["pathComponents"]) == 1
            if is_top:
                names[module] += symbol["pathComponents"]
            if products[module] != MAIN and (is_top or extended):
                name_product(symbol, products[module])
            # docc ignores a comment that another module has written.
            if symbol.get("docComment", {}).get("module") in products:
                symbol["docComment"]["module"] = MAIN
            if not is_foreign and "swiftExtension" in symbol:
                symbol["swiftExtension"]["extendedModule"] = MAIN
        graph["module"]["name"] = MAIN
        whole = merged.setdefault(f"{MAIN}@{extended}" if is_foreign else MAIN, graph | {"symbols": [], "relationships": []})
        for part in ("symbols", "relationships"):
            whole[part] += graph[part]
    for name, graph in merged.items():
        (catalog / f"{name}.symbols.json").write_text(json.dumps(graph))
    return names


def landing_page(names: dict[str, list[str]]) -> str:
    """What the written page does not list comes after its groups, under the name of its module."""
    page = (Path(__file__).parent / "landing-page.md").read_text()
    listed = set(re.findall(r"^- ``(.+)``$", page, re.M))
    for module, found in names.items():
        if rest := sorted(name for name in set(found) - listed if found.count(name) == 1):
            page += f"\n### {module}\n\n" + "".join(f"- ``{name}``\n" for name in rest)
    return page


def main() -> None:
    run("Tools/build", "the products")
    # The product that gives each module; the main one where several do.
    products: dict[str, str] = {}
    for product in sorted(modules.products(), key=lambda name: name != MAIN):
        for module in modules.visible(product):
            products.setdefault(module, product)
    with tempfile.TemporaryDirectory() as work:
        graphs, catalog = Path(work, "graphs"), Path(work, f"{MAIN}.docc")
        graphs.mkdir()
        catalog.mkdir()
        extract(list(products), graphs)
        (catalog / f"{MAIN}.md").write_text(landing_page(merge(graphs, products, catalog)))
        shutil.rmtree(OUTPUT, ignore_errors=True)
        # A comment explains only the parameters whose names do not.
        run("docc", "convert", catalog, "--output-path", OUTPUT, "--warnings-as-errors", "--disable-parameters-and-returns-validation")
    print(f"The reference of {', '.join(products)} is built. To read it, run\n"
          f"    python3 -m http.server --bind 127.0.0.1 --directory {OUTPUT.relative_to(modules.ROOT)} 8000\n"
          f"and open http://127.0.0.1:8000/documentation/{MAIN.lower()}/")


if __name__ == "__main__":
    main()
