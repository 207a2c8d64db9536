"""Each case reaches a message, follows its advice to the letter, and checks what data is left. advice.sh runs it in a network namespace."""

import contextlib
import functools
import json
import os
import pathlib
import re
import secrets
import shutil
import signal
import subprocess
import sys
import time
from typing import Any, Callable, Iterator

import resp

TRIREME = sys.argv[1]
FIRST_PORT = 6400
# The number of voters, and the settings. The digits in a name are Q1, Q2 and QF.
CLUSTERS: dict[str, tuple[int, dict[str, Any]]] = {
    "one": (1, {"allowSingleCopy": True}),
    "two": (2, {"allowSingleCopy": True}),
    "two-222": (2, {"quorums": [2, 2, 2]}),
    "three": (3, {}),
    "three-133": (3, {"quorums": [1, 3, 3]}),
    "three-313": (3, {"quorums": [3, 1, 3], "allowSingleCopy": True}),
    "four-323": (4, {"quorums": [3, 2, 3]}),
    "four-234": (4, {"quorums": [2, 3, 4]}),
    "memory": (3, {"durability": "memory"}),
    "memory-222": (2, {"durability": "memory", "quorums": [2, 2, 2]}),
}
JOIN = "empty the directory and start this member with --join"
RESCUE = "save the data of a member that has lost nothing"
STALE_BACKUP = "stop the clients, run trireme backup --allow-stale at a member that has lost nothing"


def eventually(what: str, test: Callable[[], object], seconds: float = 30) -> None:
    end = time.monotonic() + seconds
    while not test():
        assert time.monotonic() < end, f"not within {seconds} s: {what}"
        time.sleep(0.1)


class Cluster:
    """Members on loopback, and the writes that they have acknowledged."""

    def __init__(self, folder: pathlib.Path, size: int, settings: dict[str, Any]) -> None:
        self.folder = folder
        self.members = range(size)
        self.processes: dict[int, subprocess.Popen[bytes]] = {}
        self.written: dict[str, bytes] = {}
        self.settings = settings
        self.configure(
            clusterID=secrets.token_hex(16), interface="lo", log={"segmentMebibytes": 1, "segments": 8},
            members=[{"id": member, "address": "127.0.0.1", "respPort": FIRST_PORT + member} for member in self.members])

    def configure(self, **settings: Any) -> None:
        self.settings = self.settings | settings
        (self.folder / "cluster.json").write_text(json.dumps(self.settings))

    def directory(self, member: int) -> pathlib.Path:
        return self.folder / str(member)

    def run(self, words: str, succeeds: bool | None = True) -> str:
        done = subprocess.run([TRIREME, *words.split()], cwd=self.folder, capture_output=True, text=True, timeout=60)
        assert succeeds in (None, done.returncode == 0), f"trireme {words} ends with code {done.returncode}: {done.stdout}{done.stderr}"
        return done.stdout + done.stderr

    def start(self, *members: int, flag: str = "") -> None:
        for member in members:
            assert member not in self.processes
            with open(self.folder / f"{member}.log", "wb") as log:
                self.processes[member] = subprocess.Popen(
                    [TRIREME, *f"serve --config cluster.json --replica {member} --data {member} --placement laptop {flag}".split()],
                    cwd=self.folder, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def stop(self, *members: int) -> None:
        for member in members:
            self.processes[member].terminate()
        for member in members:
            self.processes[member].wait(30)
            del self.processes[member]

    def empty(self, *members: int) -> None:
        for member in members:
            for entry in self.directory(member).iterdir():
                if entry.is_dir():
                    shutil.rmtree(entry)
                else:
                    entry.unlink()

    def log(self, member: int) -> str:
        return (self.folder / f"{member}.log").read_text()

    def says(self, member: int, text: str) -> None:
        eventually(f"member {member} says {text!r}", lambda: text in self.log(member))

    def ends(self, member: int, *texts: str, seconds: float = 30) -> None:
        eventually(f"member {member} ends", lambda: self.processes[member].poll() is not None, seconds)
        assert self.processes.pop(member).returncode > 0, f"member {member} ends without an error code"
        for text in texts:
            assert text in self.log(member), f"member {member} ends without {text!r}"

    def refuses(self, member: int, *texts: str) -> None:
        self.start(member)
        self.ends(member, *texts)

    def counter(self, member: int, name: str) -> Any:
        with contextlib.suppress(ValueError):
            return json.loads(self.run(f"status {member} --json", None)).get(name)

    def ask(self, member: int, *command: resp.Word) -> Any:
        """Returns the reply, the code of a refusal, or "SILENT"."""
        try:
            with contextlib.closing(resp.Connection(("127.0.0.1", FIRST_PORT + member), 5)) as connection:
                return connection.ask(*command)
        except resp.Refusal as refusal:
            return refusal.code
        except OSError:
            return "SILENT"

    def answers(self, member: int, reply: str = "OK") -> None:
        eventually(f"member {member} answers {reply}", lambda: self.ask(member, "SET", "probe", 1) == reply)

    def write(self, member: int, count: int = 10, size: int = 100) -> None:
        for _ in range(count):
            key, value = secrets.token_hex(8), secrets.token_bytes(size)
            eventually(f"member {member} takes a write", lambda: self.ask(member, "SET", key, value) == "OK")
            self.written[key] = value

    def check(self) -> None:
        """Every member votes, takes writes, and has every acknowledged write."""
        for member in self.members:
            self.write(member, 1)
            eventually(f"member {member} votes", lambda: self.counter(member, "isForgetful") == 0)
            eventually(f"member {member} reads", lambda: isinstance(self.ask(member, "DBSIZE"), int))
            found = self.ask(member, "MGET", *self.written)
            assert isinstance(found, list), f"member {member} answers a read with {found}"
            assert found == list(self.written.values()), f"member {member} has other data: {found.count(None)} of {len(found)} writes are missing"

    def prepare_restore(self) -> None:
        """Discards the cluster, and takes the clusterID that trireme restore names for the file `backup`."""
        self.stop(*self.processes)
        self.empty(*self.members)
        refusal = self.run("restore backup --config cluster.json --replica 0 --data 0", False)
        if 'set it to "disk"' in refusal:
            self.configure(durability="disk")
            return self.prepare_restore()
        self.configure(clusterID=re.findall("[0-9a-f]{32}", refusal)[-1])

    def restore(self, *members: int) -> None:
        for member in members:
            self.run(f"restore backup --config cluster.json --replica {member} --data {member}")

    def restore_as_new(self) -> None:
        self.prepare_restore()
        self.restore(*self.members)
        self.start(*self.members)


# Steps that several cases share.

def join(cluster: Cluster, *members: int) -> None:
    cluster.empty(*members)
    cluster.start(*members, flag="--join")


def rescue(cluster: Cluster, survivor: int) -> None:
    if json.loads((cluster.folder / "cluster.json").read_text()).get("durability") == "memory":
        cluster.run(f"backup backup --allow-stale --data {survivor}")
    else:
        cluster.stop(survivor)
        cluster.run(f"recover backup --from {survivor} --config cluster.json --accept-loss")
    cluster.restore_as_new()


def leave_lost_quorum(cluster: Cluster, survivor: int) -> None:
    cluster.says(survivor, "so many members have lost")
    cluster.says(survivor, RESCUE)
    cluster.answers(survivor, "DAMAGED")
    rescue(cluster, survivor)


def flip_bit(cluster: Cluster, member: int, value: bytes) -> None:
    segment = cluster.directory(member) / "log/00000000.segment"
    content = bytearray(segment.read_bytes())
    content[content.index(value)] ^= 1
    segment.write_bytes(content)


@contextlib.contextmanager
def slow_network() -> Iterator[None]:
    subprocess.run("tc qdisc add dev lo root tbf rate 3mbit burst 70k latency 200ms".split(), check=True)
    try:
        yield
    finally:
        subprocess.run("tc qdisc del dev lo root".split(), check=True)


def use_member_file(cluster: Cluster, source: int) -> None:
    cluster.settings = json.JSONDecoder().raw_decode(cluster.run(f"member file --data {source}"))[0]
    cluster.configure(members=[member | {"respPort": FIRST_PORT + member["id"]} for member in cluster.settings["members"]])


def add_member(cluster: Cluster) -> None:
    cluster.run("member add --address 127.0.0.1 --role voter --data 0")
    cluster.members = range(len(cluster.members) + 1)


def change_members(cluster: Cluster, words: str, quorums: str) -> None:
    """Asks member 0. Names the next quorums only if a refusal asks for them."""
    command = f"member {words} --force --data 0"
    if "name them with --quorums" in cluster.run(f"{command} --dry-run", None):
        command += f" --quorums {quorums}"
    eventually(f"{command} is possible", lambda: "nothing was changed" not in cluster.run(f"{command} --dry-run", None))
    cluster.run(command)


def remove_and_add(cluster: Cluster, role: str) -> None:
    """The last member leaves, misses some writes, and returns in this role."""
    last = cluster.members[-1]
    change_members(cluster, f"remove {last}", "1,3,3" if last == 3 else "1,1,1")
    cluster.ends(last, "run trireme member add, and start it with --join and an empty directory")
    cluster.write(0)
    reply = cluster.run(f"member add --address 127.0.0.1 --role {role} --data 0", None)
    if "add the member as a learner" in reply:
        cluster.run("member add --address 127.0.0.1 --role learner --data 0")
    use_member_file(cluster, 0)
    join(cluster, last)
    if "not majorities" in reply:
        change_members(cluster, f"role {last} {role}", "2,3,4")
    eventually(f"member {last} is promoted", lambda: "learner" not in cluster.run("member list --data 0"))


def crc32c(content: bytes) -> int:
    crc = 0xFFFFFFFF
    for byte in content:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
    return crc ^ 0xFFFFFFFF


# The cases. Each begins with a running cluster, and Cluster.check follows it.

def lost_disk(cluster: Cluster) -> None:
    lost = cluster.counter(0, "sequencer")
    cluster.stop(lost)
    cluster.empty(lost)
    cluster.refuses(lost, "not formatted", JOIN)
    join(cluster, lost)


def slow_replacement(cluster: Cluster) -> None:
    cluster.write(0, 400, 4000)
    cluster.stop(1)
    cluster.answers(0, "TRYAGAIN")
    replies = []

    def is_back() -> bool:
        replies.extend([cluster.ask(1, "SET", "probe", 1), cluster.ask(0, "SET", "probe", 1)])
        assert "DAMAGED" not in replies, "a client gets DAMAGED, though nothing is lost"
        return bool(replies[-1] == "OK")

    with slow_network():
        join(cluster, 1)
        eventually("the readmission", is_back, 120)
    assert "TRYAGAIN" in replies, f"no TRYAGAIN among {replies}"
    assert "so many members have lost" not in cluster.log(0) + cluster.log(1), "a log reports a loss"


def never_readmitted(count: int, message: str, cluster: Cluster) -> None:
    """The others may still take writes, but they cannot readmit the members that lost their disks."""
    cluster.stop(*range(count))
    join(cluster, *range(count))
    cluster.says(0, message)
    advice = STALE_BACKUP if count == 1 else RESCUE
    assert re.search(f"{message}.*{advice}", cluster.log(0)), f"{message!r} comes without {advice!r}"
    time.sleep(3)
    assert cluster.counter(0, "isForgetful") == 1, "the member was readmitted"
    if advice == RESCUE:
        return rescue(cluster, count)
    cluster.run(f"backup backup --allow-stale --data {count}")
    cluster.restore_as_new()


def lost_quorum(cluster: Cluster) -> None:
    """A member that is still catching up logs the advice too. That must not lead to a backup of its partial state."""
    cluster.write(0, 400, 4000)
    cluster.check()
    cluster.stop(0, 1)
    with slow_network():
        join(cluster, 0, 1)
        cluster.says(0, "so many members have lost")
        eventually("member 0 begins to catch up", lambda: cluster.counter(0, "executedSlot"))
        assert re.search(f"so many members.*{RESCUE}", cluster.log(0)), "the advice does not exclude the member that logs it"
    rescue(cluster, 2)


def killed_and_lost(cluster: Cluster) -> None:
    """The survivor has voted for the last acknowledged writes, and has not stored their decision."""
    cluster.write(0, 200)
    for member in cluster.members:
        cluster.processes[member].kill()
    cluster.stop(*cluster.members)
    cluster.empty(0, 1)
    cluster.start(*cluster.members, flag="--format")
    cluster.says(0, "too few members with data answer")
    cluster.says(0, RESCUE)
    rescue(cluster, 2)


def emptied(count: int, cluster: Cluster) -> None:
    cluster.empty(*range(count))
    for member in range(count):
        cluster.ends(member, "was deleted or moved while this replica ran", seconds=6)
    # A replica may have written this file again before it ended.
    for name in ("access.new", "store"):
        (cluster.directory(0) / name).touch()
    for member in range(count):
        cluster.refuses(member, JOIN)
    join(cluster, *range(count))
    if count > 1:
        leave_lost_quorum(cluster, count)


def moved(count: int, cluster: Cluster) -> None:
    for member in range(count):
        cluster.directory(member).rename(cluster.folder / f"moved-{member}")
    for member in range(count):
        cluster.ends(member, "If the file was moved, move it back", seconds=6)
        assert not cluster.directory(member).exists(), "the directory was made again, so mv would move the old one into it"
        (cluster.folder / f"moved-{member}").rename(cluster.directory(member))
    cluster.start(*range(count))


def segment_deleted(count: int, cluster: Cluster) -> None:
    for member in range(count):
        (cluster.directory(member) / "log/00000000.segment").unlink()
    for member in range(count):
        cluster.ends(member, "00000000.segment was deleted", "start the replica again", seconds=6)
    for member in range(count):
        cluster.start(member)
        cluster.says(member, "00000000.segment is missing")
    if count > 1:
        leave_lost_quorum(cluster, count)


def lost_log(cluster: Cluster) -> None:
    cluster.stop(0)
    shutil.rmtree(cluster.directory(0) / "log")
    command = "mkdir -p 0/log && touch 0/log/00000000.segment"
    cluster.refuses(0, command)
    subprocess.run(command, shell=True, cwd=cluster.folder, check=True)
    cluster.start(0)


def only_log(cluster: Cluster) -> None:
    """What the snapshot holds is kept, and later writes are lost."""
    cluster.run("backup backup --data 0")
    cluster.answers(0)
    lost_log(cluster)
    cluster.says(0, "'trireme serve --skip-lost' goes on")
    cluster.stop(0)
    cluster.start(0, flag="--skip-lost")
    cluster.check()
    assert cluster.ask(0, "GET", "probe") is None, "a write of the lost log is there"


def only_member(cluster: Cluster) -> None:
    cluster.run("backup backup --data 0")
    cluster.stop(0)
    (cluster.directory(0) / "superblock").unlink()
    cluster.refuses(0, "If no other member has the data, restore a backup instead")
    cluster.restore_as_new()


def outgrown(cluster: Cluster) -> None:
    founding = cluster.settings
    cluster.stop(0)
    shutil.copytree(cluster.directory(0), cluster.folder / "copy")
    cluster.start(0)
    cluster.check()
    add_member(cluster)
    use_member_file(cluster, 0)
    cluster.start(1, flag="--join")
    eventually("member 1 is promoted", lambda: "learner" not in cluster.run("member list --data 0"))
    cluster.check()
    cluster.stop(0)
    cluster.empty(0)
    (cluster.folder / "copy").rename(cluster.directory(0))
    cluster.settings = founding
    cluster.configure()
    cluster.refuses(0, "move it aside, and start with --join")
    use_member_file(cluster, 1)
    join(cluster, 0)


def other_founders(cluster: Cluster) -> None:
    add_member(cluster)
    cluster.configure(members=[*cluster.settings["members"], {"id": 3, "address": "127.0.0.1", "respPort": FIRST_PORT + 3}])
    cluster.start(3, flag="--join")
    cluster.ends(3, "the cluster was founded with 3 members", "empty its directory")
    use_member_file(cluster, 0)
    join(cluster, 3)


def superblock(cluster: Cluster) -> None:
    path = cluster.directory(0) / "superblock"
    cluster.stop(0)
    path.rename(cluster.folder / "superblock")
    cluster.refuses(0, "move it back", JOIN)
    (cluster.folder / "superblock").rename(path)
    cluster.start(0)
    cluster.check()
    cluster.stop(0)
    for byte, text in (b"\0", "superblock"), (b"x", "0 of 4 copies readable"):
        path.write_bytes(byte * path.stat().st_size)
        cluster.refuses(0, text, JOIN)
    join(cluster, 0)


def old_copy(cluster: Cluster) -> None:
    cluster.stop(0)
    shutil.copytree(cluster.directory(0), cluster.folder / "copy")
    for _ in range(2):
        cluster.start(0)
        cluster.check()
        cluster.stop(0)
    cluster.empty(0)
    (cluster.folder / "copy").rename(cluster.directory(0))
    cluster.refuses(0, "data directory is an old copy")
    cluster.start(0)


def other_cluster(cluster: Cluster) -> None:
    right = cluster.settings["clusterID"]
    cluster.stop(0)
    cluster.empty(0)
    cluster.configure(clusterID=secrets.token_hex(16))
    cluster.start(0, flag="--format")
    cluster.says(1, "replica 0 runs with another clusterID")
    cluster.says(0, "replica 1 runs with another clusterID")
    cluster.stop(0)
    cluster.configure(clusterID=right)
    cluster.empty(0)
    cluster.refuses(0, JOIN)
    join(cluster, 0)


def join_unheard(cluster: Cluster) -> None:
    cluster.stop(*cluster.members)
    join(cluster, 0)
    cluster.says(0, "Start the other members")
    cluster.start(*cluster.members[1:])


def skip_lost(cluster: Cluster) -> None:
    cluster.stop(0)
    key = list(cluster.written)[5]
    flip_bit(cluster, 0, cluster.written.pop(key))
    cluster.start(0)
    cluster.says(0, "'trireme serve --skip-lost' goes on without what is lost")
    cluster.answers(0, "DAMAGED")
    cluster.stop(0)
    cluster.start(0, flag="--skip-lost")
    cluster.says(0, "it is passed over")
    cluster.check()
    assert cluster.ask(0, "GET", key) is None, "the damaged write was executed"


def damaged_batch(cluster: Cluster) -> None:
    """Only the last member has an intact copy, and it is down."""
    cluster.stop(*cluster.members)
    *damaged, intact = cluster.members
    for member in damaged:
        flip_bit(cluster, member, list(cluster.written.values())[5])
    cluster.start(*damaged)
    cluster.says(0, "Start every member that is down")
    cluster.start(intact)


def two_restarted(cluster: Cluster) -> None:
    cluster.stop(0, 1)
    cluster.start(0, 1)
    cluster.says(2, "only a replica that has not restarted has the state")
    leave_lost_quorum(cluster, 2)


def all_restarted(cluster: Cluster) -> None:
    cluster.stop(*cluster.members)
    cluster.start(*cluster.members)
    cluster.says(0, "stop them all, empty their directories, and start the founders with --format")
    cluster.stop(*cluster.members)
    cluster.empty(*cluster.members)
    cluster.start(*cluster.members, flag="--format")
    eventually("the new cluster is empty", lambda: cluster.ask(0, "DBSIZE") == 0)
    cluster.written.clear()


def not_restored(cluster: Cluster) -> None:
    cluster.run("backup backup --data 0")
    cluster.prepare_restore()
    cluster.restore(*cluster.members)
    cluster.start(*cluster.members)
    cluster.check()
    cluster.stop(0)
    cluster.empty(0)
    cluster.refuses(0, "has served already, start this member with --join")
    join(cluster, 0)


def half_restored(cluster: Cluster) -> None:
    """A clusterID of an earlier release lets the other members start empty."""
    cluster.run("backup backup --data 0")
    cluster.prepare_restore()
    cluster.configure(clusterID=secrets.token_hex(8) + "00000000" + cluster.settings["clusterID"][24:])
    cluster.restore(0)
    cluster.start(*cluster.members, flag="--format")
    cluster.says(0, "members 1, 2 cannot found the cluster with this replica")
    cluster.stop(1, 2)
    cluster.empty(1, 2)
    cluster.restore(1, 2)
    cluster.start(1, 2)


def recover(cluster: Cluster) -> None:
    cluster.stop(*cluster.members)
    last = cluster.members[-1]
    cluster.run(f"recover backup --from {last} --config cluster.json --accept-loss")
    cluster.restore_as_new()


def other_role(cluster: Cluster) -> None:
    for role in "witness", "voter":
        refusal = cluster.run(f"member role {cluster.members[-1]} {role} --data 0", False)
        assert "remove it, and add it in the new role with an empty directory" in refusal, refusal
        remove_and_add(cluster, role)


def log_moved(cluster: Cluster) -> None:
    """To the loop device that advice.sh has made, and back."""
    device = os.environ.get("ADVICE_LOOP")
    if not device:
        print("SKIPPED: moving a log: it needs loop devices")
        return
    subprocess.run(["blkdiscard", "--zeroout", device], check=True)
    first, *others = cluster.settings["members"]
    for member in first | {"logDevice": device}, first:
        cluster.stop(0)
        cluster.configure(members=[member, *others])
        cluster.refuses(0, "To move the log", "empty the directory while all other members are up, and start once with --join")
        join(cluster, 0)
        cluster.check()
        assert ("on a raw device" in cluster.run("log stat 0")) == ("logDevice" in member), "the log has not moved"


def bad_disk(cluster: Cluster) -> None:
    cluster.stop(0)
    flip_bit(cluster, 0, list(cluster.written.values())[5])
    cluster.start(0)
    cluster.says(0, "A disk that loses data should be replaced")
    eventually("the status advises a new disk", lambda: "its disk loses data" in cluster.run("status 0", None))
    cluster.check()
    cluster.stop(0)
    cluster.empty(0)
    cluster.refuses(0, JOIN)
    join(cluster, 0)


def after_other_quorums(case: Callable[[Cluster], None], cluster: Cluster) -> None:
    """A member that alone is a quorum is not readmitted after a join (see quorum-alone), so the quorums have to change first."""
    cluster.run(f"member quorums --quorums 2,2,{len(cluster.members)} --data 0")
    case(cluster)


def last_generation(cluster: Cluster) -> None:
    """No number of starts gets there, so the test edits the superblock. docs/internals/disk-format.md has the offsets."""
    cluster.stop(0)
    path = cluster.directory(0) / "superblock"
    content = path.read_bytes()
    page = bytearray(content[:4096])
    page[8:12], page[48:56] = bytes(4), b"\xff" * 8
    page[8:12] = crc32c(bytes(page)).to_bytes(4, "little")
    path.write_bytes(content.replace(content[:4096], page))
    cluster.refuses(0, "names the last generation that there is", JOIN)
    join(cluster, 0)


def memory_file(cluster: Cluster) -> None:
    cluster.stop(0)
    (cluster.directory(0) / "memory").write_text("damaged")
    cluster.refuses(0, "memory: this file is damaged", JOIN)
    join(cluster, 0)


def reply_dropped(cluster: Cluster) -> None:
    """The reply is too long for the session to keep. The keys show that the command was executed once."""
    cluster.write(0, 1, 100_000)
    key, value = cluster.written.popitem()
    command = "SESSION.RUN", cluster.ask(0, "SESSION.OPEN", 600_000), 0, 0, "GETDEL", key
    assert cluster.ask(0, *command) == value and cluster.ask(1, "GET", key) is None, "the command was not executed"
    cluster.written[key] = b"later"
    assert cluster.ask(0, "SET", key, "later") == "OK", "the later write fails"
    assert cluster.ask(1, *command) == "REPLYDROPPED", "the retry does not report the lost reply"


CASES: list[tuple[str, Callable[[Cluster], None], str]] = [
    ("lost-disk", lost_disk, "two-222 four-323 four-234"),
    ("slow-replacement", slow_replacement, "two-222"),
    ("quorum-alone", functools.partial(never_readmitted, 1, "this replica alone is a quorum"), "two three-133 three-313"),
    ("too-few-to-readmit", functools.partial(never_readmitted, 2, "this replica is non-voting"), "four-323"),
    ("lost-quorum", lost_quorum, "three four-234"),
    ("killed-and-lost", killed_and_lost, "three"),
    ("one-emptied", functools.partial(emptied, 1), "three"),
    ("two-emptied", functools.partial(emptied, 2), "three"),
    ("one-moved", functools.partial(moved, 1), "three two"),
    ("two-moved", functools.partial(moved, 2), "three"),
    ("one-without-segment", functools.partial(segment_deleted, 1), "three two-222"),
    ("two-without-segment", functools.partial(segment_deleted, 2), "three"),
    ("lost-log", lost_log, "three two-222 four-323"),
    ("only-log", only_log, "one"),
    ("only-member", only_member, "one"),
    ("outgrown", outgrown, "one"),
    ("other-founders", other_founders, "three"),
    ("superblock", superblock, "three two-222"),
    ("old-copy", old_copy, "three two-222 four-323"),
    ("other-cluster", other_cluster, "three"),
    ("join-unheard", join_unheard, "three"),
    ("skip-lost", skip_lost, "one"),
    ("damaged-batch", damaged_batch, "three two"),
    ("two-restarted", two_restarted, "memory"),
    ("all-restarted", all_restarted, "memory"),
    ("not-restored", not_restored, "three"),
    ("half-restored", half_restored, "three"),
    ("recover", recover, "two two-222 four-323"),
    ("removed", functools.partial(remove_and_add, role="voter"), "three two two-222 four-234"),
    ("other-role", other_role, "three two four-234"),
    ("log-moved", log_moved, "three two-222 four-234"),
    ("bad-disk", bad_disk, "three two-222 four-234"),
    ("log-moved", functools.partial(after_other_quorums, log_moved), "two three-133"),
    ("bad-disk", functools.partial(after_other_quorums, bad_disk), "two"),
    ("last-generation", last_generation, "three two-222 four-234"),
    ("memory-file", memory_file, "memory memory-222"),
    ("reply-dropped", reply_dropped, "three"),
]


def passes(name: str, case: Callable[[Cluster], None], kind: str) -> bool:
    folder = pathlib.Path(sys.argv[2]) / "cluster"
    folder.mkdir()
    cluster = Cluster(folder, *CLUSTERS[kind])
    began = time.monotonic()
    try:
        cluster.start(*cluster.members, flag="--format")
        cluster.write(0)
        cluster.check()
        case(cluster)
        cluster.check()
        print(f"advice: {name}: passed in {time.monotonic() - began:.0f} s", flush=True)
        return True
    except (AssertionError, subprocess.SubprocessError) as error:
        print(f"advice: {name}: FAILED: {error}")
        for log in sorted(folder.glob("*.log")):
            print(f"--- member {log.stem}", *log.read_text().splitlines()[-6:], sep="\n", flush=True)
        return False
    finally:
        for process in cluster.processes.values():
            process.kill()
            process.wait()
        shutil.rmtree(folder)


def main() -> None:
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    # Some cases throttle loopback, which must not be the machine's.
    if subprocess.run("ip link show up".split(), capture_output=True, check=True).stdout:
        sys.exit("advice: this is not a new network namespace: run advice.sh")
    subprocess.run("ip link set lo up".split(), check=True)
    runs = {f"{name}/{kind}": (case, kind) for name, case, kinds in CASES for kind in kinds.split()}
    chosen = [[name for name in runs if word in (name, name.split("/")[0])] for word in sys.argv[3:] or runs]
    if not all(chosen):
        sys.exit(f"advice: unknown case; the cases are {' '.join(runs)}")
    failed = [name for names in chosen for name in names if not passes(name, *runs[name])]
    if failed:
        sys.exit(f"advice: failed: {' '.join(failed)}")


if __name__ == "__main__":
    main()
