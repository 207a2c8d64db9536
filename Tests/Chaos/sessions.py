"""sessions.py SEED HOST:PORT...: clients that add to one counter in sessions, until a line comes on standard input.

After any failure a client sends its unanswered numbers again, to another replica. Now and then it hangs up before the replies, or repeats
numbers that are answered. In the end the replies must be 1 to n, each once, and every replica must have the value n. Exit code 1 if not.
"""
import contextlib, random, socket, sys, threading, time

SEED, ENDPOINTS = int(sys.argv[1]), [(word.split(":")[0], int(word.split(":")[1])) for word in sys.argv[2:]]
KEY, CLIENTS = "counted-once", 4
# The most that a session may have. Wrong clocks move the agreed time by less.
IDLE_MILLISECONDS = 30 * 86_400_000
is_over = threading.Event()


class Client(threading.Thread):
    def __init__(self, number):
        super().__init__(daemon=True)
        self.draw, self.place, self.link = random.Random(f"{SEED} {number}"), number, None
        self.values, self.failures, self.problem = [], 0, None

    def move_on(self):
        if self.link:
            # Closing writes what is left.
            with contextlib.suppress(OSError):
                self.link.close()
        self.link, self.place = None, self.place + 1

    def send(self, commands):
        if not self.link:
            with socket.create_connection(ENDPOINTS[self.place % len(ENDPOINTS)], timeout=1) as connection:
                self.link = connection.makefile("rwb")
        self.link.write("".join(command + "\r\n" for command in commands).encode())
        self.link.flush()

    def receive(self):
        line = self.link.readline().decode()
        if line.startswith("$") and line.endswith("\n") and line != "$-1\r\n":
            line = self.link.readline().decode()
        if not line.endswith("\n") or line.startswith(("-TRYAGAIN", "-UNKNOWN")):
            raise ConnectionError(line)
        if line.startswith("-"):
            raise ValueError(f"a replica has answered {line.strip()}")
        return line.strip().lstrip(":+")

    def ask(self, commands, moves_on=True):
        """Sends all commands until one replica has answered all. A number must get the same reply each time."""
        replies = {}
        while True:
            try:
                self.send(commands)
                if moves_on and self.draw.random() < 0.02:
                    raise ConnectionError("the client hangs up")
                for command in commands:
                    reply = self.receive()
                    if replies.setdefault(command, reply) != reply:
                        raise ValueError(f"{command} was answered with {replies[command]}, and then with {reply}")
                return [replies[command] for command in commands]
            except OSError:
                self.failures += 1
                self.move_on()
                if not moves_on:
                    self.place -= 1
                time.sleep(0.01)

    def run(self):
        try:
            [session] = self.ask([f"SESSION.OPEN {IDLE_MILLISECONDS}"])
            while not is_over.wait(0.005):
                first = len(self.values)
                commands = [f"SESSION.RUN {session} {first + i} {first} INCR {KEY}" for i in range(self.draw.randint(1, 8))]
                replies = self.ask(commands)
                if self.draw.random() < 0.05:
                    self.move_on()
                    if (again := self.ask(commands)) != replies:
                        raise ValueError(f"{commands[0]} and its followers were answered with {replies}, and then with {again}")
                self.values += map(int, replies)
            self.ask([f"SESSION.CLOSE {session}"])
        except Exception as problem:
            self.problem = problem


def main():
    clients = [Client(number) for number in range(CLIENTS)]
    for client in clients:
        client.start()
    sys.stdin.readline()
    is_over.set()
    for client in clients:
        client.join()
        if client.problem or not client.values:
            return f"sessions: {client.problem or 'a client has got no reply'}"
    values = sorted(value for client in clients for value in client.values)
    for expected, value in enumerate(values, 1):
        if value != expected:
            return f"sessions: of {len(values)} sorted replies, number {expected} is {value}: a command was lost or executed twice"
    for place in range(len(ENDPOINTS)):
        [found] = Client(place).ask([f"GET {KEY}"], moves_on=False)
        if found != str(len(values)):
            return f"sessions: the counter is {found} at replica {place} after {len(values)} commands"
    print(f"sessions: {len(values)} commands, each executed once, through {sum(client.failures for client in clients)} failed attempts")


sys.exit(main())
