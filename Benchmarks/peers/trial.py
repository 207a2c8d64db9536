"""One run of one system: its directory, its servers and its figures."""
import contextlib
import dataclasses
import pathlib
import shutil
import socket
import subprocess
import tempfile
import time
from collections.abc import Callable
from typing import NamedTuple, Protocol

SOURCES = pathlib.Path(__file__).resolve().parent
MEMBERS = range(3)
GROUP = "239.77.2.1"
PORTS = 32
TIMEOUT_SECONDS = 60


class Missing(Exception):
    """A peer or a tool is not installed. The message says how to get it."""


class Failure(Exception):
    """A run gave no figures that can be trusted."""


class Figures(NamedTuple):
    """Commands a second, and latencies in microseconds."""
    rate: float
    p50: float
    p99: float
    note: str = ""


@dataclasses.dataclass(frozen=True)
class Load:
    kind: str
    title: str
    in_flight: int
    """Requests, each with a batch of commands."""
    batch: int = 1
    rate: int = 0
    """Requests a second; 0 is a closed loop."""
    durable: bool = True


def program(name: str, advice: str) -> str:
    path = shutil.which(name)
    if path is None:
        raise Missing(f"{name} was not found; {advice}")
    return path


def output(*command: object, seconds: float = 0) -> str:
    """Runs a command that is meant to take about so many seconds."""
    words = [str(word) for word in command]
    name = pathlib.Path(words[0]).name
    try:
        done = subprocess.run(words, capture_output=True, text=True, errors="replace", timeout=seconds + TIMEOUT_SECONDS)
    except subprocess.TimeoutExpired as error:
        raise Failure(f"{name} did not end in time") from error
    if done.returncode != 0:
        raise Failure(f"{name} ended with {done.returncode}: {(done.stderr or done.stdout).strip()[:1500]}")
    return done.stdout


def is_free(port: int) -> bool:
    try:
        with socket.create_server(("127.0.0.1", port)), socket.socket(type=socket.SOCK_DGRAM) as datagrams:
            datagrams.bind(("127.0.0.1", port))
    except OSError:
        return False
    return True


def check_ports(first: int) -> None:
    """The load must never reach a server that somebody else has started."""
    # io_uring releases its sockets a little after its process has ended.
    deadline = time.monotonic() + 5
    for port in range(first, first + PORTS):
        while not is_free(port):
            if time.monotonic() > deadline:
                raise Failure(f"port {port} is not free; choose others with --port")
            time.sleep(0.05)


class Trial(contextlib.ExitStack):
    """On exit, kills its servers and removes its directories."""

    def __init__(self, parent: pathlib.Path, port: int, seconds: float, jvm_warmup: float) -> None:
        super().__init__()
        check_ports(port)
        self.port = port
        self.seconds = seconds
        self.jvm_warmup = jvm_warmup
        self.directory = self.temporary(parent)
        self._servers: list[subprocess.Popen[bytes]] = []

    def temporary(self, parent: pathlib.Path) -> pathlib.Path:
        return pathlib.Path(self.enter_context(tempfile.TemporaryDirectory(prefix="trireme-peers-", dir=parent)))

    def start(self, *command: object) -> None:
        """Starts the next member."""
        with open(self.directory / f"{len(self._servers)}.log", "wb") as log:
            server = subprocess.Popen([str(word) for word in command], stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self.callback(server.wait)
        self.callback(server.kill)
        self._servers.append(server)

    def log(self, member: int) -> str:
        return (self.directory / f"{member}.log").read_text(errors="replace")

    def wait_for(self, what: str, condition: Callable[[], object]) -> None:
        deadline, reason = time.monotonic() + TIMEOUT_SECONDS, ""
        while time.monotonic() < deadline:
            for member, server in enumerate(self._servers):
                if server.poll() is not None:
                    raise Failure(f"member {member} ended with {server.returncode}: {self.log(member).strip()[-1500:]}")
            try:
                if condition():
                    return
            except (OSError, Failure) as error:
                reason = f": {error}"
            time.sleep(0.05)
        raise Failure(f"timed out waiting for {what}{reason}")


class System(Protocol):
    name: str
    version: str

    def measure(self, trial: Trial, load: Load) -> Figures:
        """Starts a new cluster, loads it, and checks that every member has done the acknowledged work."""
