"""Troubles that pass while a steady load goes on: the rows of conditions.py that measure time, and not a rate."""

import contextlib
import dataclasses
import socket
import threading
import time
from typing import Any

from switched import Cluster, Switch, address, set_command, wait_for
from topology import DelaySwitch

DISTANT = 2


class DistantSwitch(Switch):
    """Three hosts on delay-switch, whose paths have no limit of their rate."""

    def __init__(self, near_milliseconds: float, distant_milliseconds: float) -> None:
        super().__init__(0, 0)
        self._delays = DelaySwitch(self, 3, "0")
        for number in range(3):
            self._delays.plug(self.add_host(), number, address(number))
        self.route(near_milliseconds, distant_milliseconds)

    def route(self, near_milliseconds: float, distant_milliseconds: float, loss_percent: float = 0) -> None:
        """Sets the round trips between the near hosts and to the distant one, and the loss on the way to the distant one."""
        for source, target in ((source, target) for source in range(3) for target in range(3) if source != target):
            round_trip = distant_milliseconds if DISTANT in (source, target) else near_milliseconds
            self._delays.tell(f"path {source} {target} {loss_percent if target == DISTANT else 0} 0 0 {round_trip / 2}")


@dataclasses.dataclass
class Latencies:
    p99: float
    longest: float

    def __str__(self) -> str:
        return f"p99 {1e3 * self.p99:.1f} ms, longest {1e3 * self.longest:.0f} ms"


class SteadyWrites:
    """SETs at a fixed rate, whether or not the earlier ones are answered. A latency counts from when its SET was due."""

    def __init__(self, cluster: Cluster, host: int, rate: int, size: int) -> None:
        self.connection, self.rate, self.began = cluster.connect(host), rate, time.monotonic()
        self.seconds: list[float] = []
        self.errors = 0
        cluster.switch.callback(self.stop)
        threading.Thread(target=self.send, args=[set_command(b"key", size)], daemon=True).start()
        threading.Thread(target=self.receive, daemon=True).start()

    def send(self, command: bytes) -> None:
        sent = 0
        with contextlib.suppress(OSError):
            while True:
                due = int((time.monotonic() - self.began) * self.rate) + 1
                self.connection.sendall(command * (due - sent))
                sent = due
                time.sleep(max(0, self.began + sent / self.rate - time.monotonic()))

    def receive(self) -> None:
        with contextlib.suppress(OSError), self.connection.makefile("rb") as replies:
            for reply in replies:
                self.errors += reply != b"+OK\r\n"
                self.seconds.append(time.monotonic() - self.began - len(self.seconds) / self.rate)

    def stop(self) -> None:
        with contextlib.suppress(OSError):
            self.connection.shutdown(socket.SHUT_RDWR)

    def during(self, seconds: float) -> Latencies:
        first, last = len(self.seconds), int((time.monotonic() + seconds - self.began) * self.rate)
        wait_for("the replies", lambda: len(self.seconds) >= last, seconds + 60)
        found = sorted(self.seconds[first:last])
        return Latencies(found[len(found) * 99 // 100], found[-1])

    @property
    def failures(self) -> str:
        return f"; {self.errors} errors" if self.errors else ""


def near_and_distant(switch: Switch, settings: dict[str, Any]) -> Cluster:
    cluster = Cluster(switch, 3, sites=["near", "near", "distant"], sequencer="near", **settings)
    wait_for("a near sequencer", lambda: cluster.status(0)["sequencer"] in (0, 1))
    return cluster


def seconds_until_vote(cluster: Cluster, limit: float) -> float | None:
    """Until the distant member has executed what was decided 0.2 s before, and counts as voting."""
    start = time.monotonic()
    while time.monotonic() < start + limit:
        decided = cluster.status(0)["executedSlot"]
        time.sleep(0.2)
        if cluster.status(DISTANT).get("executedSlot", 0) >= decided and cluster.status(0)["members"][DISTANT]["isVoting"]:
            return time.monotonic() - start
    return None


def distant_outage(settings: dict[str, Any]) -> tuple[str, str]:
    condition = "a voter 160 ms away misses 10 s of 5,000 SETs a second"
    with DistantSwitch(0.1, 160) as switch:
        cluster = near_and_distant(switch, settings)
        writes = SteadyWrites(cluster, 0, 5000, 100)
        time.sleep(2)
        switch.route(0.1, 160, loss_percent=100)
        batches = cluster.status(0)["ownBatches"]
        time.sleep(10)
        switch.route(0.1, 160)
        batches = cluster.status(0)["ownBatches"] - batches
        if (seconds := seconds_until_vote(cluster, 30)) is None:
            return condition, "it is not back after 30 s"
        cluster.stop(1)
        pause = writes.during(3).longest
        return condition, f"{batches:,} batches; it votes after {seconds:.1f} s; a write takes {pause:.1f} s when a near voter then dies{writes.failures}"


def distant_loss(settings: dict[str, Any]) -> tuple[str, str]:
    with DistantSwitch(0.1, 70) as switch:
        writes = SteadyWrites(near_and_distant(switch, settings), 0, 1000, 100)
        time.sleep(2)
        usual = writes.during(6)
        switch.route(0.1, 70, loss_percent=0.1)
        return "0.1 % lost to a voter 70 ms away, 1,000 SETs a second", f"{writes.during(12)}; without loss {usual}{writes.failures}"


def bad_cable(settings: dict[str, Any]) -> tuple[str, str]:
    with Switch(3, 1000) as switch:
        writes = SteadyWrites(near_and_distant(switch, settings), 0, 500, 10_000)
        time.sleep(1)
        usual = writes.during(6)
        switch.drop(f'oifname "p{DISTANT}" ether type ip numgen random mod 100 < 20')
        return "one voter's cable loses 20 %, 40 Mbit/s of SETs", f"{writes.during(22)}; without loss {usual}{writes.failures}"


def longer_route(settings: dict[str, Any]) -> tuple[str, str]:
    with DistantSwitch(10, 10) as switch:
        writes = SteadyWrites(Cluster(switch, 3, **settings), 0, 500, 10_000)
        time.sleep(2)
        usual = writes.during(2)
        switch.route(50, 50)
        return "round trips rise from 10 to 50 ms, 40 Mbit/s of SETs", f"{writes.during(5)}; before {usual}{writes.failures}"


def small_log(settings: dict[str, Any]) -> tuple[str, str]:
    condition = "24 MB of state over 20 Mbit/s, while 500 SETs a second fill a log of 16 MiB"
    with Switch(3, 1000) as switch:
        small: dict[str, Any] = {"durability": "disk", "log": {"segmentMebibytes": 1, "segments": 16}}
        cluster = Cluster(switch, 3, **settings | small)
        cluster.stop(DISTANT)
        cluster.fill(0, 480)
        writes = SteadyWrites(cluster, 0, 500, 100)
        switch.shape(DISTANT, 20)
        cluster.start(DISTANT)
        if (seconds := seconds_until_vote(cluster, 60)) is None:
            return condition, "it is not back after 60 s"
        sent = cluster.total("snapshotBytesSent") / 1e6
        return condition, f"it votes after {seconds:.0f} s and {sent:.0f} MB; the longest write took {1e3 * max(writes.seconds):.0f} ms{writes.failures}"
