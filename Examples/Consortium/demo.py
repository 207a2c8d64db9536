#!/usr/bin/env python3
"""Runs four members of the ledger on this machine, kills the leader, and replaces it by twins. It fails unless the honest members agree.

    demo.py TRIREME CONSORTIUM [PORT]     the two programs, and the first of 24 UDP ports
"""
import json
import secrets
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path


class Member:
    """One process, which takes lines."""

    def __init__(self, command: list[str], log: Path) -> None:
        with log.open("a") as errors:
            self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors, text=True)
        if self.read() != "started":
            sys.exit(f"a member has not started: {log.read_text()}")

    def read(self) -> str:
        assert self.process.stdout
        return self.process.stdout.readline().strip()

    def tell(self, line: str) -> None:
        print(line, file=self.process.stdin, flush=True)

    def ask(self, line: str) -> str:
        self.tell(line)
        return self.read()

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()


class Cluster:
    def __init__(self, trireme: str, program: str, port: int, folder: Path, processes: ExitStack) -> None:
        self.program, self.port, self.folder, self.processes = program, port, folder, processes
        self.name = secrets.token_hex(16)
        # Each firm would run this at home, and hand over only what it prints.
        self.keys = [subprocess.check_output([trireme, "keygen", "--member", str(folder / f"{n}.key")], text=True).strip() for n in range(4)]

    def start(self, number: int, name: str, *options: str, first_address: str = "127.0.0.1") -> Member:
        addresses = [first_address, "127.0.0.2", "127.0.0.3", "127.0.0.4"]
        file = self.folder / f"{name}.json"
        file.write_text(json.dumps({
            "clusterID": self.name, "interface": "lo", "group": {"port": self.port}, "keyFile": f"{number}.key",
            "batchBytes": 8192, "log": {"segments": 8, "segmentMebibytes": 2}, "refuseAfterMilliseconds": 30000,
            "members": [{"id": n, "address": addresses[n], "publicKey": self.keys[n]} for n in range(4)]}))
        member = Member([self.program, str(file), str(number), str(self.folder / name), *options], self.folder / f"{name}.log")
        self.processes.callback(member.kill)
        return member


def wait_for(what: str, holds: Callable[[], bool]) -> None:
    end = time.monotonic() + 60
    while not holds():
        if time.monotonic() > end:
            sys.exit(f"FAILED: {what}")
        time.sleep(0.05)
    print(what)


def play(cluster: Cluster) -> None:
    members = [cluster.start(n, f"member{n}", "--format") for n in range(4)]
    print("each member books 100 to account 7:", *(member.ask("book 7 100") for member in members))

    members[0].kill()
    print("member 0, the first leader, is killed; member 1 books 1:", members[1].ask("book 7 1"))

    # Members 1 and 2 look for member 0 at one address, and member 3 at another. A twin answers at each, with the same key and the same past.
    shutil.copytree(cluster.folder / "member0", cluster.folder / "twin")
    members[3].kill()
    members[3] = cluster.start(3, "member3", first_address="127.0.0.9")
    honest = members[1:]
    twins = [cluster.start(0, "member0")]
    print("member 0 returns, and books 500 to account 8:", twins[0].ask("book 8 500"))
    twins.append(cluster.start(0, "twin", first_address="127.0.0.9"))
    twins[1].tell("book 9 500")
    wait_for("its twin sends other batches under the same numbers, and every honest member has the proof",
             lambda: all("provably lied" in member.ask("status") for member in honest))
    wait_for("their logs name the liar", lambda: all("member 0 has provably lied" in (cluster.folder / f"member{n}.log").read_text() for n in (1, 2, 3)))

    print("each honest member books 10 to account 7:", *(member.ask("book 7 10") for member in honest))
    balances = [[member.ask(f"balance {account}") for account in (7, 8, 9)] for member in honest]
    print("accounts 7, 8 and 9 at the honest members:", balances)
    if balances != [["431", "500", "0"]] * 3:
        sys.exit("FAILED: the honest members must agree, and execute one fork")


def main() -> None:
    if len(sys.argv) not in (3, 4):
        sys.exit(__doc__)
    with tempfile.TemporaryDirectory(dir="/var/tmp") as folder, ExitStack() as processes:
        play(Cluster(sys.argv[1], sys.argv[2], int(sys.argv[3]) if sys.argv[3:] else 7400, Path(folder), processes))


if __name__ == "__main__":
    main()
