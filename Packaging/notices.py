"""Prints the notices of all that the binaries contain.

    notices.py CHECKOUTS [--debian]     CHECKOUTS has SwiftPM's packages. Debian has the Apache licence's text already.
"""
import json
import pathlib
import re
import subprocess
import sys
from collections.abc import Iterator

HERE = pathlib.Path(__file__).parent
APACHE = "It is licensed under the Apache License, Version 2.0, as above."


def licence(path: pathlib.Path) -> str:
    """The Apache licence stands once. What a package adds after its terms stays."""
    text = path.read_text()
    if "TERMS AND CONDITIONS FOR USE, REPRODUCTION, AND DISTRIBUTION" not in text:
        return text
    holders = re.findall(r"^ *(Copyright (?:\(c\) )?\d.*)$", text, re.M)
    return "\n".join([*holders, APACHE, *re.findall(r"#+ Runtime Library Exception.*", text, re.S)])


def sections(checkouts: pathlib.Path) -> Iterator[tuple[str, str]]:
    runtime = pathlib.Path(json.loads(subprocess.check_output(["swiftc", "-print-target-info"]))["paths"]["runtimeResourcePath"])
    yield "Swift's runtime, Dispatch and Foundation", "Copyright Apple Inc. and the Swift project authors\n" + licence(runtime / "../../share/swift/LICENSE.txt")
    yield "uuid, in Foundation", (runtime / "_FoundationCShims/uuid.h").read_text().partition("*/")[0]
    yield "Unicode's data, and ICU", licence(HERE / "unicode/LICENSE")
    for path in sorted([*checkouts.glob("*/LICENSE*"), *checkouts.glob("*/NOTICE*"), *checkouts.glob("*/Sources/**/LICENSE*")]):
        yield str(path.relative_to(checkouts)), licence(path)
    # Its copy in swift-nio-ssl has the notices only in each file.
    sources = (path.read_text(errors="replace") for path in checkouts.glob("swift-nio-ssl/Sources/CNIOBoringSSL/**/*.*") if path.is_file())
    yield "BoringSSL", "\n".join([*sorted({line for text in sources for line in re.findall(r"Copyright .*", text)}), APACHE])
    for package, terms in [("liburing", "MIT"), ("liblz4", "BSD-2-clause")]:
        yield f"{package}, which is used under its licence {terms}", pathlib.Path(f"/usr/share/doc/{package}-dev/copyright").read_text()


if __name__ == "__main__":
    print("Trireme is licensed under the Apache License, Version 2.0.\n")
    print("Its text is in /usr/share/common-licenses/Apache-2.0." if "--debian" in sys.argv else (HERE.parent / "LICENSE").read_text())
    for title, notice in sections(pathlib.Path(sys.argv[1])):
        print(f"\n==== {title} ====\n\n{notice}")
