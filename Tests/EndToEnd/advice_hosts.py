"""The cases of advice.py for hosts with shards. advice-hosts.sh runs them in network and mount namespaces."""

import contextlib
import functools
import json
import os
import pathlib
import re
import secrets
import shutil
import signal
import struct
import subprocess
import sys
import time
from typing import Any, Callable, Iterator

import resp
import trireme
from advice import TRIREME, Cluster, eventually

RESP_PORT = 6400
CLIENT_PORT = 6500
SHARDS = (0, 1)
TAGS = ("b", "a")  # A key of each shard.


def shard_of(key: str) -> int:
    return resp.range_of(key) // 8192


class Hosts(Cluster):
    """Three hosts. Each has a loopback address of its own, and both shards."""

    def __init__(self, folder: pathlib.Path) -> None:
        super().__init__(folder, 3, {"pollMicroseconds": 0})
        self.hosts = [0, 1, 2]
        self.mounts = contextlib.ExitStack()
        self.left: set[tuple[int, int]] = set()  # A host, and a shard that has removed it.
        self.configure(
            members=[{"id": host, "address": f"127.0.0.{host + 1}", "respPort": RESP_PORT, "clientPort": CLIENT_PORT} for host in self.hosts],
            shards=[{"id": shard, "members": [0, 1, 2], "ranges": [8192 * shard, 8192 * shard + 8191]} for shard in SHARDS])

    def launch(self, name: int, words: str, program: str = TRIREME) -> None:
        assert name not in self.processes
        with open(self.folder / f"{name}.log", "wb") as log:
            self.processes[name] = subprocess.Popen([program, *words.split()], cwd=self.folder, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def start(self, *members: int, flag: str = "") -> None:
        for host in members:
            self.launch(host, f"serve --config cluster.json --replica {host} --data {host} {flag}")

    def entry(self, host: int) -> Any:
        return next(entry for entry in self.settings["members"] if entry["id"] == host)

    def ask_shard(self, host: int, shard: int, *command: resp.Word) -> Any:
        """Returns the reply, the code of a refusal, or "SILENT"."""
        try:
            with contextlib.closing(resp.Connection((self.entry(host)["address"], RESP_PORT + shard), 5)) as connection:
                return connection.ask(*command)
        except resp.Refusal as refusal:
            return refusal.code
        except OSError:
            return "SILENT"

    def ask(self, member: int, *command: resp.Word) -> Any:
        return self.ask_shard(member, shard_of(str(command[1])), *command)

    def fails(self, words: str, *texts: str) -> None:
        said = self.run(words, False)
        assert all(text in said for text in texts), f"trireme {words} says {said}"

    def shows(self, words: str, text: str) -> None:
        eventually(f"trireme {words} says {text!r}", lambda: text in self.run(words, None), 60)

    def check(self) -> None:
        """In both shards every host votes, takes writes, and has the acknowledged writes and no other keys."""
        for host in self.hosts:
            for shard, tag in enumerate(TAGS):
                if (host, shard) in self.left:
                    continue
                key, value = f"{{{tag}}}{secrets.token_hex(8)}", secrets.token_bytes(100)
                eventually(f"host {host} takes a write for shard {shard}", lambda: self.ask(host, "SET", key, value) == "OK")
                self.written[key] = value
                self.shows(f"status {host} --shard {shard} --json", '"isForgetful": 0')
                own = {key: value for key, value in self.written.items() if shard_of(key) == shard}
                eventually(f"host {host} has the writes of shard {shard}", lambda: self.ask(host, "MGET", *own) == list(own.values()))
                eventually(f"host {host} has no other keys in shard {shard}", lambda: self.ask_shard(host, shard, "DBSIZE") == len(own))

    def use_file_of(self, host: int) -> None:
        self.settings = json.JSONDecoder().raw_decode(self.run(f"member file --data {host}"))[0]
        self.configure()


# The cases. Each begins with a running cluster, and Hosts.check follows it.

def add_host(cluster: Hosts, host: int, address: str) -> None:
    assert f"--replica {host} --config cluster.json --join" in cluster.run(f"host add --address {address} --data 0")
    cluster.use_file_of(0)
    cluster.start(host, flag="--join")
    eventually(f"host {host} runs", lambda: re.search(f"host {host} at .* runs", cluster.run("host list --data 0", None)))


def host_removed(cluster: Hosts) -> None:
    """The machine of host 2 comes back as host 4. Host 3 has its replicas meanwhile."""
    founding = cluster.settings
    add_host(cluster, 3, "127.0.0.4")
    cluster.run("host remove 2 --data 0")
    cluster.says(2, "host 2 was removed from the cluster, and ends")
    cluster.stop(2)
    cluster.write(0)
    cluster.settings = founding
    cluster.configure()
    cluster.refuses(2, "run trireme host add for this machine", "empty directory")
    add_host(cluster, 4, "127.0.0.3")
    cluster.run("host remove 3 --data 0")
    cluster.hosts = [0, 1, 4]


def other_disk(cluster: Hosts) -> None:
    """Follows the three ways out in turn."""
    def list_disks(*names: str) -> None:
        for name in names:
            (cluster.folder / name).mkdir(exist_ok=True)
        cluster.entry(2)["disks"] = [str(cluster.folder / name) for name in names]
        cluster.configure()

    def move_shards(source: str, target: str) -> None:
        for shard in SHARDS:
            (cluster.folder / f"{source}/shard-{shard}").rename(cluster.folder / f"{target}/shard-{shard}")

    def is_refused_with(disk: str, advice: str) -> None:
        cluster.check()
        cluster.stop(2)
        cluster.write(0)
        list_disks(disk)
        cluster.refuses(2, "its data is in", advice)

    cluster.stop(2)
    list_disks("first")
    move_shards("2", "first")
    cluster.start(2)
    is_refused_with("second", "list that disk in disks again")
    list_disks("second", "first")
    cluster.start(2)
    is_refused_with("second", "move the directory")
    move_shards("first", "second")
    cluster.start(2)
    is_refused_with("third", "delete the directory, and start once with --join")
    for shard in SHARDS:
        shutil.rmtree(cluster.folder / f"second/shard-{shard}")
    cluster.start(2, flag="--join")


def file_drops_host(is_removed: bool, cluster: Hosts) -> None:
    """Only a host without a copy of the cluster's directory believes such a file."""
    cluster.stop(2)
    (cluster.directory(2) / "directory").unlink()
    if is_removed:
        cluster.shows("member remove 2 --shard 1 --data 0 --force", "was removed")
    cluster.write(0)
    cluster.settings["shards"][1]["members"] = [0, 1]
    cluster.configure(allowSingleCopy=True)
    cluster.refuses(2, "without this host: use the current file", "shard-1 away if the shard has removed this host")
    if is_removed:
        (cluster.directory(2) / "shard-1").rename(cluster.folder / "away")
        cluster.left.add((2, 1))
    else:
        cluster.use_file_of(0)
    cluster.start(2)


def damaged_record(loses_shard: bool, cluster: Hosts) -> None:
    cluster.stop(2)
    cluster.write(0)
    record = cluster.directory(2) / "shards"
    record.write_bytes(record.read_bytes()[:70])
    cluster.refuses(2, "shards is damaged: remove it, and start the host again")
    record.unlink()
    if loses_shard:
        shutil.rmtree(cluster.directory(2) / "shard-1")
        cluster.start(2)
        cluster.says(2, "--join")
        cluster.stop(2)
    cluster.start(2, flag="--join" if loses_shard else "")


@contextlib.contextmanager
def small_disk(path: pathlib.Path, size: str) -> Iterator[None]:
    path.mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size},mode=700", "none", path], check=True)
    try:
        yield
    finally:
        subprocess.run(["umount", "--lazy", path], check=True)


def resize(path: pathlib.Path, size: str) -> None:
    subprocess.run(["mount", "-o", f"remount,size={size}", path], check=True)


def interrupted_restore(starts_early: bool, cluster: Hosts) -> None:
    """A full disk interrupts the restore of the second shard."""
    cluster.run("backup backup --data 0")
    cluster.prepare_restore()
    cluster.configure(allowMemoryFileSystem=True)
    cluster.restore(0, 1)
    disk = cluster.directory(2) / "shard-1"
    cluster.mounts.enter_context(small_disk(disk, "64k"))
    restore = "restore backup --config cluster.json --replica 2 --data 2"
    cluster.fails(restore, "shard 1: ", "then restore it, and each later shard of this host, with --shard")
    resize(disk, "64m")
    cluster.fails(restore, "finish an interrupted restore with --shard for each shard that it has not restored")
    if starts_early:
        cluster.start(2)
        cluster.says(2, "its restore was interrupted; repeat trireme restore with the same backup")
        cluster.says(2, "shard 0 resp")
        cluster.stop(2)
        cluster.fails(restore, "shard 0 has run")
    cluster.run(f"{restore} --shard 1")
    cluster.start(*cluster.hosts)


def pause_run_out(cluster: Hosts) -> None:
    """The backup command is suspended during its pause of transactions, and goes on after a later transaction."""
    def transacts() -> bool:
        return bool(cluster.ask(0, "MSET", "a", "1", "b", "1") == "OK")

    def count(request: str) -> int:
        return (cluster.folder / "0.log").read_text().count(f"asked for: {request} ")

    def is_suspended_in_pause() -> bool:
        """The pause is short, so the signal may come too late."""
        pauses = count("pause")
        cluster.launch(command, "backup backup --data 0")
        process = cluster.processes[command]
        while count("pause") == pauses and process.poll() is None:
            time.sleep(0.001)
        process.send_signal(signal.SIGSTOP)
        if not transacts():
            return True
        process.send_signal(signal.SIGCONT)
        cluster.processes.pop(command).wait()
        shutil.rmtree(cluster.folder / "backup", ignore_errors=True)
        return False

    eventually("a transaction commits", transacts)
    cluster.written |= {"a": b"1", "b": b"1"}
    command = 9
    eventually("transactions are paused", is_suspended_in_pause, 60)
    eventually("the pause runs out", transacts, 60)
    cluster.processes[command].send_signal(signal.SIGCONT)
    cluster.ends(command, "the copies may have half of one", "try again; no backup was written")
    assert not list(cluster.folder.glob("backup*")), "the doubtful copies were kept"
    cluster.run("backup backup --data 0")
    cluster.restore_as_new()


def submit_to_shard(shard: int, operation: int, *arguments: bytes) -> None:
    """Sends a KeyValueCommand as a client that names the wrong key does."""
    command = struct.pack(f"<BBH{len(arguments)}I", operation, 0, len(arguments), *map(len, arguments)) + b"".join(arguments)
    with trireme.Client(trireme.Settings(f"127.0.0.1:{CLIENT_PORT}", by_key=True)) as client:
        client.submit(command, key=TAGS[shard], timeout=30)


def stray_keys(restores: bool, cluster: Hosts) -> None:
    """The backup must be older than the stray key, or it has that too."""
    set_key, delete_key = 2, 3
    move = f"shard move --ranges {resp.range_of('b')} --data 0 --to"
    cluster.run("backup backup --data 0")
    submit_to_shard(1, set_key, b"{b}stray", b"1")
    cluster.fails(f"{move} 1", "shard 1 has keys of these ranges and does not own them")
    if restores:
        cluster.restore_as_new()
    else:
        submit_to_shard(1, delete_key, *cluster.ask_shard(0, 1, "CLUSTER", "GETKEYSINSLOT", resp.range_of("b"), 10))
    cluster.check()
    for shard in 1, 0:
        cluster.shows(f"{move} {shard}", "moved 1 range")


def full_disk(frees: bool, cluster: Hosts) -> None:
    """trireme serve has no events, so this runs three embedded replicas while the hosts are stopped. The disk of replica 0 is small."""
    cluster.stop(*cluster.hosts)
    (cluster.folder / "events.json").write_text(json.dumps({
        "clusterID": secrets.token_hex(16), "interface": "lo", "log": cluster.settings["log"], "pollMicroseconds": 0, "operable": True,
        "allowMemoryFileSystem": True, "members": [{"id": member, "address": "127.0.0.1"} for member in cluster.members]}))
    disk = cluster.folder / "events-0"
    cluster.mounts.enter_context(small_disk(disk, "36m"))
    # Only replica 0 listens, or the client would get its missing events from the others.
    address = f"127.0.0.1:{CLIENT_PORT}"
    for member in cluster.members:
        cluster.launch(member, f"events.json {member} events-{member} {address if member == 0 else ''}", os.environ["EMITTER"])
    for member in cluster.members:
        cluster.says(member, "the hold is set")
    events = [secrets.token_bytes(40_000) for _ in range(800)]

    def kept(start: trireme.Start) -> list[bytes]:
        """Returns no events after the error trimmed."""
        found: list[bytes] = []
        with contextlib.suppress(trireme.Trimmed), trireme.Client(address) as client, client.subscribe(start) as feed:
            while found[-1:] != events[-1:]:
                event = feed.get(30)
                assert event, "the newest event does not come"
                found.append(event.value)
            return found
        return []

    def has_newest() -> bool:
        found = kept(trireme.Start.OLDEST_KEPT)
        return found == events[-len(found):]

    with trireme.Client(address) as client:
        for command in events:
            client.submit(command, timeout=60)
    cluster.says(0, "drops its oldest kept events, and their consumers get the error trimmed")
    assert not kept(trireme.Start.FIRST), "no event was dropped"
    cluster.fails("backup refused --data events-0", "this replica lacks held events", "ask another replica")
    cluster.run("backup other --data events-1")
    backup = (cluster.folder / "other").read_bytes()
    assert events[0] in backup and len(backup) > sum(map(len, events)), "the other replica's backup lacks events"
    if frees:
        resize(disk, "200m")
        eventually("replica 0 has all events again", lambda: kept(trireme.Start.FIRST) == events, 60)
    else:
        cluster.processes[0].send_signal(signal.SIGUSR1)
    eventually("replica 0 gives a backup", lambda: cluster.run("backup own --data events-0", None) and (cluster.folder / "own").exists())
    eventually("replica 0 has the newest events without a gap", has_newest)
    cluster.stop(*cluster.members)
    cluster.start(*cluster.hosts)


CASES: dict[str, Callable[[Hosts], None]] = {
    "host-removed": host_removed,
    "other-disk": other_disk,
    "file-drops-host": functools.partial(file_drops_host, False),
    "shard-drops-host": functools.partial(file_drops_host, True),
    "damaged-record": functools.partial(damaged_record, False),
    "damaged-record-lost-shard": functools.partial(damaged_record, True),
    "interrupted-restore": functools.partial(interrupted_restore, False),
    "interrupted-restore-started": functools.partial(interrupted_restore, True),
    "pause-run-out": pause_run_out,
    "stray-keys-removed": functools.partial(stray_keys, False),
    "stray-keys-restored": functools.partial(stray_keys, True),
    "full-disk-freed": functools.partial(full_disk, True),
    "full-disk-released": functools.partial(full_disk, False),
}


def passes(name: str) -> bool:
    folder = pathlib.Path(sys.argv[2]) / "hosts"
    folder.mkdir()
    cluster = Hosts(folder)
    began = time.monotonic()
    try:
        cluster.start(*cluster.hosts, flag="--format")
        cluster.write(0, 20)
        cluster.check()
        for host in cluster.hosts:
            cluster.shows(f"host list --data {host}", "hosts 0, 1, 2 keep it")
        CASES[name](cluster)
        cluster.check()
        print(f"advice-hosts: {name}: passed in {time.monotonic() - began:.0f} s", flush=True)
        return True
    except (AssertionError, subprocess.SubprocessError, TimeoutError, trireme.Error) as error:
        print(f"advice-hosts: {name}: FAILED: {error}")
        for log in sorted(folder.glob("*.log")):
            print(f"--- host {log.stem}", *log.read_text().splitlines()[-6:], sep="\n", flush=True)
        return False
    finally:
        for process in cluster.processes.values():
            process.kill()
            process.wait()
        cluster.mounts.close()
        shutil.rmtree(folder)


def main() -> None:
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    if subprocess.run("ip link show up".split(), capture_output=True, check=True).stdout:
        sys.exit("advice-hosts: this is not a new network namespace: run advice-hosts.sh")
    subprocess.run("ip link set lo up".split(), check=True)
    names = sys.argv[3:] or list(CASES)
    if not set(names) <= set(CASES):
        sys.exit(f"advice-hosts: unknown case; the cases are {' '.join(CASES)}")
    failed = [name for name in names if not passes(name)]
    if failed:
        sys.exit(f"advice-hosts: failed: {' '.join(failed)}")


if __name__ == "__main__":
    main()
