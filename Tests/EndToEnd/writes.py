"""writes.py ADDRESS SECONDS [CONNECTIONS]: SETs, one after another on each connection.

Prints how many were acknowledged, how many were refused, how many connections ended with a command of unknown outcome, and the longest time
without an acknowledgement in milliseconds.
"""

import select
import socket
import sys
import threading
import time

address, end = sys.argv[1], time.time() + float(sys.argv[2])
acknowledged, refused, unknown = [time.time()], [], []


def has_ended(connection):
    return bool(select.select([connection], [], [], 0)[0])


def work(number):
    connection = socket.create_connection((address, 6379))
    connection.settimeout(max(1, end - time.time() + 5))
    count = 0
    while time.time() < end:
        count += 1
        sent = time.time()
        try:
            connection.sendall(b"SET c%d:%d 1\r\n" % (number, count))
            answer = connection.recv(1000)
        except OSError:
            answer = b""
        if not answer:
            unknown.append(count)
            return
        (acknowledged if answer == b"+OK\r\n" else refused).append(time.time())
        # The end must come with the last reply. Only a connection that has been idle may end by itself.
        if has_ended(connection):
            return
        time.sleep(0.002)
        if time.time() - sent > 0.2 and has_ended(connection):
            return


threads = [threading.Thread(target=work, args=(n,)) for n in range(int(sys.argv[3]) if len(sys.argv) > 3 else 1)]
for thread in threads:
    thread.start()
for thread in threads:
    thread.join()
times = sorted(acknowledged + [end])
longest = max(b - a for a, b in zip(times, times[1:]))
print(len(acknowledged) - 1, len(refused), len(unknown), round(1000 * longest))
