"""What a release promises to programs: the names that its user docs show, less the breaks that have an upgrade step."""
import re
import subprocess
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
REMEDY = "Undo that. Or, if the break serves users, give its upgrade step in CHANGELOG.md, and list the line in Tests/Compatibility/breaks.txt."


def words_of(text: str) -> set[str]:
    """Each identifier, and each word with hyphens as a whole, such as a flag."""
    return {*re.findall(r"\w+", text), *re.findall(r"[\w-]+", text)}


def documented_words(root: Path = ROOT) -> set[str]:
    """The words of the README, of the manual without its internals, and of the examples."""
    listed = subprocess.check_output([root / "Tests/files", "README.md", "docs/*.md", "Examples", ":!docs/internals"], text=True)
    return words_of("\n".join((root / path).read_text(errors="replace") for path in listed.splitlines()))


def excused(breaks: str, changelog: str) -> set[str]:
    """The lines of `breaks` whose step is in the newest release's "Before you upgrade". An older release's step excuses nothing."""
    newest = changelog.split("\n## ")[1]
    steps = newest.partition("\n### Before you upgrade\n")[2].partition("\n### ")[0]
    listed = (line.partition(" → ") for line in breaks.splitlines() if not line.startswith("#"))
    return {problem for problem, _, step in listed if step.strip() and step.strip() in steps}


def accepted_breaks() -> set[str]:
    return excused((HERE / "breaks.txt").read_text(), (ROOT / "CHANGELOG.md").read_text())
