"""How long a stage has taken, without the time in which it waited for a CPU. So a busy machine does not run it into its timeout."""

import os
import time
from pathlib import Path

# A look reads all of /proc, so frequent ones take CPU time from the stages.
LOOK_SECONDS = 5.0


def stat(task: Path) -> list[bytes]:
    """The fields of proc_pid_stat(5) from the state on; none if the task has ended."""
    try:
        return (task / "stat").read_bytes().rpartition(b")")[2].split()
    except OSError:
        return []


def is_runnable(process: int) -> bool:
    try:
        return any(stat(thread)[:1] == [b"R"] for thread in Path(f"/proc/{process}/task").iterdir())
    except OSError:
        return False


def usage(root: int) -> tuple[float, bool]:
    """The CPU seconds of a process and its descendants, also of those that have ended, and whether any wants a CPU now."""
    stats = {int(path.name): fields for path in Path("/proc").iterdir() if path.name.isdigit() and (fields := stat(path))}
    tree = [root] if root in stats else []
    for parent in tree:
        tree += [process for process, fields in stats.items() if int(fields[1]) == parent]
    ticks = sum(int(field) for process in tree for field in stats[process][11:15])
    return ticks / os.sysconf("SC_CLK_TCK"), any(is_runnable(process) for process in tree)


class StageClock:
    """While a stage sleeps, all time counts. While it wants a CPU, only the CPU time that it gets counts."""

    def __init__(self, process: int, timeout_seconds: float) -> None:
        self._process = process
        self._look_seconds = min(LOOK_SECONDS, timeout_seconds / 3)
        self._looked_at = time.monotonic()
        self._cpu_seconds = 0.0
        self._seconds = 0.0

    def seconds(self) -> float:
        passed = time.monotonic() - self._looked_at
        if passed >= self._look_seconds:
            cpu_seconds, wants_cpu = usage(self._process)
            self._seconds += min(passed, max(0, cpu_seconds - self._cpu_seconds)) if wants_cpu else passed
            self._looked_at, self._cpu_seconds = self._looked_at + passed, cpu_seconds
        return self._seconds
