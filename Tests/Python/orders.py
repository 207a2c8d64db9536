"""Sends orders to the gateways of Examples/Cpp in turn, and checks that all of them change one position."""
import socket
import struct
import sys


def main() -> None:
    gateways = [(address.split(":")[0], int(address.split(":")[1])) for address in sys.argv[1:]]
    with socket.socket(type=socket.SOCK_DGRAM) as client:
        client.settimeout(60)
        client.sendto(b"no order", gateways[0])
        for number in range(1, 302):
            client.sendto(struct.pack("<Qq", number, 1 if number <= 300 else 1 << 62), gateways[number % len(gateways)])
            found = struct.unpack("<QQq", client.recv(64))
            assert found == ((number, 0, number) if number <= 300 else (number, 1, 300)), found


main()
