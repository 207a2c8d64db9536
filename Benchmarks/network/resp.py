"""A small Redis Cluster client that repeats nothing by itself, so that a caller sees every refusal."""

import binascii
import socket
import time
from typing import Any

Address = tuple[str, int]
Word = str | bytes | int


class Refusal(Exception):
    """An error reply."""

    @property
    def code(self) -> str:
        return str(self).split(" ")[0]


def range_of(key: str) -> int:
    tag = key.partition("{")[2].partition("}")
    return binascii.crc_hqx((tag[0] if tag[0] and tag[1] else key).encode(), 0) % 16384


class Connection:
    def __init__(self, address: Address, timeout: float = 10) -> None:
        self.socket = socket.create_connection(address, timeout)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.reader = self.socket.makefile("rb")

    def close(self) -> None:
        self.reader.close()
        self.socket.close()

    def pipeline(self, commands: list[list[Word]]) -> list[Any]:
        """An error stands among the replies as a Refusal."""
        parts = []
        for command in commands:
            words = [word if isinstance(word, bytes) else str(word).encode() for word in command]
            parts.append(b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words))
        self.socket.sendall(b"".join(parts))
        return [self.read() for _ in commands]

    def ask(self, *command: Word) -> Any:
        reply = self.pipeline([list(command)])[0]
        if isinstance(reply, Refusal):
            raise reply
        return reply

    def read(self) -> Any:
        line = self.reader.readline()
        if not line.endswith(b"\r\n"):
            raise ConnectionError("the node has closed the connection")
        kind, rest = line[:1], line[1:-2]
        if kind in b"+-":
            return rest.decode() if kind == b"+" else Refusal(rest.decode())
        number = int(rest)
        if kind == b":":
            return number
        if number < 0:
            return None
        if kind == b"*":
            return [self.read() for _ in range(number)]
        value = self.reader.read(number + 2)
        if len(value) < number + 2:
            raise ConnectionError("the node has closed the connection")
        return value[:-2]


class Router:
    """Sends a command to the node that MOVED has last named for its first key."""

    def __init__(self, first: Address) -> None:
        self.first = first
        self.places: dict[int, Address] = {}
        self.connections: dict[Address, Connection] = {}

    def ask(self, name: str, key: str, *rest: Word) -> Any:
        while True:
            address = self.places.get(range_of(key), self.first)
            if address not in self.connections:
                self.connections[address] = Connection(address)
            try:
                return self.connections[address].ask(name, key, *rest)
            except Refusal as refusal:
                if refusal.code != "MOVED":
                    raise
                host, _, port = str(refusal).split(" ")[2].rpartition(":")
                self.places[range_of(key)] = (host, int(port))

    def insist(self, name: str, key: str, *rest: Word) -> Any:
        """Also repeats the command after TRYAGAIN."""
        while True:
            try:
                return self.ask(name, key, *rest)
            except Refusal as refusal:
                if refusal.code != "TRYAGAIN":
                    raise
                time.sleep(0.001)
