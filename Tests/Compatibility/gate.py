"""A relay that lets a test stop the hosts' TCP requests between two steps of a transaction or a move.

It redirects ports with nftables, so run it in a network namespace of its own.
"""

import collections
import contextlib
import socket
import subprocess
import threading
import time
from collections.abc import Callable, Iterator

RELAY_PORT_OFFSET = 1000
# The relay's own connections carry this mark, so they are not redirected.
MARK = 1
# Hosts abandon a move after 1.5 s without a message, and a request waits for up to twice this time.
STEP_SECONDS = 0.2


class Gate:
    """Replies always pass. Requests pass freely until `close`, and afterwards only during `pass_until`."""

    def __init__(self) -> None:
        self.passed_bytes = 0
        self._is_open = True
        self._waiting: collections.deque[tuple[socket.socket, bytes]] = collections.deque()

    def close(self) -> None:
        self._is_open = False

    def pass_until(self, has_happened: Callable[[], bool], seconds: float = 30) -> bool:
        """Each request waits for a step, and passes only if `has_happened` is still false then.

        A coordinator sends its commit to both shards at once. Its own shard needs no TCP, so the caller sees that commit while the other one waits here.
        """
        deadline = time.monotonic() + seconds
        while time.monotonic() < deadline:
            due = len(self._waiting)
            time.sleep(STEP_SECONDS)
            for _ in range(due):
                if has_happened():
                    break
                server, data = self._waiting.popleft()
                self.passed_bytes += len(data)
                with contextlib.suppress(OSError):
                    server.sendall(data)
            if has_happened():
                return True
        return False

    def serve(self, listener: socket.socket, port: int) -> None:
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self._relay, args=(listener.accept()[0], port), daemon=True).start()

    def _relay(self, client: socket.socket, port: int) -> None:
        with client, socket.socket() as server, contextlib.suppress(OSError):
            server.setsockopt(socket.SOL_SOCKET, socket.SO_MARK, MARK)
            server.connect(("127.0.0.1", port))
            for end in client, server:
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            threading.Thread(target=self._copy_replies, args=(server, client), daemon=True).start()
            while data := client.recv(65536):
                if self._is_open:
                    server.sendall(data)
                else:
                    self._waiting.append((server, data))

    @staticmethod
    def _copy_replies(server: socket.socket, client: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while data := server.recv(65536):
                client.sendall(data)
            client.shutdown(socket.SHUT_RDWR)


@contextlib.contextmanager
def before(ports: list[int]) -> Iterator[Gate]:
    """Leads all new connections to these ports of 127.0.0.1 through a gate."""
    gate = Gate()
    with contextlib.ExitStack() as cleanup:
        for port in ports:
            listener = cleanup.enter_context(socket.create_server(("127.0.0.1", port + RELAY_PORT_OFFSET)))
            # Closing alone would not end the thread's accept.
            cleanup.callback(listener.shutdown, socket.SHUT_RDWR)
            threading.Thread(target=gate.serve, args=(listener, port), daemon=True).start()
        rules = "".join(f"tcp dport {port} meta mark != {MARK} redirect to :{port + RELAY_PORT_OFFSET}\n" for port in ports)
        subprocess.run(["nft", "-f", "-"], input=f"table ip gate {{\nchain out {{ type nat hook output priority -100;\n{rules}}}\n}}\n", text=True, check=True)
        cleanup.callback(lambda: subprocess.run(["nft", "delete table ip gate"], check=True))
        yield gate
