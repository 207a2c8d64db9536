"""Compiles mutated files against the modules in .build, without optimizing or linking. That takes a minute, and a whole build fifteen."""

import re
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

TREE = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(TREE / "Tools/Reference"))
import build  # noqa: E402
import modules  # noqa: E402


def options() -> list[str | Path]:
    """As SwiftPM passes them with the default traits."""
    plan = (TREE / ".build/release.yaml").read_text()
    package = re.findall(r'"-module-name","TriremeCore".*?"-package-name","([^"]*)"', plan)[0]
    traits = re.findall(r'\.trait\(\s*name: "(\w+)"', modules.MANIFEST)
    features = re.findall(r'enableExperimentalFeature\("(\w+)"\)', modules.MANIFEST)
    return ["-swift-version", "6", "-package-name", package, "-parse-as-library", "-suppress-warnings", *build.import_options(),
            *(f"-D{trait}" for trait in traits), *(word for name in features for word in ("-enable-experimental-feature", name))]


def errors(mutated: dict[str, str]) -> Iterator[str]:
    """`mutated` has the text of each file, by its path from the module on. Each module gets its own copy of the switch."""
    common = options()
    with tempfile.TemporaryDirectory() as folder:
        for module in sorted({file.partition("/")[0] for file in mutated}):
            files: list[str | Path] = [Path(__file__).with_name("MutantSwitch.swift")]
            for source in modules.sources(module):
                text = mutated.get("/".join(source.relative_to(TREE).parts[2:]))
                if text is None:
                    files.append(source)
                    continue
                copy = Path(folder, module, source.name)
                copy.parent.mkdir(exist_ok=True)
                copy.write_text(text)
                files += ["-primary-file", copy, "-o", copy.with_suffix(".sib")]
            files += (TREE / f".build/release/{module}.build").glob("DerivedSources/*.swift")
            # It goes on to the intermediate language, since only there does the compiler check ownership.
            done = subprocess.run(["swiftc", "-frontend", "-emit-sib", "-diagnostic-style", "llvm", "-module-name", module, *common, *files],
                                  capture_output=True, text=True)
            if done.returncode != 0:
                yield done.stderr.replace(f"{folder}/", "") or f"the compiler ended with {done.returncode} on {module}"
