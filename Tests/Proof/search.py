#!/usr/bin/env python3
"""Has spin search all states of the small models. Each must hold, and must fail without any one of its rules."""
import argparse
import re
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

SIZES = {
    "founding": ["LOSSES=2 RESTARTS=1"],
    "progress": ["N=3 SOUND=2 Q1=2 Q2=2 HASTY=2", "N=4 SOUND=3 Q1=3 Q2=2 HASTY=0"],
    "readmission": ["LOSSES=1 RESTARTS=0 PREPARES=1", "LOSSES=1 RESTARTS=1 PREPARES=0", "LOSSES=2 RESTARTS=0 PREPARES=0"],
}


def search(model: str, size: str, without: str = "") -> int | None:
    """The number of states, or None where an assertion fails."""
    with tempfile.TemporaryDirectory(prefix="trireme-spin-") as folder:
        def run(*command: str) -> str:
            return subprocess.run(command, cwd=folder, check=True, stdout=subprocess.PIPE, text=True).stdout

        Path(folder, "model.pml").write_text(re.sub(r"RULE\((\w+)\)", lambda rule: str(int(rule[1] != without)), model))
        run("spin", *(f"-D{one}" for one in size.split()), "-a", "model.pml")
        run("gcc", "-w", "-O1", "-DSAFETY", "-DCOLLAPSE", "-DNOREDUCE", "-DMEMLIM=3000", "pan.c", "-o", "pan")
        output = run("./pan", "-n", "-w24")
    if "assertion violated" in output and "invalid array index" not in output:
        return None
    states = re.search(r"(\S+) states, stored", output)
    if not states or "errors: 0" not in output or re.search("too small|not completed", output):
        sys.exit(f"search: spin has not seen all states at {size}:\n{output}")
    return int(float(states[1]))


def faults(name: str) -> Iterator[str]:
    model = Path(__file__).with_name(f"{name}.pml").read_text()
    for size in SIZES[name]:
        if states := search(model, size):
            print(f"{name} holds at {size}, in all {states:,} states", flush=True)
        else:
            yield f"{name} fails at {size}"
    for rule in dict.fromkeys(re.findall(r"RULE\((\w+)\)", model)):
        if all(search(model, size, without=rule) for size in SIZES[name]):
            yield f"{name} holds without {rule}, so the model does not check that rule"
        else:
            print(f"{name} fails without {rule}, as it must", flush=True)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("model", choices=SIZES)
    sys.exit("\n".join(faults(parser.parse_args().model)) or None)
