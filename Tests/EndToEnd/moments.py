"""The clients of moments.sh. Shard N has its RESP port at PORT + N.

    moments.py count PORT                  writes a rising number to the shards in turn, until the file `stop` is there
    moments.py check PORT                  fails unless the shards have consecutive numbers
    moments.py abandon DIR PORT [PID]      pauses shard 0 as a backup does, kills that process, and writes
"""

import os
import signal
import socket
import sys
import time

import resp

KEYS = ("b", "c", "a")  # A key of each shard.


def connect(port: int, shard: int) -> resp.Connection:
    return resp.Connection(("127.0.0.1", port + shard), 30)


def count(port: int) -> None:
    links = [connect(port, shard) for shard in range(len(KEYS))]
    number = 0
    while not os.path.exists("stop"):
        shard = number % len(KEYS)
        assert links[shard].ask("SET", KEYS[shard], str(number)) == "OK"
        number += 1
        if number == 2 * len(KEYS):
            print("counting", flush=True)


def check(port: int) -> None:
    end = time.monotonic() + 60
    while True:
        try:
            found = sorted(int(connect(port, shard).ask("GET", key)) for shard, key in enumerate(KEYS))
            break
        except (OSError, resp.Refusal):
            assert time.monotonic() < end, "the restored cluster does not answer"
            time.sleep(0.05)
    assert found == list(range(found[0], found[0] + len(KEYS))), f"the shards have {found}"


def abandon(directory: str, port: int, host: int | None) -> None:
    def ask(request: str) -> str:
        with socket.socket(socket.AF_UNIX) as control:
            control.connect(f"{directory}/control")
            control.sendall(f"{request}\n".encode())
            verdict, answer = control.makefile().readline().split(maxsplit=1)
            assert verdict == "done", answer
            return answer.strip()

    ticket = ask("moment")
    assert ask(f"moment-pause {ticket}").isdigit(), "an idle shard names no slot"
    if host:
        os.kill(host, signal.SIGKILL)
    assert connect(port, 0).ask("SET", KEYS[0], "later") == "OK"
    assert host or ask(f"moment-confirm {ticket}") == "no", "the replica overlooks a write after its slot"


match sys.argv[1:]:
    case ["count", port]:
        count(int(port))
    case ["check", port]:
        check(int(port))
    case ["abandon", directory, port, *host]:
        abandon(directory, int(port), int(host[0]) if host else None)
    case _:
        sys.exit(__doc__)
