"""pipeline.py ADDRESS KEY: keeps 10,000 INCRs of KEY in flight until the server ends the connection. Prints how many were executed, by their replies."""

import contextlib
import socket
import sys
import threading

IN_FLIGHT, STEP = 10_000, 100
connection = socket.create_connection((sys.argv[1], 6379), timeout=60)
room = threading.Semaphore(IN_FLIGHT // STEP)


def write() -> None:
    with contextlib.suppress(OSError):
        while room.acquire():
            connection.sendall(f"INCR {sys.argv[2]}\r\n".encode() * STEP)


threading.Thread(target=write, daemon=True).start()
executed = 0
with contextlib.suppress(ConnectionResetError):
    for count, reply in enumerate(connection.makefile("rb"), 1):
        executed += reply.startswith(b":")
        if count % STEP == 0:
            room.release()
print(executed)
