"""The modules that a service may import: the library products of Package.swift, and what they re-export."""

import re
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
MANIFEST = (ROOT / "Package.swift").read_text()
# Products only because the benchmarks are a package of their own, and because the C library is linked from one.
NOT_FOR_SERVICES = {"TriremeHotPaths", "TriremeInterface", "TriremeTestingInterface"}


def products() -> list[str]:
    names: list[str] = re.findall(r'\.library\(\s*name: "(\w+)"', MANIFEST)
    return [name for name in names if name not in NOT_FOR_SERVICES]


def sources(module: str) -> list[Path]:
    """The Swift files of a module; none if it belongs to another package."""
    return sorted(ROOT.glob(f"Sources/*/{module}/**/*.swift"))


def visible(module: str) -> list[str]:
    """The module, and then all modules of this package that an import of it gives."""
    found = [module]
    for name in found:
        for path in sources(name):
            exports = re.findall(r"^@_exported (?:public )?import (\w+)$", path.read_text(), re.M)
            found += [export for export in exports if export not in found and sources(export)]
    return found
