"""Writes a manual page for the command and for each subcommand, from the program's own help.

    manual_pages.py PROGRAM FOLDER
"""
import gzip
import json
import pathlib
import subprocess
import sys
from collections.abc import Iterator
from typing import Any

Item = dict[str, Any]


def escaped(text: str) -> str:
    """A line that begins with a point or an apostrophe would be a request to the formatter."""
    text = text.replace("\\", "\\e").replace("-", "\\-").replace("'", "\\(aq").replace("…", "...")
    text = "".join(letter if letter.isascii() else f"\\[u{ord(letter):04X}]" for letter in text)
    return "\\&" + text if text.startswith(".") else text


def paragraphs(text: str) -> Iterator[str]:
    """Indented lines are examples or tables, and keep their breaks."""
    for paragraph in filter(None, text.split("\n\n")):
        lines = [escaped(line) for line in paragraph.splitlines()]
        is_verbatim = any(line.startswith(" ") for line in lines)
        yield from [".PP", ".nf", *lines, ".fi"] if is_verbatim else [".PP", *lines]


def spelling(argument: Item) -> str:
    value = f"\\fI{escaped(argument.get('valueName', ''))}\\fR" + ("..." if argument["isRepeating"] else "")
    if argument["kind"] == "positional":
        return value
    names = ", ".join(f"\\fB{escaped(('--' if name['kind'] == 'long' else '-') + name['name'])}\\fR" for name in argument["names"])
    return names if argument["kind"] == "flag" else f"{names} {value}"


def shown(command: Item, part: str) -> list[Item]:
    return [item for item in command.get(part, []) if item["shouldDisplay"] and item.get("commandName") != "help"]


def page(command: Item, path: list[str], version: str) -> Iterator[str]:
    arguments, subcommands, name = shown(command, "arguments"), shown(command, "subcommands"), "-".join(path)
    yield f'.TH {escaped(name.upper())} 1 "" "Trireme {version}"'
    yield from [".SH NAME", f"{escaped(name)} \\- {escaped(command.get('abstract', ''))}", ".SH SYNOPSIS", f".B {escaped(' '.join(path))}"]
    yield "[\\fIoption\\fR...]" + (" \\fIcommand\\fR" if subcommands else "")
    for argument in arguments:
        if argument["kind"] == "positional" or not argument["isOptional"]:
            yield f"[{spelling(argument)}]" if argument["isOptional"] else spelling(argument)
    if command.get("discussion"):
        yield from [".SH DESCRIPTION", *paragraphs(command["discussion"])]
    if subcommands:
        yield ".SH COMMANDS"
    for inner in subcommands:
        yield from [".TP", f"\\fB{escaped(name + '-' + inner['commandName'])}\\fR(1)", escaped(inner.get("abstract", ""))]
    yield ".SH OPTIONS"
    for argument in arguments:
        notes = [argument.get("abstract", ""), *argument.get("discussion", "").splitlines()]
        if argument.get("allValues"):
            notes.append(f"One of {', '.join(argument['allValues'])}.")
        if argument.get("defaultValue"):
            notes.append(f"The default is {argument['defaultValue']}.")
        yield from [".TP", spelling(argument), *(escaped(note.strip()) for note in notes if note.strip())]
    if len(path) > 1:
        yield from [".SH SEE ALSO", f"\\fB{escaped('-'.join(path[:-1]))}\\fR(1)"]


def write(command: Item, above: list[str], version: str, folder: pathlib.Path) -> None:
    path = [*above, command["commandName"]]
    text = "\n".join(page(command, path, version)) + "\n"
    (folder / f"{'-'.join(path)}.1.gz").write_bytes(gzip.compress(text.encode(), mtime=0))
    for inner in shown(command, "subcommands"):
        write(inner, path, version, folder)


def output(*words: str) -> str:
    return subprocess.run(words, check=True, capture_output=True, text=True).stdout.strip()


def main(program: str, folder: pathlib.Path) -> None:
    command = json.loads(output(program, "--experimental-dump-help"))["command"]
    # Only the second executable knows the options of its subcommands.
    delegated = {inner["commandName"]: inner for inner in shown(json.loads(output(f"{program}-simulator", "--experimental-dump-help"))["command"], "subcommands")}
    command["subcommands"] = [delegated.get(inner["commandName"], inner) for inner in command["subcommands"]]
    folder.mkdir(parents=True, exist_ok=True)
    write(command, [], output(program, "--version"), folder)


if __name__ == "__main__":
    main(sys.argv[1], pathlib.Path(sys.argv[2]))
