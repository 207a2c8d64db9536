#!/usr/bin/env python3
"""Examples/Sites in three network namespaces: the sites are cut apart, write, come together again, and have equal views."""

import pathlib
import signal
import subprocess
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "Benchmarks/network"))
import namespaces

SITES = range(3)


class Sites:
    def __init__(self, folder):
        self.network = namespaces.Network(folder)

    def start(self, site, *options):
        folder = self.network.folder
        with open(folder / f"host-{site}.log", "ab") as log:
            self.network.hosts[site] = subprocess.Popen(
                ["ip", "netns", "exec", self.network.namespaces[site], namespaces.TRIREME.with_name("site"), "serve", "--config", folder / "cluster.json",
                 "--replica", str(site), "--data", folder / str(site), "--log-format", "json", *options],
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True)

    def ask(self, site, line):
        process = self.network.hosts[site]
        process.stdin.write(line + "\n")
        process.stdin.flush()
        return process.stdout.readline().strip()

    def expect(self, site, line, wanted, seconds=0):
        end = time.monotonic() + seconds
        while (found := self.ask(site, line)) != wanted:
            if time.monotonic() >= end:
                raise AssertionError(f"site {site} answers {line!r} with {found!r}, and not with {wanted!r}")
            time.sleep(0.1)

    def write(self, site, *lines):
        for line in lines:
            self.expect(site, line, "ok")

    def cut(self, loss):
        for source in SITES:
            for target in set(SITES) - {source}:
                self.network.set_path(source, target, loss, 2)
        time.sleep(0.5)


def run(sites):
    sites.network.build(3, "2")
    sites.network.write_file({
        "allowSingleCopy": True,
        "members": [{"id": site, "address": namespaces.address(site), "clientPort": 7400} for site in SITES],
        "shards": [{"id": site, "members": [site], "ranges": ranges} for site, ranges in enumerate([[0, 99], [100, 199], [200, 16383]])]})
    for site in SITES:
        sites.start(site, "--format")
    for site in SITES:
        sites.expect(site, "view", "0 []", 60)
    sites.write(0, "count 1", "add kept", "add gone")

    sites.cut(100)
    answer = sites.ask(1, "view")
    assert answer.startswith("error: ") and "shard 0" in answer, f"without a replica of the other shards, a view is {answer!r}"
    sites.cut(0)

    for site in SITES:
        for other in set(SITES) - {site}:
            sites.expect(site, f"invite {namespaces.address(other)}", "ok", 30)
            sites.expect(other, f"join {site}", "ok")
    for site in SITES:
        sites.expect(site, "view", '1 ["gone", "kept"]', 30)

    sites.cut(100)
    # A replica that hears no quorum for 3 s refuses commands and linearizable reads. Views go on.
    time.sleep(4)
    sites.write(0, "count 10", "add kept", "add a")
    sites.write(1, "count 100", "remove kept", "remove gone", "add b")
    sites.write(2, "count -4", "add c", "remove c", "add d")
    for site, view in enumerate(['11 ["a", "gone", "kept"]', '101 ["b"]', '-3 ["d", "gone", "kept"]']):
        sites.expect(site, "view", view)

    sites.network.kill(2)
    sites.start(2)
    sites.expect(2, "count 1000", "ok", 30)
    sites.cut(0)
    # The removal of "kept" has not seen its second addition.
    for site in SITES:
        sites.expect(site, "view", '1107 ["a", "b", "d", "kept"]', 30)
    print("sites: three sites that wrote while they were cut apart have equal views")


def main():
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    sites = Sites(pathlib.Path(sys.argv[1]))
    try:
        run(sites)
    except BaseException:
        sites.network.show_logs()
        raise
    finally:
        sites.network.remove()


main()
