#!/usr/bin/env python3
"""Four members of an older Examples/Consortium are replaced one by one by today's, with commands in between. One of them loses its disk.

    consortium-upgrade.py TRIREME OLDER CONSORTIUM PORT FOLDER
"""

import pathlib
import shutil
import sys
from contextlib import ExitStack

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "Examples/Consortium"))
import demo


def check(cluster, newer):
    members = [cluster.start(n, f"member{n}", "--format") for n in range(4)]
    cluster.program, booked = newer, 0
    for number in range(4):
        members[number].kill()
        others = members[:number] + members[number + 1:]
        # More slots than a status reports.
        for _ in range(15):
            for member in others:
                booked += 1
                assert member.ask("book 7 1") == str(booked)
        if number == 1:
            shutil.rmtree(cluster.folder / "member1")
        members[number] = cluster.start(number, f"member{number}", *["--join"] * (number == 1))
        demo.wait_for(f"member {number} runs today's program", lambda: members[number].ask("status").startswith(f"member {number} is ready"))
        assert [member.ask("balance 7") for member in members] == [str(booked)] * 4
        assert members[number].ask(f"backup {cluster.folder}/backup{number}").startswith("slot")
        assert not any("lied" in (status := member.ask("status")) or "invalid" in status for member in members)


if __name__ == "__main__":
    trireme, older, newer, port, folder = sys.argv[1:]
    with ExitStack() as processes:
        check(demo.Cluster(trireme, older, int(port), pathlib.Path(folder), processes), newer)
