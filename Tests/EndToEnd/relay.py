"""relay.py CAPTURE PORT,PORT,… COMMAND…: runs a command whose connections to these ports of 127.0.0.1 pass through this process.

The command runs in a network namespace of its own, where the relay listens at the same ports. So the command needs no other
addresses than its servers have. Each port takes one connection. CAPTURE gets the bytes of both directions.
"""
import ctypes
import socket
import subprocess
import sys
import threading

CLONE_NEWNET: int = 0x40000000
streams: list[bytearray] = []


def copy(source: socket.socket, target: socket.socket) -> None:
    seen = bytearray()
    streams.append(seen)
    try:
        while data := source.recv(65536):
            seen += data
            target.sendall(data)
        target.shutdown(socket.SHUT_WR)
    except OSError:
        pass


def relay(listener: socket.socket, server: socket.socket) -> None:
    client, _ = listener.accept()
    server.connect(listener.getsockname())
    for end in client, server:
        end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    threading.Thread(target=copy, args=(client, server), daemon=True).start()
    copy(server, client)


def main() -> int:
    # A socket stays in the namespace in which it was made.
    servers = {int(port): socket.socket() for port in sys.argv[2].split(",")}
    if ctypes.CDLL(None).unshare(CLONE_NEWNET) != 0:
        sys.exit("relay.py: a network namespace needs root")
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    for port, server in servers.items():
        threading.Thread(target=relay, args=(socket.create_server(("127.0.0.1", port)), server), daemon=True).start()
    status = subprocess.run(sys.argv[3:]).returncode
    with open(sys.argv[1], "wb") as capture:
        capture.write(b"".join(bytes(stream) for stream in streams))
    return status


sys.exit(main())
