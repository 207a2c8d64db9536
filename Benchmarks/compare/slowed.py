"""Runs three replicas with slowed clocks, so that no command meets another one, even under callgrind."""
import collections
import contextlib
import dataclasses
import os
import pathlib
import re
import shlex
import shutil
import signal
import struct
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from typing import NoReturn

HERE: pathlib.Path = pathlib.Path(__file__).resolve().parent
REPLICAS: int = 3


@dataclasses.dataclass
class Program:
    path: str
    is_yardstick: bool
    options: list[str]
    slowdown: int
    profiles: pathlib.Path | None = None
    dumps_turns: bool = False
    durability: str = "memory"

    def command(self, rate: int | str, seconds: float = 3600) -> list[str]:
        """By default a run lasts longer than any measurement, and the script ends it."""
        if self.is_yardstick:
            return [self.path, f"n={REPLICAS}", "disk=0", f"rate={rate}", "secs=3600"]
        return [self.path, "bench", "--replicas", str(REPLICAS), "--durability", self.durability, "--poll", "0", "--rate", str(rate),
                "--warmup", "0", "--seconds", str(seconds), *self.options]


def fail(sentence: str) -> NoReturn:
    sys.exit(f"{pathlib.Path(sys.argv[0]).name}: {sentence}")


def output(*command: str) -> str:
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, errors="replace")
    if done.returncode != 0:
        fail(f"{shlex.join(command)} ended with {done.returncode}: {(done.stderr or done.stdout).strip()[-500:]}")
    return done.stdout + done.stderr


def read_threads(process: int, name: str) -> str:
    """The file of that name of each thread, joined. A thread that has just ended is left out."""
    text = ""
    for path in pathlib.Path(f"/proc/{process}/task").glob(f"*/{name}"):
        with contextlib.suppress(OSError):
            text += path.read_text(encoding="utf-8", errors="replace") + "\n"
    return text


def sleeps(process: int) -> int:
    return sum(map(int, re.findall(r"^voluntary_ctxt_switches:\s+(\d+)", read_threads(process, "status"), re.MULTILINE)))


def replicas_under(process: int) -> list[int]:
    """The first descendants that have one parent and are as many as the replicas."""
    children = [int(word) for word in read_threads(process, "children").split()]
    if len(children) == REPLICAS:
        return children
    return next(filter(None, map(replicas_under, children)), [])


def check_waits(program: Program) -> None:
    """With slow clocks and quick timeouts a replica takes many more turns, and the counts would include them."""
    if not program.is_yardstick and " io_uring_enter2" not in output("nm", "--dynamic", "--undefined-only", program.path):
        fail(f"{program.path} does not wait through the shared liburing, so its waits cannot be slowed down: measure the binary of `make build`")


def slow_clock(program: Program, folder: pathlib.Path) -> dict[str, str]:
    """Builds the library, and returns the variable that loads it."""
    (folder / "dumps").write_bytes(bytes(16))
    dumps = [f'-DDUMPS_FILE="{folder}/dumps"'] if program.dumps_turns else []
    output(shutil.which("clang") or "cc", "-O2", "-shared", "-fPIC", f"-DSLOWDOWN={program.slowdown}", f"-DSTART_SECONDS={int(time.time())}", *dumps,
           "-o", f"{folder}/slow-clock.so", f"{HERE}/slow-clock.c")
    return {"LD_PRELOAD": f"{folder}/slow-clock.so"}


def begin_dumps(folder: pathlib.Path) -> None:
    """The moment lies a little ahead, so that no clock runs backwards."""
    with (folder / "dumps").open("r+b") as file:
        file.write(struct.pack("=qq", time.time_ns() + 1_000_000, time.monotonic_ns() + 1_000_000))


def under_callgrind(program: Program, command: list[str], folder: pathlib.Path) -> tuple[list[str], dict[str, str]]:
    """The command and the variables with which the replicas run under callgrind."""
    valgrind = ["valgrind", "-q", "--tool=callgrind", "--demangle=no", "--compress-strings=no", "--compress-pos=no",
                f"--callgrind-out-file={folder}/profile.%p", f"--vgdb-prefix={folder}/vgdb"]
    if program.dumps_turns:
        valgrind += ["--separate-threads=yes", "--instr-atstart=no", "--dump-after=*15LatencyRecorder?6record*"]
    # Callgrind counts `rep movsb` once for each byte, and a CPU counts it once. So glibc has to copy in loops.
    variables = {"GLIBC_TUNABLES": f"glibc.cpu.x86_rep_movsb_threshold={1 << 30}:glibc.cpu.x86_rep_stosb_threshold={1 << 30}"}
    if program.is_yardstick:
        # It may be a script that compiles first. The compiler's driver then sees only the instruction sets that valgrind has.
        return [*valgrind, "--trace-children=yes", "--trace-children-skip=*/cc1,*/as,*/collect2", *command], variables
    # Valgrind 3.19 cannot read the DWARF 5 in a binary.
    output("strip", "--strip-debug", "-o", f"{folder}/trireme", program.path)
    wrapper = folder / "replica"
    wrapper.write_text(f'#!/bin/sh\nexec {shlex.join([*valgrind, f"{folder}/trireme"])} "$@"\n', encoding="utf-8")
    wrapper.chmod(0o700)
    return command, variables | {"SPAWN_UNDER": str(wrapper)}


@contextlib.contextmanager
def running(program: Program, rate: int | str, uses_callgrind: bool) -> Iterator[tuple[list[int], pathlib.Path]]:
    """The replicas' process ids once they are under load, and the run's folder."""
    with tempfile.TemporaryDirectory(prefix="trireme-instructions-") as name:
        folder = pathlib.Path(name)
        command, variables = program.command(rate), dict[str, str]()
        if uses_callgrind:
            command, variables = under_callgrind(program, command, folder)
        variables |= slow_clock(program, folder)
        log = folder / "output"
        with log.open("wb") as file:
            child = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=file, stderr=file, env=os.environ | variables, start_new_session=True)

        # A replica that waits for a CPU finds several messages at once. Linux shares the CPUs between sessions first, and then within each.
        with contextlib.suppress(OSError):
            os.setpriority(os.PRIO_PROCESS, child.pid, -10)
            pathlib.Path(f"/proc/{child.pid}/autogroup").write_text("-10", encoding="utf-8")

        def printed() -> str:
            text = log.read_text(encoding="utf-8", errors="replace")
            if child.poll() is not None:
                fail(f"{shlex.join(program.command(rate))} ended early, with {child.returncode}: {text.strip()[-500:]}")
            return text

        def is_loaded() -> bool:
            text, replicas = printed(), replicas_under(child.pid)
            if program.is_yardstick:  # It prints nothing before its end, and sleeps only once it is ready.
                return bool(replicas) and min(map(sleeps, replicas)) > 500
            return re.search(r"^ *\d+ s +[1-9][\d,]* commands/s", text, re.MULTILINE) is not None

        try:
            deadline = time.monotonic() + 600
            while not is_loaded():
                if time.monotonic() > deadline:
                    fail(f"{program.path} had no {REPLICAS} replicas under load after ten minutes: {printed().strip()[-500:]}")
                time.sleep(0.2)
            time.sleep(1)
            yield replicas_under(child.pid), folder
            printed()
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(child.pid, signal.SIGTERM)
            child.wait()


def own_instructions(profile: pathlib.Path) -> collections.Counter[str]:
    """Each function's instructions, without those of the functions that it calls."""
    counts = collections.Counter[str]()
    function, is_call = "", False
    for line in profile.read_text(encoding="utf-8", errors="replace").splitlines():
        if line.startswith("fn="):
            function = re.sub(r"'\d+$", "", line[3:])
        elif line[:1].isdigit() and not is_call:
            counts[function] += sum(map(int, line.split()[1:2]))
        is_call = line.startswith("calls=")
    return counts


def demangled(names: list[str]) -> dict[str, str]:
    mangled = [name for name in names if name.startswith("$s") and shutil.which("swift")]
    return dict(zip(mangled, output("swift", "demangle", "--simplified", "--compact", *mangled).splitlines())) if mangled else {}


def run_main(main: Callable[[], None]) -> None:
    """A signal unwinds the script, so that its replicas end too."""
    for ending in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(ending, lambda number, _: sys.exit(128 + number))
    try:
        main()
    except KeyboardInterrupt:
        sys.exit(130)
