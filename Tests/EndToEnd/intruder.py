#!/usr/bin/env python3
"""Records the UDP datagrams on a test's own bridge, and sends them again: as they were, cut, changed, and as random bytes.

    intruder.py record FILE SECONDS    in the bridge's namespace
    intruder.py send FILE SECONDS      in a host's namespace, with the recorded senders' addresses
"""
import pickle
import random
import socket
import struct
import sys
import time

EVERY_PROTOCOL = 3
# What a bridge shows may be several fragments that nobody has cut apart yet.
SEGMENT_BYTES = 1472


def record(path: str, seconds: float) -> None:
    datagrams: list[tuple[bytes, bytes]] = []
    with socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(EVERY_PROTOCOL)) as tap:
        tap.settimeout(0.2)
        end = time.monotonic() + seconds
        while time.monotonic() < end and len(datagrams) < 30_000:
            try:
                packet = tap.recv(65_536)
            except TimeoutError:
                continue
            if len(packet) > 28 and packet[0] == 0x45 and packet[9] == socket.IPPROTO_UDP:
                datagrams += [(packet[12:24], packet[at:at + SEGMENT_BYTES]) for at in range(28, len(packet), SEGMENT_BYTES)]
    with open(path, "wb") as file:
        pickle.dump(datagrams, file)


def spoil(payload: bytes, dice: random.Random) -> bytes:
    place = dice.randrange(len(payload))
    return dice.choice([
        payload, payload, payload[:place], payload[:place] + bytes([payload[place] ^ 1]) + payload[place + 1:],
        payload[:64] + dice.randbytes(max(0, len(payload) - 64)), dice.randbytes(len(payload)),
        # A counter that no window has seen.
        payload[:60] + b"\x01" + payload[61:], (payload + payload)[:SEGMENT_BYTES]])


def send(path: str, seconds: float) -> None:
    with open(path, "rb") as file:
        datagrams = pickle.load(file)
    dice, sent, end = random.Random(59), 0, time.monotonic() + seconds
    with socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_RAW) as raw:
        raw.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, b"eth0")
        while time.monotonic() < end:
            way, payload = dice.choice(datagrams)
            payload = spoil(payload, dice)
            header = struct.pack("!BBHIBBH", 0x45, 0, 0, 0, 1, socket.IPPROTO_UDP, 0) + way + struct.pack("!HH", 8 + len(payload), 0)
            raw.sendto(header + payload, (socket.inet_ntoa(way[4:8]), 0))
            sent += 1
            if sent % 20 == 0:
                time.sleep(0.001)
    print(sent)


{"record": record, "send": send}[sys.argv[1]](sys.argv[2], float(sys.argv[3]))
