#!/usr/bin/env python3
"""One call of a register, written from docs/reference/client-protocol.md alone. It prints the outcome, or fails with the error.

    register-client.py [ADDRESS:]PORT NAME [TOKEN|- VALUE [MILLISECONDS]]
"""
import os
import socket
import struct
import sys


def sized(data):
    return struct.pack("<I", len(data)) + data


def case(name):
    value = 0x811C9DC5
    for byte in name.encode():
        value = (value ^ byte) * 0x01000193 & 0xFFFFFFFF
    return struct.pack("<I", value)


def receive(stream, wanted):
    while True:
        length, kind = struct.unpack("<II", stream.read(8))
        body = stream.read(length)
        if kind == 24:
            sys.exit(f"goodbye: {body!r}")
        if kind == wanted:
            return body


place, name, *change = sys.argv[1:]
address, _, port = place.rpartition(":")
action = case("read")
if change:
    token = b"\0" if change[0] == "-" else b"\1" + struct.pack("<Q", int(change[0]))
    action = case("compareAndSet") + token + b"\1" + sized(change[1].encode())
call = struct.pack("<Q", 1) + sized(sized(name.encode()) + action + struct.pack("<I", int(change[2]) if change[2:] else 30_000))
hello = sized(os.environ.get("REGISTER_USER", "").encode()) + sized(os.environ.get("REGISTER_SECRET", "").encode()) + struct.pack("<I", 1000)
with socket.create_connection((address or "127.0.0.1", int(port)), timeout=60) as connection, connection.makefile("rb") as stream:
    connection.sendall(b"TRIREME\7" + struct.pack("<II", len(hello), 31) + hello)
    assert stream.read(8) == b"TRIREME\7"
    receive(stream, 16)
    connection.sendall(struct.pack("<II", len(call), 32) + call)
    reply = receive(stream, 33)[12:]
if reply[:4] != case("done"):
    sys.exit(f"failed: {reply[4:]!r}")
print("applied" if reply[4] else "found", *([reply[10:-8].decode(), *struct.unpack("<Q", reply[-8:])] if reply[5] else ["nothing"]))
