#!/usr/bin/env python3
"""Examples/Consortium on four hosts, at an MTU of 1,500, with distance and loss: load, lost disks, slow links, a one-way link, a frozen leader."""

import json
import pathlib
import secrets
import shutil
import signal
import subprocess
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / "Benchmarks/network"), str(ROOT / "Examples/Consortium")]
import demo
import namespaces

HOSTS = range(4)
ACCOUNTS = 300_000


def start(network, host, *options):
    folder = network.folder
    member = demo.Member(["ip", "netns", "exec", network.namespaces[host], ROOT / ".build/release/consortium", folder / f"{host}.json",
                          str(host), folder / str(host), *options], folder / f"host-{host}.log")
    network.hosts[host] = member.process
    return member


def fill(members, what):
    began = time.monotonic()
    for member in members:
        member.tell(f"fill {ACCOUNTS}")
    answers = [member.read() for member in members]
    assert answers == ["done"] * len(members), answers
    print(f"{what}: {len(members) * ACCOUNTS / (time.monotonic() - began):,.0f} commands/s; {members[0].ask('status').split(' | ')[0]}")
    return len(members)


def lose_disk(network, host):
    network.kill(host)
    shutil.rmtree(network.folder / str(host))
    return start(network, host, "--join")


def shape(network, change):
    for namespace in network.namespaces:
        subprocess.run(["tc", "-n", namespace, "qdisc", *change.split()], check=True)


def check(network):
    network.build(4, "2")
    folder = network.folder
    keys = [subprocess.check_output([namespaces.TRIREME, "keygen", "--member", folder / f"{host}.key"], text=True).strip() for host in HOSTS]
    settings = {"clusterID": secrets.token_hex(16), "log": {"segmentMebibytes": 16}, "refuseAfterMilliseconds": 60_000,
                "members": [{"id": host, "address": namespaces.address(host), "publicKey": keys[host]} for host in HOSTS]}
    for host in HOSTS:
        (folder / f"{host}.json").write_text(json.dumps(settings | {"keyFile": f"{host}.key"}))
    members = [start(network, host, "--format") for host in HOSTS]
    rounds = fill(members, "without loss")

    # The backup forces a snapshot. At 10 Mbit/s, a donor needs many timeouts to answer one request for its pieces.
    assert members[0].ask(f"backup {folder}/backup").startswith("slot")
    shape(network, "add dev eth0 root tbf rate 10mbit burst 70k limit 100k")
    members[2] = lose_disk(network, 2)
    demo.wait_for("member 2 votes again, over slow links", lambda: members[2].ask("status").startswith("member 2 is ready"))
    shape(network, "del dev eth0 root")

    for source in HOSTS:
        for target in HOSTS:
            network.set_path(source, target, 1, 2)
    rounds += fill(members, "with 1 % of packets lost")

    members[3] = lose_disk(network, 3)
    rounds += fill(members[:3], "while member 3 recovers")
    demo.wait_for("member 3 votes again", lambda: members[3].ask("status").startswith("member 3 is ready"))

    leader = int(members[1].ask("status").split("leader ")[1].split(",")[0])
    others = [members[host] for host in HOSTS if host != leader]
    members[leader].process.send_signal(signal.SIGSTOP)
    rounds += fill(others, "with the leader frozen")
    members[leader].process.send_signal(signal.SIGCONT)
    network.set_path((leader + 1) % 4, (leader + 2) % 4, 100, 2)
    rounds += fill(others, "with it thawed, and a link that fails one way")

    balances = {member.ask(f"balance {account}") for member in members for account in (0, ACCOUNTS - 1)}
    assert balances == {str(rounds)}, (balances, rounds)
    assert not any("lied" in (status := member.ask("status")) or "invalid" in status for member in members)


def main():
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    network = namespaces.Network(pathlib.Path(sys.argv[1]))
    try:
        check(network)
    except BaseException:
        network.show_logs()
        raise
    finally:
        network.remove()


if __name__ == "__main__":
    main()
