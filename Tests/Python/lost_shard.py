"""Stops the only host of the upper shard of Tests/EndToEnd/TypedService for a while: lost_shard.py ADDRESS PID."""
import binascii
import os
import signal
import sys
import threading
from collections.abc import Sequence
from typing import cast

import trireme

HOST = int(sys.argv[2])
keys = [f"k{number}" for number in range(3000)]
lower = {key for key in keys if binascii.crc_hqx(key.encode(), 0) % 16384 < 8192}
upper, is_back = [key for key in keys if key not in lower], threading.Event()
# No request fails by this timeout, so the stopped shard has no room until it is back.
settings = trireme.Settings(sys.argv[1], by_key=True, outstanding=16, silence_timeout=0.5, connect_timeout=60, progress_timeout=3600)


def add(keys: list[str], timeout: float) -> dict[str, int]:
    """The total of each key, or the code of its error."""
    outcomes: Sequence[trireme.TypedReply | trireme.Reply | trireme.Error]
    try:
        outcomes = service.submit_many([{"add": {"key": key, "amount": 1}} for key in keys], keys=keys, timeout=timeout)
    except trireme.BatchError as error:
        outcomes = error.outcomes
    return {key: each.code if isinstance(each, trireme.Error) else cast(trireme.TypedReply, each).value["total"] for key, each in zip(keys, outcomes)}


def flood() -> None:
    while not is_back.is_set():
        if trireme.Code.UNAVAILABLE not in add(upper, 60).values():
            is_back.set()


with trireme.Service(settings) as service:
    assert set(add(keys, 120).values()) == {1}
    os.kill(HOST, signal.SIGSTOP)
    try:
        totals = add(keys, 8)
        assert {totals[key] for key in lower} == {2}
        assert [totals[key] for key in upper].count(trireme.Code.UNAVAILABLE) == len(upper) - 16
        # Refusals that never pause must not keep the client from finding the shard again.
        threads = [threading.Thread(target=flood, daemon=True) for _ in range(4)]
        for thread in threads:
            thread.start()
    finally:
        os.kill(HOST, signal.SIGCONT)
    assert is_back.wait(60)
    for thread in threads:
        thread.join()
