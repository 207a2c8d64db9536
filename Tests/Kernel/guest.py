"""The checks of Tests/Kernel/run. They run as root in the emulated machine, and start each replica as the user nobody."""

import json
import os
import pathlib
import random
import socket
import struct
import subprocess
import time
from collections.abc import Iterator

NOBODY = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", "/mnt/trireme"]
DATA = pathlib.Path("/tmp/data")
CUT = pathlib.Path("/tmp/cut")
CLUSTER = {"clusterID": "5f0d7c3e9a1b4d2f8c6e0a9b7d5f3e11", "log": {"segmentMebibytes": 1, "segments": 8}, "pollMicroseconds": 0}


def run(*lines: str) -> None:
    for line in lines:
        subprocess.run(line.split(), check=True)


def disk(serial: str) -> str:
    return next(f"/dev/{path.name}" for path in pathlib.Path("/sys/block").glob("nvme*") if (path / "device/serial").read_text().strip() == serial)


def mount(device: str, folder: pathlib.Path) -> None:
    folder.mkdir(exist_ok=True)
    run(f"mount {device} {folder}", f"chown 65534 {folder}")


def unmount(volume: str) -> None:
    # The kernel closes the files of a ring a moment after its process has ended.
    while subprocess.run(["umount", CUT], capture_output=True).returncode:
        time.sleep(0.1)
    run(f"dmsetup remove --retry {volume}")


def serve(file: pathlib.Path, member: int, folder: pathlib.Path, *options: str, prefix: str = "") -> subprocess.Popen[bytes]:
    with open(f"/tmp/{member}.log", "wb") as log:
        return subprocess.Popen([*prefix.split(), *NOBODY, "serve", "--config", file, "--replica", str(member), "--data", folder, *options],
                                stdout=log, stderr=log)


class Client:
    """Waits until its replica answers."""

    def __init__(self, address: str, process: subprocess.Popen[bytes]) -> None:
        end = time.monotonic() + 90
        while process.poll() is None and time.monotonic() < end:
            try:
                self.stream = socket.create_connection((address, 6379), timeout=60).makefile("rwb")
                if self.ask(b"SET", b"up", b"1") == b"+OK":
                    return
            except OSError:
                pass
            time.sleep(0.3)
        raise AssertionError(f"{address} does not answer: {[log.read_text()[-600:] for log in pathlib.Path('/tmp').glob('*.log')]}")

    def ask(self, *words: bytes) -> bytes:
        self.stream.write(b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words))
        self.stream.flush()
        line = self.stream.readline().strip()
        return self.stream.read(int(line[1:]) + 2)[:-2] if line.startswith(b"$") and line != b"$-1" else line


def value(number: int) -> bytes:
    return random.Random(number).randbytes([10, 5_000, 200_000][number % 3])


def benchmark() -> None:
    result = DATA / "result.json"
    subprocess.run([*NOBODY, *f"bench --seconds 2 --warmup 1 --log 64 --data {DATA} --json {result}".split()], check=True)
    assert '"agreement": true' in result.read_text()
    print("kernel: the benchmark's three replicas agree, on an NVMe disk")


def five_members_with_a_key() -> None:
    run("ip link add br0 type bridge mcast_snooping 0", "ip addr add 10.0.0.100/24 dev br0", "ip link set br0 up")
    subprocess.run([*NOBODY, "keygen", DATA / "key"], check=True)
    file = DATA / "five.json"
    file.write_text(json.dumps(CLUSTER | {"keyFile": "key", "access": "open", "members": [{"id": i, "address": f"10.0.0.{i + 1}", "respPort": 6379} for i in range(5)]}))
    processes = []
    for i in range(5):
        run(f"ip netns add n{i}", f"ip link add p{i} mtu 1450 type veth peer name eth0 mtu 1450 netns n{i}", f"ip link set p{i} master br0 up",
            f"ip -n n{i} addr add 10.0.0.{i + 1}/24 dev eth0", f"ip -n n{i} link set eth0 up")
        processes.append(serve(file, i, DATA / str(i), "--format", prefix=f"nsenter --net=/run/netns/n{i}"))
    clients = [Client(f"10.0.0.{i + 1}", process) for i, process in enumerate(processes)]
    for number in range(30):
        assert clients[number % 5].ask(b"SET", b"%d" % number, value(number)) == b"+OK"
        assert clients[(number + 1) % 5].ask(b"GET", b"%d" % number) == value(number)
    assert "net.core.rmem_max" in pathlib.Path("/tmp/0.log").read_text(), "nobody warns of the small socket buffer"
    for process in processes:
        process.kill()
        process.wait()
    print("kernel: five members with a key serve at MTU 1,450, with the default socket buffer")


def journal() -> Iterator[tuple[int, bytes] | int]:
    """What dm-log-writes has recorded, in the order in which it became durable: a place with its bytes, or a mark."""
    discard, mark = 4, 8
    with open(disk("journal"), "rb") as log:
        _, _, count, sector_bytes = struct.unpack("<QQQI", log.read(28))
        log.seek(sector_bytes)
        for _ in range(count):
            head = log.read(sector_bytes)
            sector, sectors, flags, length = struct.unpack_from("<QQQQ", head)
            if flags & mark and (name := head[32:32 + length].rstrip(b"\0")).isdigit():
                yield int(name)
            elif sectors and not flags & discard:
                yield sector * sector_bytes, log.read(sectors * sector_bytes)


def power_cuts() -> None:
    """Each cut keeps only what the disk had made durable by then. Every write that was acknowledged before it has to be there."""
    sectors, writes = 96 * 2048, 150
    subprocess.run(["dmsetup", "create", "logged", "--table", f"0 {sectors} log-writes {disk('cut')} {disk('journal')}"], check=True)
    run("mkfs.ext4 -q -E nodiscard /dev/mapper/logged")
    mount("/dev/mapper/logged", CUT)
    file = DATA / "one.json"
    file.write_text(json.dumps(CLUSTER | {"allowSingleCopy": True, "members": [{"id": 0, "address": "127.0.0.1", "respPort": 6379}]}))
    process = serve(file, 0, CUT / "0", "--format")
    client = Client("127.0.0.1", process)
    # The values pass through the log more than once, so some cuts meet a snapshot.
    for number in range(writes):
        assert client.ask(b"SET", b"%d" % number, value(number)) == b"+OK"
        run(f"dmsetup message logged 0 mark {number}")
    process.terminate()
    process.wait()
    unmount("logged")

    entries = list(journal())
    first = entries.index(0)
    cuts = set(random.Random(1).sample(range(first, entries.index(writes - 1)), 8))
    acknowledged = 0
    with open(disk("replayed"), "r+b", buffering=0) as replayed:
        for place, entry in enumerate(entries):
            if isinstance(entry, int):
                acknowledged = entry + 1
            else:
                os.pwrite(replayed.fileno(), entry[1], entry[0])
            if place not in cuts:
                continue
            os.fsync(replayed.fileno())
            subprocess.run(["dmsetup", "create", "after", "--table", f"0 {sectors} snapshot {disk('replayed')} {disk('changes')} N 8"], check=True)
            mount("/dev/mapper/after", CUT)
            process = serve(file, 0, CUT / "0")
            client = Client("127.0.0.1", process)
            lost = [number for number in range(acknowledged) if client.ask(b"GET", b"%d" % number) != value(number)]
            assert not lost, f"a power cut after {acknowledged} acknowledged writes has lost {lost}"
            process.terminate()
            process.wait()
            unmount("after")
    print(f"kernel: {len(cuts)} power cuts lose no acknowledged write")


def multicast_router() -> None:
    """A host's own kernel may be built without multicast routing, and Debian's has it."""
    subprocess.run(["unshare", "--mount", "--net", "python3", "-B", "-u", "/mnt/addresses.py", DATA, "router"], env=os.environ | {"TRIREME": "/mnt/trireme"}, check=True)
    print("kernel: multicast of both families crosses a router")


os.chdir("/tmp")
assert pathlib.Path("/proc/sys/net/core/rmem_max").read_text() == "212992\n"
run("ip link set lo up", f"mkfs.ext4 -q {disk('data')}")
mount(disk("data"), DATA)
for check in [multicast_router] if os.environ.get("checks") == "router" else [benchmark, five_members_with_a_key, power_cuts]:
    check()
print(f"kernel: all checks have passed on Linux {os.uname().release}")
