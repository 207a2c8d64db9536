#!/usr/bin/env python3
"""Prints Sources/Base/TriremeWire/Tables/UnicodeTables.swift. It needs the package unicodedata2 in version 17.0.0.

Stored tables depend on the result, so this only shows where it comes from. Never run it with another version of Unicode.
"""
import importlib
import textwrap


def literal(name: str, comment: str, items: list[str]) -> str:
    lines = textwrap.fill(" ".join(items), 120, initial_indent=" " * 8, subsequent_indent=" " * 8)
    return f'    /// {comment}\n    static let {name}: StaticString = """\n{lines}\n        """'


def main() -> None:
    data = importlib.import_module("unicodedata2")
    assert data.unidata_version == "17.0.0"
    classes: list[list[int]] = []
    pairs: dict[bool, list[str]] = {True: [], False: []}
    for scalar in range(0x110000):
        text = chr(scalar)
        if rank := data.combining(text):
            if classes and classes[-1][1:] == [scalar - 1, rank]:
                classes[-1][1] = scalar
            else:
                classes.append([scalar, scalar, rank])
        parts = data.decomposition(text)
        if parts and not parts.startswith("<") and not 0xAC00 <= scalar <= 0xD7A3:
            pairs[data.normalize("NFC", text) == text].append(",".join(f"{int(part, 16):X}" for part in [hex(scalar), *parts.split()]))
    print("// From the Unicode Character Database 17.0.0, Copyright Unicode, Inc., under the license in Packaging/unicode/LICENSE.")
    print("// Tools/unicode-tables.py wrote this file. Stored tables depend on it, so it must never change. All numbers are hexadecimal.\n")
    print("enum UnicodeTables {")
    print(literal("classes", "The first and last scalar of a run, and its canonical combining class.", [f"{a:X},{b:X},{c:X}" for a, b, c in classes]))
    print(literal("composed", "A scalar, and the two that compose it.", pairs[True]))
    print(literal("excluded", "A scalar that no normal text has, and its decomposition.", pairs[False]))
    print("}")


if __name__ == "__main__":
    main()
