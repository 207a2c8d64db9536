#!/usr/bin/env python3
"""Measures etcd, Valkey, Aeron Cluster and TigerBeetle, interleaved with Trireme, and prints a Markdown table.

TRIREME, LEDGER, ETCD, VALKEY and TIGERBEETLE name the binaries, and AERON a jar or a built checkout.
Benchmarks/peers/README.md describes the method."""
import argparse
import os
import pathlib
import signal
import statistics
import sys
import tempfile
import time
from collections.abc import Callable, Iterator

sys.path += [str(pathlib.Path(__file__).resolve().parents[1] / folder) for folder in ("compare", "network")]

import aeron
import key_value
import paired
import tigerbeetle
import topology
from trial import PORTS, Failure, Figures, Load, Missing, System, Trial, check_ports, output, program

CLONE_NEWUSER = 0x10000000
Maker = Callable[[pathlib.Path], System]
# The loads, Trireme's side, and the peers that take those loads.
SUITES: list[tuple[list[Load], Maker, dict[str, Maker]]] = [
    (key_value.LOADS, key_value.TriremeStore, {"etcd": key_value.Etcd, "valkey": key_value.Valkey}),
    (aeron.LOADS, aeron.TriremeCounter, {"aeron": aeron.Aeron}),
    (tigerbeetle.LOADS, tigerbeetle.TriremeLedger, {"tigerbeetle": tigerbeetle.TigerBeetle}),
]
COLUMNS = ["load", "peer", "peer's commands/s", "p50 / p99, ms", "Trireme's commands/s", "p50 / p99, ms", "ratio", "range"]


def row(*cells: str) -> str:
    return "| " + " | ".join([*cells, *[""] * (len(COLUMNS) - len(cells))]) + " |"


def milliseconds(microseconds: float) -> str:
    return f"{microseconds / 1000:.3g}" if microseconds < 100_000 else f"{microseconds / 1000:,.0f}"


def medians(runs: list[Figures]) -> tuple[str, str]:
    rate, p50, p99 = (statistics.median(values) for values in zip(*((run.rate, run.p50, run.p99) for run in runs)))
    return f"{rate:,.0f}", f"{milliseconds(p50)} / {milliseconds(p99)}"


def compared(load: Load, theirs: list[Figures], ours: list[Figures]) -> list[str]:
    ratios = [peer.p50 / own.p50 if load.rate else own.rate / peer.rate for peer, own in zip(theirs, ours, strict=True)]
    ratio = f"{statistics.median(ratios):.2f} ({'p50' if load.rate else 'rate'})"
    return [*medians(theirs), *medians(ours), ratio, f"{min(ratios):.2f} to {max(ratios):.2f}"]


class Comparison:
    def __init__(self, options: argparse.Namespace, build: pathlib.Path) -> None:
        self.options = options
        self.build = build
        self.failed = False
        self.measured = False

    def rows(self) -> Iterator[str]:
        # All drivers are built first, so that the user learns at once what is missing.
        absent: list[str] = []
        suites = [(loads, trireme, list(self.prepare(makers, absent))) for loads, trireme, makers in SUITES]
        for loads, trireme, peers in suites:
            for load in loads:
                if peers and load.kind in self.options.loads:
                    yield from self.compare(load, trireme(self.build), peers)
        yield from absent

    def prepare(self, makers: dict[str, Maker], absent: list[str]) -> Iterator[System]:
        """Yields the chosen peers that can run, and adds a row to `absent` for each that cannot."""
        for name, make in makers.items():
            try:
                if name in self.options.peers:
                    yield make(self.build)
            except Missing as error:
                print(f"{name} is missing: {error}", file=sys.stderr)
                absent.append(row(f"missing: {error}", name))
            except (Failure, OSError) as error:
                self.fail(name, error)
                absent.append(row("failed", name))

    def compare(self, load: Load, trireme: System, peers: list[System]) -> Iterator[str]:
        # Trireme runs next to each peer. The order alternates, so that a drift of the machine favours neither.
        runs: dict[System, list[Figures]] = {system: [] for system in [peers[0], trireme, *peers[1:]]}
        for number in range(self.options.rounds):
            for system in list(runs)[::-1 if number % 2 else 1]:
                label = f"{load.title}; round {number + 1}; {system.name}"
                try:
                    if trireme in runs and len(runs) > 1:
                        runs[system].append(self.measure(system, load, label))
                except (Failure, OSError) as error:
                    self.fail(label, error)
                    del runs[system]
        for peer in peers:
            failures = [f"{system.name} failed" for system in (peer, trireme) if system not in runs]
            yield row(load.title, f"{peer.name} {peer.version}", *(failures or compared(load, runs[peer], runs[trireme])))

    def measure(self, system: System, load: Load, label: str) -> Figures:
        # The disk is slow while the file system discards the files of the last run.
        os.sync()
        time.sleep(self.options.pause)
        with Trial(self.options.data, self.options.port, self.options.seconds, self.options.jvm_warmup) as trial:
            figures = system.measure(trial, load)
        self.measured = True
        rate, latencies = medians([figures])
        print(f"{label}: {rate} commands/s, {latencies} ms{figures.note and '; '}{figures.note}", file=sys.stderr)
        return figures

    def fail(self, label: str, error: Exception) -> None:
        self.failed = True
        print(f"{label} failed: {error}", file=sys.stderr)


def arguments() -> argparse.Namespace:
    known = {"peers": [name for _, _, peers in SUITES for name in peers], "loads": sorted({load.kind for loads, _, _ in SUITES for load in loads})}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    for option, names in known.items():
        parser.add_argument(
            f"--{option}", type=lambda text: text.lower().replace(",", " ").split(), default=names, help=f"some of {','.join(names)} (default: all)")
    parser.add_argument("--rounds", type=int, default=5, help="runs of each system under each load (default: %(default)s)")
    parser.add_argument("--seconds", type=float, default=5, help="measured time of a run (default: %(default)s)")
    parser.add_argument("--pause", type=float, default=2, help="seconds before each run (default: %(default)s)")
    parser.add_argument("--jvm-warmup", type=float, default=10, help="seconds of load before Aeron is measured (default: %(default)s)")
    parser.add_argument("--data", type=pathlib.Path, default="/var/tmp", help="a directory on the disk to measure (default: %(default)s)")
    parser.add_argument("--port", type=int, default=23000, help=f"the first of {PORTS} free ports on loopback (default: %(default)s)")
    parser.add_argument("--mtu", type=int, help="run all systems on a loopback of their own with this MTU, such as 1500; it needs no root")
    options = parser.parse_args()
    if options.mtu is not None and not 1280 <= options.mtu <= 65536:
        parser.error("--mtu must be 1280 to 65536")
    for option, names in known.items():
        if not set() < set(getattr(options, option)) <= set(names):
            parser.error(f"--{option} takes one or more of {','.join(names)}")
    for option, least, most in (("rounds", 1, 1000), ("seconds", 1, 3600), ("pause", 0, 3600), ("jvm-warmup", 1, 3600), ("port", 1024, 65536 - PORTS)):
        if not least <= getattr(options, option.replace("-", "_")) <= most:
            parser.error(f"--{option} must be {least} to {most}")
    options.data = options.data.resolve()
    if not options.data.is_dir() or output("stat", "-f", "-c", "%T", options.data).strip() in ("tmpfs", "ramfs"):
        parser.error(f"{options.data} is not a directory on a disk; name one with --data")
    return options


def enter_network(mtu: int) -> None:
    """Gives this process and its children a loopback with that MTU. Trireme then sends packets and receipts, as between hosts."""
    user, group = os.getuid(), os.getgid()
    if topology.LIBC.unshare(topology.CLONE_NEWNET | (CLONE_NEWUSER if user else 0)):
        raise Failure("--mtu needs a network namespace, and this user may not make one; run it as root, or allow user namespaces")
    if user:
        for name, text in (("setgroups", "deny"), ("uid_map", f"0 {user} 1"), ("gid_map", f"0 {group} 1")):
            pathlib.Path("/proc/self", name).write_text(text, encoding="ascii")
    output(program("ip", "apt-get install iproute2"), "link", "set", "lo", "mtu", str(mtu), "up")
    # What IP, UDP and Aeron's alignment leave of a packet.
    os.environ["AERON_OPTIONS"] = f"-Daeron.mtu.length={min(mtu - 28, 65504) // 32 * 32} {os.environ.get('AERON_OPTIONS', '')}"


def main() -> int:
    options = arguments()
    if options.mtu:
        enter_network(options.mtu)
    version = key_value.version_of(program(paired.TRIREME, "run make build, or name the binary in TRIREME"))
    check_ports(options.port)
    # etcd and etcdctl would take their settings from these, such as the addresses of a real cluster.
    for name in [name for name in os.environ if name.startswith(("ETCD_", "ETCDCTL_")) and name != "ETCD_UNSUPPORTED_ARCH"]:
        del os.environ[name]
    rows = [row(*COLUMNS), row(*["---"] * len(COLUMNS))]
    with tempfile.TemporaryDirectory(prefix="trireme-peers-") as build:
        comparison = Comparison(options, pathlib.Path(build))
        try:
            rows.extend(comparison.rows())
        finally:
            # An interrupted comparison still shows its finished rows.
            print(*rows, sep="\n")
    if not comparison.measured:
        raise Failure("nothing was measured")
    print(f"\nTrireme {version} on {len(os.sched_getaffinity(0))} cores; three members{f' at MTU {options.mtu}' if options.mtu else ''}; "
          f"medians of {options.rounds} interleaved runs. "
          f"A run takes {options.seconds:g} s with commands of 64 bytes; a ledger's run has a fixed size. A ratio above 1 favours Trireme.")
    return 1 if comparison.failed else 0


if __name__ == "__main__":
    for ending in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(ending, signal.default_int_handler)
    try:
        sys.exit(main())
    except (Missing, Failure) as problem:
        sys.exit(f"compare-peers: {problem}")
    except KeyboardInterrupt:
        sys.exit(130)
