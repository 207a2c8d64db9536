"""Clients that ask for much memory or many descriptors.  greedy.py replies|resp|listener PORT PID [COUNT [CLUSTER]]"""

import os
import pathlib
import re
import resource
import socket
import struct
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "Benchmarks/network"))
from resp import Connection  # noqa: E402

ADDRESS, PID = ("127.0.0.1", int(sys.argv[2])), int(sys.argv[3])
SIZE = 4 << 20


def peak_mebibytes() -> int:
    return int(re.findall(r"VmHWM:\s*(\d+)", pathlib.Path(f"/proc/{PID}/status").read_text())[0]) >> 10


def replies() -> None:
    client, other, before = Connection(ADDRESS, 60), Connection(ADDRESS, 60), peak_mebibytes()
    client.pipeline([["GET", "absent"]] * 5000)
    # After a write the reads go through the log, where no reply can wait.
    for first in b"SETRANGE big %d x\r\n" % (SIZE - 1), b"STRLEN big\r\n":
        client.socket.sendall(first + b"GET big\r\n" * 200)
        assert client.read() == SIZE
        for _ in range(200):
            assert len(client.read()) == SIZE
            other.ask("INCR", "n")
    assert peak_mebibytes() - before < 400, f"one pipeline took {peak_mebibytes() - before} MiB"
    idle = [socket.create_connection(ADDRESS) for _ in range(200)]
    for connection in idle:
        connection.sendall(b"MGET big big big\r\nQUIT\r\n")
    for _ in range(2000):
        other.ask("INCR", "n")
    assert peak_mebibytes() - before < 1200, f"200 clients that read nothing took {peak_mebibytes() - before} MiB"
    for connection in idle:
        connection.close()
    assert len(other.ask("GETDEL", "big")) == SIZE


def is_served(connection: socket.socket) -> bool:
    try:
        if sys.argv[1] == "resp":
            connection.sendall(b"GET absent\r\n")
            return connection.recv(5) == b"$-1\r\n"
        connection.sendall(b"TRIREME\x07" + struct.pack("<5I2Q", 28, 9, 0, 0, 1000, *divmod(int(sys.argv[5], 16), 1 << 64)))
        with connection.makefile("rb") as reader:
            return reader.read(16)[12:] == struct.pack("<I", 16)
    except ConnectionError:
        return False


def crowd(least: int) -> None:
    """Connects until a client is refused. The replica must then have descriptors left, and take clients again once some leave."""
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    served = []
    while is_served(connection := socket.create_connection(ADDRESS, 60)):
        served.append(connection)
        assert len(served) <= 10_000, "the limit on connections does not hold"
    assert len(served) >= least, f"only {len(served)} clients were served"
    free = resource.prlimit(PID, resource.RLIMIT_NOFILE)[0] - len(os.listdir(f"/proc/{PID}/fd"))
    assert free >= 16, f"the clients have left the replica {free} descriptors"
    for connection in served:
        # Without TIME_WAIT, so that other tests find ports.
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        connection.close()
    assert any(is_served(socket.create_connection(ADDRESS, 60)) for _ in range(500)), "no client is served any more"


if sys.argv[1] == "replies":
    replies()
else:
    crowd(int(sys.argv[4]))
