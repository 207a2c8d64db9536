"""Transfers between accounts in all shards, at whichever node answers. Their sum stays 0."""

import json
import random
import socket
import ssl
import sys
import time
from pathlib import Path

ACCOUNTS = [f"account:{number}" for number in range(40)]


class Node:
    """A connection to one node. Any node runs a MULTI over all shards."""

    def __init__(self, host, port, is_secured):
        link = socket.create_connection((host, port), timeout=15)
        if is_secured:
            link = ssl.create_default_context(cafile="ca.pem").wrap_socket(link, server_hostname=host)
        self.file = link.makefile("rwb")
        if is_secured:
            self.ask(["AUTH", "alice", Path("alice.secret").read_text().strip()])

    def reply(self):
        line = self.file.readline().decode()
        kind, rest = line[:1], line[1:].strip()
        if kind in ("", "-"):
            raise OSError(rest)
        if kind == "$":
            return None if rest == "-1" else self.file.read(int(rest) + 2).decode().strip()
        return [self.reply() for _ in range(int(rest))] if kind == "*" else rest

    def ask(self, *commands):
        """Returns the last reply."""
        for words in commands:
            self.file.write((f"*{len(words)}\r\n" + "".join(f"${len(str(word))}\r\n{word}\r\n" for word in words)).encode())
        self.file.flush()
        return [self.reply() for _ in commands][-1]


def connect(port, is_secured):
    end = time.monotonic() + 90
    while True:
        try:
            node = Node(f"127.0.0.{random.randint(1, 6)}", port + random.randrange(4), is_secured)
            return node, transfers(node)
        except OSError:
            if time.monotonic() > end:
                raise
            time.sleep(0.005)


def transfers(node):
    """Checks the sum, and returns the number of transfers."""
    *balances, count = [int(value or 0) for value in node.ask(["MGET", *ACCOUNTS, "transfers"])]
    assert sum(balances) == 0, balances
    return count


def run(port, is_secured):
    done = doubtful = 0
    while not Path("stop").exists():
        node, count = connect(port, is_secured)
        assert done <= count <= done + doubtful, (done, doubtful, count)
        try:
            for _ in range(20):
                source, target = random.sample(ACCOUNTS, 2)
                node.ask(["MULTI"], ["DECR", source], ["INCR", target], ["INCR", "transfers"], ["EXEC"])
                done += 1
                if done == 1:
                    print("running", flush=True)
        except OSError as error:
            doubtful += 1
            print(time.strftime("%T"), error, flush=True)
    assert done <= connect(port, is_secured)[1] <= done + doubtful
    print(f"{done} transfers and {doubtful} errors")


def cluster_file(port, listed, group):
    """Of one host with all shards of a backup."""
    shards = [{"id": part["shard"], "members": [0], "ranges": part["ranges"]} for part in listed["shards"]]
    file = {"clusterID": listed["clusterID"], "interface": "lo", "group": {"port": group}, "allowSingleCopy": True, "shards": shards,
            "log": {"segmentMebibytes": 2, "segments": 8}, "members": [{"id": 0, "address": "127.0.0.1", "respPort": port}]}
    return file | {name: listed[name] for name in ["removedShards"] if name in listed}


if sys.argv[1] == "run":
    run(int(sys.argv[2]), Path("alice.secret").exists())
elif sys.argv[1] == "check":
    assert connect(int(sys.argv[2]), False)[1] > 0
else:
    print(json.dumps(cluster_file(int(sys.argv[2]), json.loads(Path(sys.argv[3]).read_text()), int(sys.argv[4]))))
