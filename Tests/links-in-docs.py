#!/usr/bin/env python3
"""Checks that a reader can find their way in the documents. Prints each problem, and exits with 1 if there is one. Needs no build.

- Every link in a Markdown file leads to a file, and to a heading if it has an anchor.
- Every page, anchor and protocol section that any file names exists. That covers comments, messages, help and scripts.
- The protocol's index leads to each of its numbered sections, and no two have one number.
- The README leads to every page of the manual.
- The table of errors has every code.
- No page of the manual outside Internals has much more than 1,500 words of prose.
"""
import collections
import functools
import os
import pathlib
import re
import subprocess
import sys
from typing import Iterator

ROOT = pathlib.Path(__file__).resolve().parent.parent
PROTOCOL = "docs/internals/protocol.md"
PROTOCOL_PAGES = "docs/internals/protocol/"
ERRORS = "docs/reference/errors.md"
ERROR_CODES = "Sources/Base/TriremeConfiguration/TriremeError.swift"
# A longer page usually has a second topic. The slack lets a full page take a correction without being split.
PAGE_LIMIT_WORDS = 1_500
SLACK_WORDS = 100

LINK = re.compile(r'\]\(([^)\s]+)(?: "[^"]*")?\)|^\[[^\]]+\]: +(\S+)')
URL = re.compile(r"\w+://\S+")
PAGE_NAME = re.compile(r"((?:[\w-]+/)*[\w-]+\.md)\b(?:#([\w-]+))?")
SECTION = re.compile(r"§(\d+)")
LIST_MARKER = re.compile(r" *(?:[-*]|\d+\.) +")


@functools.cache
def files() -> list[str]:
    """The files that git does not ignore."""
    command = ["Tests/files", "-z"]
    listed = subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, text=True, check=True).stdout
    return sorted({path for path in listed.split("\0") if (ROOT / path).is_file()})


def pages() -> list[str]:
    return [path for path in files() if path.endswith(".md")]


def read(path: str) -> str:
    return (ROOT / path).read_text(errors="replace")


def prose(page: str) -> Iterator[tuple[int, str]]:
    """The numbered lines outside fenced code."""
    fenced = False
    for number, line in enumerate(read(page).splitlines(), 1):
        if line.lstrip().startswith("```"):
            fenced = not fenced
        elif not fenced:
            yield number, line


@functools.cache
def anchors(page: str) -> set[str]:
    """The anchors of the headings. A repeated heading gets -1, -2 and so on."""
    counts: collections.Counter[str] = collections.Counter()
    for _, line in prose(page):
        if heading := re.match(r"#+ (.*)", line):
            counts[re.sub(r"[^\w\- ]", "", LINK.sub("", heading[1]).strip().lower()).replace(" ", "-")] += 1
    return {f"{name}-{index}" if index else name for name, count in counts.items() for index in range(count)}


def links(page: str) -> Iterator[tuple[int, str, str]]:
    """The line, the path from the root and the anchor of each local link."""
    for number, line in prose(page):
        for match in LINK.finditer(re.sub(r"`[^`]*`", "", line)):
            file, _, anchor = (match[1] or match[2]).partition("#")
            if not re.match(r"\w+:", file):
                yield number, os.path.normpath(os.path.join(os.path.dirname(page), file)) if file else page, anchor


def broken_links() -> Iterator[str]:
    for page in pages():
        for number, target, anchor in links(page):
            if not any(f"{path}/".startswith(f"{target}/") for path in files()):
                yield f"{page}:{number}: there is no {target}"
            elif anchor and target.endswith(".md") and anchor not in anchors(target):
                yield f"{page}:{number}: {target} has no heading #{anchor}"


def protocol_sections() -> list[tuple[str, str, str]]:
    """The number, the page and the anchor of each numbered section."""
    headings = ((page, anchor) for page in pages() if page.startswith(PROTOCOL_PAGES) for anchor in sorted(anchors(page)))
    return [(match[1], page, anchor) for page, anchor in headings if (match := re.match(r"(\d+)-", anchor))]


def unlisted_sections() -> Iterator[str]:
    listed, seen = {(target, anchor) for _, target, anchor in links(PROTOCOL)}, set()
    for number, page, anchor in protocol_sections():
        if (page, anchor) not in listed:
            yield f"{PROTOCOL}: the index lacks {page}#{anchor}"
        if number in seen:
            yield f"{page}: the protocol has another section {number}"
        seen.add(number)


def broken_mentions() -> Iterator[str]:
    """A mention may leave out the first folders of a page's path."""
    sections = {number for number, _, _ in protocol_sections()}
    for path in files():
        for number, line in enumerate(read(path).splitlines(), 1):
            for section in set(SECTION.findall(line)) - sections:
                yield f"{path}:{number}: {PROTOCOL} has no section {section}"
            if ".md" not in line:
                continue
            text = re.sub(r"\$\w+/", "", URL.sub("", LINK.sub("", line) if path.endswith(".md") else line))
            for name, anchor in PAGE_NAME.findall(text):
                named = [page for page in pages() if f"/{page}".endswith(f"/{name}")]
                if not named:
                    yield f"{path}:{number}: there is no {name}"
                elif anchor and not any(anchor in anchors(page) for page in named):
                    yield f"{path}:{number}: {name} has no heading #{anchor}"


def unreachable_pages() -> Iterator[str]:
    unseen, waiting = set(pages()), ["README.md"]
    while waiting:
        linked = unseen.intersection(target for _, target, _ in links(waiting.pop()))
        unseen -= linked
        waiting += linked
    return (f"{page}: no links lead here from the README" for page in sorted(unseen) if page.startswith("docs/"))


def missing_errors() -> Iterator[str]:
    codes = re.findall(r'= Code\("(\w+)"\)', read(ERROR_CODES))
    if not codes:
        yield f"{ERROR_CODES}: found no error codes"
    rows = re.findall(r"^\| `(\w+)`", read(ERRORS), re.M)
    yield from (f"{ERRORS}: no row has the code {code}" for code in codes if code not in rows)


def word_count(page: str) -> int:
    """The words outside tables and code blocks. Indented code starts four columns to the right of the text before it."""
    words, margin = 0, 0
    for _, line in prose(page):
        text = line.lstrip()
        indent = len(line) - len(text)
        if not text or text.startswith("|") or indent >= margin + 4:
            continue
        marker = LIST_MARKER.match(line)
        margin = marker.end() if marker else indent
        words += sum(1 for word in line[margin:].split() if re.search(r"\w", word))
    return words


def long_pages() -> Iterator[str]:
    for page in pages():
        if page.startswith("docs/") and not page.startswith("docs/internals/"):
            if (words := word_count(page)) > PAGE_LIMIT_WORDS + SLACK_WORDS:
                yield f"{page}: {words:,} words outside tables and code, but the limit is about {PAGE_LIMIT_WORDS:,}; split the page by topic"


def main() -> int:
    found = [*broken_links(), *broken_mentions(), *unlisted_sections(), *unreachable_pages(), *missing_errors(), *long_pages()]
    print(*found, f"{len(pages())} pages, {len(found)} problems", sep="\n")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
