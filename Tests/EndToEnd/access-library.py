#!/usr/bin/env python3
"""redis-py with TLS and users, for access.sh. It runs in the folder with ca.pem, and APP holds the secret of the user app."""
import os
import socket
import ssl
import sys
from typing import Any, Callable

import redis

PORT: int = int(sys.argv[1])


def connect(**options: Any) -> Any:
    return redis.Redis(host="127.0.0.1", port=PORT, ssl=True, ssl_ca_certs="ca.pem", retry=None, socket_timeout=60, **options)


def raises(error: type[Exception], call: Callable[[], object]) -> None:
    try:
        call()
    except error:
        return
    sys.exit(f"{error.__name__} was expected")


for protocol in (2, 3):
    client = connect(username="app", password=os.environ["APP"], protocol=protocol, client_name="test")
    with client.lock("lock", timeout=30):
        assert client.pipeline().set("n", 1).incr("n").execute() == [True, 2]
    raises(redis.exceptions.NoPermissionError, client.flushall)
    raises(redis.AuthenticationError, connect(username="app", password="wrong", protocol=protocol).ping)
    raises(redis.AuthenticationError, connect(protocol=protocol).ping)
    assert connect(password="a chosen secret", protocol=protocol).get("n") == b"2"

# A client that shuts its sending side without TLS's alert still gets its replies.
context: ssl.SSLContext = ssl.create_default_context(cafile="ca.pem")
with context.wrap_socket(socket.create_connection(("127.0.0.1", PORT)), server_hostname="127.0.0.1") as stream:
    stream.sendall(f"AUTH app {os.environ['APP']}\r\nINCR n\r\n".encode())
    socket.socket.shutdown(stream, socket.SHUT_WR)
    assert stream.makefile("rb").read() == b"+OK\r\n:3\r\n"
