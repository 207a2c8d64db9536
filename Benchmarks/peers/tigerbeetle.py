"""TigerBeetle and the ledger of Examples/Transfers: a million transfers between a million accounts, from a batching client over TCP."""
import json
import os
import pathlib
import re

from trial import MEMBERS, SOURCES, Failure, Figures, Load, Trial, output, program

ACCOUNTS = TRANSFERS = 1_000_000
# A run does a fixed amount of work, which may take so long on a slow machine.
RUN_SECONDS = 300
# TigerBeetle's own benchmark fills each request, and sends one at a time for each client.
LOADS = [Load("batched", "durable, ledger, batching client", in_flight=4)]


class TriremeLedger:
    name = "Trireme"
    version = ""

    def __init__(self, _build: pathlib.Path) -> None:
        self.program = program(
            os.environ.get("LEDGER", str(SOURCES.parents[1] / ".build/release/ledger-bench")), "run make bench-ledger, or name the binary in LEDGER")

    def measure(self, trial: Trial, load: Load) -> Figures:
        # This fails unless every transfer is accepted, and every replica has all records.
        found = json.loads(output(self.program, ACCOUNTS, TRANSFERS, "--part", "rate", "--data", trial.directory, "--port", trial.port, seconds=RUN_SECONDS))
        return Figures(found["rate"], found["p50"], found["p99"])


class TigerBeetle:
    name = "TigerBeetle"

    def __init__(self, _build: pathlib.Path) -> None:
        self.program = program(os.environ.get("TIGERBEETLE", "tigerbeetle"), "get it from https://tigerbeetle.com, and name the binary in TIGERBEETLE")
        self.version = output(self.program, "version").split()[-1].partition("+")[0]

    def measure(self, trial: Trial, load: Load) -> Figures:
        addresses = "--addresses=" + ",".join(f"127.0.0.1:{trial.port + member}" for member in MEMBERS)
        files = [trial.directory / f"{member}.tigerbeetle" for member in MEMBERS]
        for member, file in enumerate(files):
            output(self.program, "format", "--cluster=0", f"--replica={member}", f"--replica-count={len(MEMBERS)}", file)
            trial.start(self.program, "start", addresses, file)
        trial.wait_for("the replicas", lambda: all("listening on" in trial.log(member) for member in MEMBERS))
        # This fails if an account or a transfer is refused.
        text = output(
            self.program, "benchmark", addresses, f"--account-count={ACCOUNTS}", f"--transfer-count={TRANSFERS}", f"--clients={load.in_flight}",
            "--query-count=0", "--no-history", seconds=RUN_SECONDS)

        def figure(name: str) -> float:
            if not (found := re.search(rf"^{name} += (\d+)", text, re.M)):
                raise Failure(f'the benchmark of this version prints no "{name}"; Benchmarks/peers/README.md names a version that does')
            return float(found[1])

        return Figures(figure("load accepted"), 1000 * figure("batch latency p50"), 1000 * figure("batch latency p99"))
