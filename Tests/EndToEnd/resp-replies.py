"""resp-replies.py PORT REDIS_PORT SEED COMMANDS: random commands to a replica and to redis-server, whose replies must be the same, byte for byte.

Keys are few, so that commands meet all kinds of values. Numbers with decimals are such that redis-server's are exact. Each pipeline of commands
is sent whole, and half of the connections speak RESP3.
"""

import random
import socket
import sys

ports, seed, commands = (int(sys.argv[1]), int(sys.argv[2])), int(sys.argv[3]), int(sys.argv[4])
draw = random.Random(seed)
# Far enough away that a slow machine does not meet them.
SPANS = ["100", "5000", "86400"]


def key():
    return draw.choice(["a", "b", "c", "d", "h", "h2", "n", "f"])


def field():
    return draw.choice(["f1", "f2", "f3", "f4", "n"])


def value():
    return draw.choice(["", "v", "10", "-3", "007", "hello world", "1.5", "x" * draw.randrange(60), str(draw.randrange(1000))])


def number():
    return draw.choice(["0", "1", "-1", "5", "-7", "100", "9223372036854775807", "-9223372036854775808", "x", "1.5", ""])


def place():
    return str(draw.randrange(-12, 12))


def some(make, most):
    return [part for _ in range(draw.randrange(1, most + 1)) for part in make()]


def options(*choices):
    return [word for choice in choices if draw.random() < 0.3 for word in choice]


def span():
    """Hardly ever the same twice: which of two equal ones ends later is a matter of microseconds."""
    return draw.choice([str(900_000 + 60_000 * draw.randrange(10**6)), "0", "-1", "x", "99999999999999999"])


COMMANDS = [
    (9, lambda: ["SET", key(), value(), *options(["NX"], ["XX"], ["GET"], ["KEEPTTL"], ["EX", draw.choice([*SPANS, "0", "x"])])]),
    (6, lambda: ["GET", key()]),
    (2, lambda: [draw.choice(["SETNX", "GETSET", "APPEND"]), key(), value()]),
    (1, lambda: [draw.choice(["SETEX", "PSETEX"]), key(), draw.choice(["900000", "0", "-1", "x"]), value()]),
    (2, lambda: [draw.choice(["GETDEL", "STRLEN", "TYPE", "PERSIST", "TTL", "EXPIRETIME"]), key()]),
    (1, lambda: ["GETEX", key(), *options(["PERSIST"], ["EX", draw.choice(SPANS)])]),
    (3, lambda: [draw.choice(["INCR", "DECR"]), key()]),
    (3, lambda: [draw.choice(["INCRBY", "DECRBY"]), key(), number()]),
    (1, lambda: ["INCRBYFLOAT", "decimal", draw.choice(["0.5", "-1.25", "3", "1e2", "x", ""])]),
    (2, lambda: [draw.choice(["GETRANGE", "SUBSTR"]), key(), place(), place()]),
    (1, lambda: ["SETRANGE", key(), place(), value()]),
    (3, lambda: [draw.choice(["MGET", "DEL", "UNLINK", "EXISTS", "TOUCH"]), *some(lambda: [key()], 4)]),
    (2, lambda: [draw.choice(["MSET", "MSETNX"]), *some(lambda: [key(), value()], 3), *options([key()])]),
    (2, lambda: [draw.choice(["EXPIRE", "PEXPIRE", "EXPIREAT"]), key(), span(), *options(["NX"], ["XX"], ["GT"], ["LT"])]),
    (1, lambda: [draw.choice(["RENAME", "RENAMENX"]), key(), key()]),
    (5, lambda: [draw.choice(["HSET", "HMSET"]), draw.choice(["h", "h2", key()]), *some(lambda: [field(), value()], 3), *options([field()])]),
    (1, lambda: ["HSETNX", key(), field(), value()]),
    (4, lambda: [draw.choice(["HGET", "HEXISTS", "HSTRLEN"]), draw.choice(["h", "h2", key()]), field()]),
    (3, lambda: [draw.choice(["HMGET", "HDEL"]), draw.choice(["h", "h2", key()]), *some(lambda: [field()], 3)]),
    (3, lambda: [draw.choice(["HGETALL", "HKEYS", "HVALS", "HLEN"]), draw.choice(["h", "h2", key()])]),
    (2, lambda: ["HINCRBY", draw.choice(["h", "h2", key()]), field(), number()]),
    (1, lambda: ["HINCRBYFLOAT", "h", "decimal", draw.choice(["0.5", "-1.25", "x"])]),
    (1, lambda: ["HSCAN", draw.choice(["h", "h2", key()]), "0", *options(["MATCH", "f*"], ["COUNT", "5"])]),
    (2, lambda: [draw.choice(["DBSIZE", "PING", "UNWATCH", "GET", "NOSUCH"]), *options(["x"])]),
    (1, lambda: [draw.choice(["ECHO", "SELECT"]), draw.choice(["0", "16", "x"])]),
    (0.2, lambda: [draw.choice(["FLUSHALL", "FLUSHDB"]), "x"]),
    (0.5, lambda: ["COMMAND", "GETKEYS", "MSET", "a", "1", "b", "2"]),
    (3, lambda: [draw.choice(["MULTI", "MULTI", "DISCARD"])]),
    (4, lambda: ["EXEC"]),
    (1, lambda: ["WATCH", *some(lambda: [draw.choice(["w1", "w2"])], 2)]),
    (2, lambda: draw.choice([["SET", "w1", "1"], ["DEL", "w1"], ["HSET", "w2", "f", "1"], ["HDEL", "w2", "f"]])),
]
WEIGHTS = [weight for weight, _ in COMMANDS]


def encode(command):
    parts = [part.encode() for part in command]
    return b"*%d\r\n" % len(parts) + b"".join(b"$%d\r\n%s\r\n" % (len(part), part) for part in parts)


def read(stream):
    """One reply, as its bytes."""
    line = stream.readline()
    kind, rest = line[:1], line[1:-2]
    if kind in b"$=" and rest != b"-1":
        return line + stream.read(int(rest) + 2)
    if kind in b"*~%" and rest != b"-1":
        return line + b"".join(read(stream) for _ in range(int(rest) * (2 if kind == b"%" else 1)))
    if not line:
        raise SystemExit(f"resp-replies: seed {seed}: a connection ended")
    return line


def connect(version):
    streams = []
    for port in ports:
        connection = socket.create_connection(("127.0.0.1", port), 30)
        connection.sendall(encode(["HELLO", version]) + (b"" if history else encode(["FLUSHALL"])))
        streams.append((connection, connection.makefile("rb")))
        read(streams[-1][1])
        if not history:
            read(streams[-1][1])
    return streams


sent, history = 0, []
streams = connect("2")
while sent < commands:
    if draw.random() < 0.02:
        for connection, stream in streams:
            stream.close()
            connection.close()
        streams = connect(draw.choice("23"))
    batch = [make() for _, make in draw.choices(COMMANDS, WEIGHTS, k=draw.randrange(1, 30))]
    for connection, _ in streams:
        connection.sendall(b"".join(map(encode, batch)))
    for command in batch:
        ours, theirs = (read(stream) for _, stream in streams)
        history.append(command)
        if ours != theirs:
            for earlier in history[-12:]:
                print("   ", earlier)
            same = next((i for i, (a, b) in enumerate(zip(ours, theirs)) if a != b), min(len(ours), len(theirs)))
            start = max(0, same - 60)
            raise SystemExit(
                f"resp-replies: seed {seed}, command {sent}: {command}: …{ours[start:][:200]!r}, and redis-server says …{theirs[start:][:200]!r}"
            )
        sent += 1
print(f"{sent} random commands: every reply is redis-server's")
