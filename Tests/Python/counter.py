"""What the tests know of the counters in Examples/C and Examples/Rust."""
import struct

from trireme import Entry, Reply


def add(amount: int) -> bytes:
    return amount.to_bytes(8, "little")


def total(reply: Reply) -> int:
    assert len(reply.value) == 8, reply
    return int.from_bytes(reply.value, "little")


def event(entry: Entry) -> tuple[int, int]:
    """The new total, and the amount."""
    new_total, amount = struct.unpack("<QQ", entry.value)
    return new_total, amount
