#!/usr/bin/env python3
"""Checks that everything the documents name exists: make targets, commands of trireme and their options, files,
counters, settings and symbols. Prints each name that does not, and exits with 1 if there is one. links-in-docs.py checks the links.

    Tests/names-in-docs.py [BINARY]      default: .build/release/trireme (make simulator)

A name in backticks has to be declared in the code, and `Type.member` has to be declared in that type. Comments, local variables and
words within strings declare nothing. Settings and JSON keys are found as strings that consist of one name. A name of other
software belongs in FOREIGN.

Each section and subsection of the protocol ends with these lines. "Words" is optional, and a long line continues after ">   ".

    > - Code: `Type`, `Type.member`
    > - Words: "the protocol's word" is `Type.member`; "another word" is `Type`
    > - Files: `BaseName.swift`
    > - Tests: `Suite`, `Suite.test`, `transcript.txt`

The files have to declare each name of the first two lines, and each file has to declare one of those names. An extension declares its
members, but not its type. A base name stands for all files of that name outside Tests.
"""
import ast, collections, json, pathlib, re, subprocess, sys
from typing import Any, Iterator

ROOT = pathlib.Path(__file__).resolve().parent.parent
# Names of Swift and its library, of systemd, of Python, and of Linux and its programs, which this tree does not declare.
FOREIGN = set("""
    ExecStart critical Bool Dictionary Double Hasher Sendable Set String hashValue public
    Array Character ClosedRange ContiguousArray Date Duration Float InlineArray Int Int8 Never Optional Range Substring UInt UInt128 UInt32 UInt64 Void indirect nil
    CPUAffinity LimitNOFILE
    TreeDictionary assert
    TypeError ValueError datetime str
    defer dmesg docker eth0 eth1 irqbalance ldconfig podman smartctl tc uuidgen
""".split())

SYMBOL = re.compile(r"\.?([A-Za-z_]\w*(?:\.[A-Za-z_]\w*)*)(?:\(.*\))?")
SOURCE_FILE = re.compile(r"[\w+./-]+\.(?:swift|c|h|py|sh|md|mk)")
SWIFT_TOKEN = re.compile(r"`?(\w+)`?|\S|\n")
SWIFT_TEXT = re.compile(r'//[^\n]*|/\*.*?\*/|(#+)(?:".*?"|/.*?/)\1|"""|"|[()]', re.S)
TYPE_KEYWORDS = {"struct", "class", "enum", "actor", "protocol", "extension"}

PROTOCOL_PAGES = ("docs/internals/protocol.md", "docs/internals/protocol/")
SECTIONS_WITHOUT_CODE = {"Sections", "13. Open"}
NAME_LIST = r"`[\w+.]+`(?:, `[\w+.]+`)*"
WORD_PAIR = r'"[^"`\n]+" is `[\w.]+`'
ENDING = re.compile(
    rf"> - Code: (?P<code>{NAME_LIST})\n"
    rf"(?:> - Words: (?P<words>{WORD_PAIR}(?:; {WORD_PAIR})*)\n)?"
    rf"> - Files: (?P<files>{NAME_LIST})\n"
    rf"> - Tests: (?P<tests>{NAME_LIST})")


def tracked(*patterns: str) -> list[str]:
    done = subprocess.run(["Tests/files", *patterns], cwd=ROOT, stdout=subprocess.PIPE, text=True, check=True)
    return [path for path in done.stdout.splitlines() if (ROOT / path).is_file()]


def read(path: str) -> str:
    return (ROOT / path).read_text(errors="replace")


def split_swift(source: str, strings: list[str], at: int = 0) -> tuple[str, int]:
    """Returns the code from `at` on without comments and strings, and where it ends: at the end of the source, or after the parenthesis
    that closes an interpolation. Appends the strings to `strings`."""
    code, depth = "", 0
    while match := SWIFT_TEXT.search(source, at):
        code, at, token = code + source[at:match.start()], match.end(), match[0]
        if token in ("(", ")"):
            depth += 1 if token == "(" else -1
            if depth < 0:
                return code, at
            code += token
        elif token in ('"', '"""'):
            first = at
            while at < len(source) and not source.startswith(token, at):
                if source.startswith("\\(", at):
                    at = split_swift(source, strings, at + 2)[1]
                else:
                    at += 2 if source[at] == "\\" else 1
            strings.append(source[first:at])
            code, at = code + '""', at + len(token)
    return code + source[at:], len(source)


class Symbols:
    """The names that some code declares. Types are known by their last name, so two nested types of one name share their members."""

    def __init__(self) -> None:
        self.names: set[str] = set()
        self.members: dict[str, set[str]] = collections.defaultdict(set)
        self.supertypes: dict[str, set[str]] = collections.defaultdict(set)
        self.tests: set[str] = set()  # As Suite and as Suite.test.

    def add_swift(self, code: str) -> None:
        tokens = [match[1] or match[0] for match in SWIFT_TOKEN.finditer(code)] + ["\n"]
        # For each open bracket: the type whose body it is, "(" for parameters or a tuple, and None for other code. The file is "".
        scopes: list[str | None] = [""]
        opening: str | None = None  # The type whose body begins with the next brace.
        listing: dict[int, bool] = {}  # By depth: whether a comma continues a declaration, as in `case a, b`.
        is_test = False  # Whether @Test marks the next function.
        for before, token, after in zip(["\n", *tokens], tokens, tokens[1:]):
            scope, depth = scopes[-1], len(scopes)
            if token == "{":
                scopes.append(opening)
                opening = None
            elif token in ("(", "["):
                scopes.append("(" if scope is not None and token == "(" else None)
            elif token in ("}", ")", "]"):
                if depth > 1:
                    scopes.pop()
            elif token == "\n":
                listing[depth] = listing.get(depth, False) and before == ","
            elif not token.isidentifier() or scope is None:
                continue
            elif scope == "(":
                if before in ("(", ",", "\n") and (after == ":" or after.isidentifier()):
                    self.names.add(token)
            elif before == "@" and token == "Test":
                is_test = True
            elif before in TYPE_KEYWORDS and token not in ("func", "var"):
                opening = token
                self.members.setdefault(token, set())
                if before != "extension":
                    self.declare(token, scope)
            elif opening is not None:
                if before == "." and not self.supertypes[opening]:
                    opening = token  # extension Outer.Inner
                elif before in (":", ","):
                    self.supertypes[opening].add(token)
            elif before in ("func", "var", "let", "case", "typealias", "associatedtype") or token in ("init", "subscript"):
                self.declare(token, scope)
                listing[depth] = before in ("var", "let", "case")
                if is_test:
                    self.tests.update((scope, f"{scope}.{token}") if scope else (token,))
                    is_test = False
            elif before in (",", "\n") and listing.get(depth) and token[0].islower():
                self.declare(token, scope)

    def declare(self, name: str, scope: str) -> None:
        self.names.add(name)
        self.members[scope].add(name)

    def declares(self, name: str) -> bool:
        """Whether the code declares a top-level name, or each step of a name like Type.member or Outer.Inner.member."""
        parts = name.split(".") if "." in name else ["", name]
        return all(member in self.members.get(owner, ()) for owner, member in zip(parts, parts[1:]))


class Declarations(Symbols):
    """The names that the whole tree declares."""

    def __init__(self) -> None:
        super().__init__()
        self.names.update(FOREIGN)
        self.files = tracked()
        for path in self.files:
            for part in pathlib.PurePath(path).parts:
                self.names.update((part, part.partition(".")[0]))
        for path in tracked("*.swift"):
            strings: list[str] = []
            self.add_swift(split_swift(read(path), strings)[0])
            # Tests spell wrong names on purpose. The core's test cluster holds the commands of transcripts.
            if not path.startswith("Tests/") or path.startswith("Tests/TriremeCoreTests/Cluster/"):
                self.names.update(string for string in strings if SYMBOL.fullmatch(string))
        for path in tracked("*.c", "*.h", "Clients/Cpp/*.hpp"):
            # Every identifier counts: C declares what it uses, if only in a header of the system.
            self.names.update(re.findall(r"\w+", re.sub(r'//[^\n]*|/\*.*?\*/|"(?:\\.|[^"\\\n])*"', " ", read(path), flags=re.S)))
        for path in tracked("Clients/Python/trireme/*.py", "Tests/Proof/specification.py"):
            self.add_python(ast.parse(read(path)), "")
        for path in tracked("Clients/Rust/src/*.rs"):
            self.names.update(re.findall(r"\bpub (?:struct|enum|trait|fn) (\w+)", read(path)))
        for path in tracked("*.rules.yml"):
            self.names.update(re.findall(r"- alert: (\w+)", read(path)))
        # Another test keeps this page equal to the list of counters.
        self.names.update(re.findall(r"^\| `(\w+)`", read("docs/reference/counters.md"), re.M))

    def add_python(self, parent: ast.AST, scope: str) -> None:
        for node in ast.iter_child_nodes(parent):
            if isinstance(node, (ast.ClassDef, ast.FunctionDef, ast.AsyncFunctionDef)):
                self.declare(node.name, scope)
            elif isinstance(node, ast.arg):
                self.names.add(node.arg)
            elif isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Store):
                self.declare(node.attr, scope)
            elif isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store) and node.col_offset <= 4:
                self.declare(node.id, scope)
            self.add_python(node, node.name if isinstance(node, ast.ClassDef) else scope)

    def has_member(self, owner: str, member: str) -> bool:
        return any(member in self.members.get(name, ()) for name in (owner, *self.supertypes.get(owner, ())))

    def problem(self, code: str) -> str | None:
        """What is wrong with a text in backticks, if it is the name of a file or a symbol."""
        if code in self.names:
            return None
        if SOURCE_FILE.fullmatch(code) and not code.startswith(("/", ".")):
            return None if any(f"/{path}".endswith(f"/{code}") for path in self.files) else f"there is no file {code}"
        if not (match := SYMBOL.fullmatch(code)) or match[1] in self.names:
            return None
        parts = match[1].split(".")
        # CONSTANTS, snake_case and words.with.dots are mostly names of the system: variables, sysctls, files.
        is_word = re.fullmatch(r"[a-z][a-z0-9]*", match[1])
        if not is_word and not any(re.fullmatch(r"[a-z0-9]+[A-Z]\w*|[A-Z][A-Z0-9]*[a-z]\w*", part) for part in parts):
            return None
        for owner, name in zip(["", *parts], parts):
            if owner[:1].isupper() and owner in self.members:
                if not self.has_member(owner, name):
                    return f"{owner} has no member {name}"
            elif name not in self.names:
                return f"nothing is called {name}" + (f" (in {code})" if name != code else "")
        return None


Options = dict[tuple[str, ...], set[str]]


def commands(command: dict[str, Any], path: tuple[str, ...] = ()) -> Options:
    """Each command's words, and its options."""
    arguments = command.get("arguments", [])
    options = {path: {f"--{name['name']}" for argument in arguments for name in argument.get("names", []) if name["kind"] == "long"}}
    for sub in command.get("subcommands", []):
        options.update(commands(sub, (*path, sub["commandName"])))
    return options


def make_targets() -> set[str]:
    lines = [line for path in ["Makefile", *tracked("*.mk")] for line in read(path).splitlines()]
    return {target for line in lines if (match := re.match(r"([\w .-]+?)\s*:(?!=)", line)) for target in match[1].split()}


def problems(line: str, options: Options, targets: set[str], declarations: Declarations) -> Iterator[str]:
    for code in re.findall(r"`([^`]+)`", line):
        for target in re.findall(r"\bmake ([a-z][a-z-]+)", code):
            if target not in targets:
                yield f"there is no make {target}"
        if match := re.match(r"trireme((?: [a-z-]+)*)(.*)", code):
            path: tuple[str, ...] = ()
            for word in match[1].split():
                if (*path, word) not in options:
                    break
                path = (*path, word)
            # A command passes what it does not know to no other, so each option must be its own.
            for option in re.findall(r"(?<![\w-])(--[a-z][\w-]*)", match[2] + match[1]):
                if path and option not in options[path]:
                    yield f"trireme {' '.join(path)} has no {option}"
        elif problem := declarations.problem(code):
            yield problem


def last_paragraphs(page: str) -> Iterator[tuple[int, str, str]]:
    """The line number, the section's title and the text of the last paragraph of each section and subsection."""
    for section in re.finditer(r"^##+ ([^\n]+).*?(?=^##+ |\Z)", page, re.M | re.S):
        earlier, gap, paragraph = section[0].rstrip().rpartition("\n\n")
        yield page.count("\n", 0, section.start() + len(earlier + gap)) + 1, section[1], paragraph


def code_problems(names: list[str], files: list[str], declarations: Declarations) -> Iterator[str]:
    undeclared = set(names)
    for file in files:
        paths = [path for path in declarations.files if path.endswith(f"/{file}") and not path.startswith("Tests/")]
        symbols = Symbols()
        for path in paths:
            symbols.add_swift(split_swift(read(path), [])[0])
        declared = set(filter(symbols.declares, names))
        undeclared -= declared
        if not paths:
            yield f"there is no file {file} outside Tests"
        elif not declared:
            yield f"{file} declares none of the section's names"
    yield from (f"none of the section's files declares {name}" for name in sorted(undeclared))


def test_problems(names: list[str], declarations: Declarations) -> Iterator[str]:
    for name in names:
        if name.endswith(".txt"):
            if not any(path.endswith(f"/Transcripts/{name}") for path in declarations.files):
                yield f"there is no transcript {name}"
        elif name not in declarations.tests:
            yield f"there is no {'test' if '.' in name else 'suite'} {name}"


def ending_problems(page: str, declarations: Declarations) -> Iterator[str]:
    for number, title, paragraph in last_paragraphs(read(page)):
        place = f'{page}:{number}: section "{title}"'
        if ending := ENDING.fullmatch(paragraph.replace("\n>   ", " ")):
            code, words, files, tests = (re.findall(r"`([^`]+)`", line) for line in ending.groups(""))
            for problem in (*code_problems(code + words, files, declarations), *test_problems(tests, declarations)):
                yield f"{place}: {problem}"
        elif title not in SECTIONS_WITHOUT_CODE:
            yield f"{place} does not end with Code, Files and Tests in the form that Tests/names-in-docs.py describes"


def main() -> int:
    binary = sys.argv[1] if len(sys.argv) > 1 else str(ROOT / ".build/release/trireme")
    options: Options = {}
    # The second one knows the options of simulate and explore.
    for executable in (binary, str(pathlib.Path(binary).resolve().with_name("trireme-simulator"))):
        help_text = subprocess.run([executable, "--experimental-dump-help"], stdout=subprocess.PIPE, text=True, check=True).stdout
        options.update(commands(json.loads(help_text)["command"]))
    targets, declarations = make_targets(), Declarations()
    pages = tracked("*.md")
    found = [
        f"{page}:{number}: {problem}"
        for page in pages
        for number, line in enumerate(read(page).splitlines(), 1)
        for problem in problems(line, options, targets, declarations)]
    found += [problem for page in pages if page.startswith(PROTOCOL_PAGES) for problem in ending_problems(page, declarations)]
    print(*found, f"{len(pages)} pages, {len(found)} problems", sep="\n")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
