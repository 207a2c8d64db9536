"""pipeline-in-parts.py ADDRESS: writes one pipeline as over a slow link, until well into the server's shutdown. Each command must get its reply."""

import socket
import sys
import time

ADDRESS, STEP = (sys.argv[1], 6379), 400
connection, sent = socket.create_connection(ADDRESS, timeout=60), 0


def write_part() -> None:
    global sent
    connection.sendall(b"INCR parts\r\n" * STEP)
    sent += STEP
    time.sleep(0.05)


def listens() -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(ADDRESS) == 0


while listens():
    write_part()
for _ in range(10):
    write_part()
assert connection.makefile("rb").read().split() == [b":%d" % (number + 1) for number in range(sent)], "the pipeline was cut"
