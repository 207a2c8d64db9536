"""The typed clients against Tests/EndToEnd/TypedService at ADDRESS. With MOVE it has shards, and that command moves ranges."""
import asyncio
import dataclasses
import datetime
import decimal
import itertools
import os
import random
import socket
import subprocess
import unittest
import uuid
from typing import Any
from unittest import mock

import trireme
from trireme import Code, Cursor, Settings, Start
from trireme._schema import Role, Schema

MOVE = os.environ.get("MOVE")
SETTINGS = Settings(os.environ["ADDRESS"], by_key=bool(MOVE), connect_timeout=60, progress_timeout=60, datetimes=True)
EVERYTHING = {
    "small": -128, "large": 2**64 - 1, "huge": -2**127, "ratio": float("inf"), "flag": True, "text": 'é\0"😀', "bytes": bytes(range(256)),
    "numbers": [1, -2], "tags": ["a"], "byName": {"$bytes": 1, "x": 2}, "byNumber": {5: "five"}, "byBytes": {b"\xff": False}, "maybe": None,
    "pair": (1, "one"), "id": uuid.uuid4(), "price": decimal.Decimal("-1234.5"), "due": datetime.datetime.now(datetime.timezone.utc)}


@dataclasses.dataclass
class Add:
    key: str
    amount: int
    note: str | None = None


def routed(key: str) -> dict[str, Any]:
    return {"key": key} if MOVE else {}


class Values(unittest.TestCase):
    def setUp(self) -> None:
        self.service = trireme.Service(SETTINGS)
        self.addCleanup(self.service.close)

    def test_every_kind_of_value_comes_back_equal(self) -> None:
        self.assertEqual(self.service.submit({"echo": EVERYTHING}, **routed("")).value, {"echoed": EVERYTHING})
        self.assertEqual(self.service.submit("nothing", **routed("")).value, "nothing")
        self.assertIn("Everything", self.service.schema["types"])

    def test_a_compiled_codec_agrees_with_the_library(self) -> None:
        schema, dice = self.service._decoder.schema, random.Random(1)
        odd: list[Any] = [None, True, -1, 2**63, 2**64, 1.5, float("nan"), "", "7", "é", "\ud800", b"x", [], [1], {}, {"key": "a"}, (1, 2)]

        def outcome(call: Any, *arguments: Any) -> str:
            try:
                return repr(call(*arguments))
            except (ValueError, TypeError, trireme.Error) as error:
                return f"{type(error).__name__} {error}"

        def changed(value: Any) -> Any:
            if dice.random() < 0.1:
                return dice.choice(odd)
            if not isinstance(value, dict):
                return value
            parts = {name: changed(part) for name, part in value.items() if dice.random() < 0.95}
            return dice.choices([parts, list(parts.values()), parts | {"stray": 1}], [8, 1, 1])[0]

        usual = {"id": 7, "flat": {"low": -5, "high": 255, "flag": True}, "pair": (1, 2), "ratio": 0.5, "text": "é", "bytes": b"\0\1",
                 "items": [{"low": 1, "high": 2, "flag": False}] * 2, "maybe": 3}
        values = [(Role.COMMAND, {"add": {"key": "a", "amount": 1, "note": None}}), (Role.COMMAND, {"add": Add("a", 1, "note")}), (Role.QUERY, "a"),
                  (Role.COMMAND, "nothing"), (Role.COMMAND, {"store": usual}), (Role.REPLY, {"total": 5}), (Role.ANSWER, -1),
                  (Role.EVENT, {"key": "a", "total": 1, "note": "n"})]
        with mock.patch.object(schema, "encode_by_json", None), mock.patch.object(schema, "decode_by_json", None):
            self.assertEqual(schema.decode(Role.COMMAND, schema.encode(Role.COMMAND, {"store": usual})), {"store": usual})
        for role, value in values * 200:
            other, data = changed(value), bytearray(schema.encode(role, value))
            self.assertEqual(outcome(schema.encode, role, other), outcome(schema.encode_by_json, role, other), other)
            cut = bytes(data[:dice.choice([len(data), dice.randrange(len(data))])] + dice.choice([b"", b"", b"\0"]))
            self.assertEqual(outcome(schema.decode, role, cut), outcome(schema.decode_by_json, role, cut), cut)

    def test_a_value_that_does_not_fit_is_not_sent(self) -> None:
        for field, value in [("small", 128), ("bytes", "cafe"), ("text", b"cafe"), ("flag", 1), ("large", 1.0), ("text", "\ud800")]:
            with self.subTest(field), self.assertRaisesRegex(ValueError, f"Command.echo.{field} is|no JSON"):
                self.service.submit({"echo": {**EVERYTHING, field: value}}, **routed(""))
        with self.assertRaisesRegex(ValueError, "lacks the field amount"):
            self.service.submit_many([{"add": Add("unsent", 1)}, {"add": {"key": "unsent"}}])
        self.assertEqual(self.service.query("unsent", **routed("unsent")).value, 0)

    def test_added_fields_reach_the_service_and_come_back_in_events(self) -> None:
        with self.service.subscribe(Start.FIRST) as events:
            self.assertEqual(self.service.submit({"add": Add("noted", 3, "why")}, **routed("noted")).value, {"total": 3})
            self.assertEqual(next(event.value for event in events if event.value["key"] == "noted"), {"key": "noted", "total": 3, "note": "why"})

    def test_a_reply_of_a_new_case_fetches_the_schema_again(self) -> None:
        def stale(*_: object) -> None:
            raise trireme.Error(Code.UNSUPPORTED_VERSION, "a new case")

        with mock.patch.object(self.service._decoder.schema, "decode", stale):
            self.assertEqual(self.service.submit("nothing", **routed("")).value, "nothing")
        with mock.patch.object(Schema, "decode", stale), self.assertRaisesRegex(trireme.OutcomeUnknown, "was executed"):
            self.service.submit("nothing", **routed(""))

    def test_connecting_can_be_cancelled(self) -> None:
        with socket.create_server(("127.0.0.1", 0)) as mute, self.assertRaises(asyncio.TimeoutError):
            settings = Settings(f"127.0.0.1:{mute.getsockname()[1]}", connect_timeout=3600)
            asyncio.run(asyncio.wait_for(trireme.AsyncService(settings).connect(), 0.1))

    def test_asyncio_has_the_same_calls(self) -> None:
        async def run() -> None:
            async with trireme.AsyncService(SETTINGS) as service, service.subscribe(Start.FIRST) as events:
                await service.submit_many([{"add": Add("async", 1)}] * 3, keys=["async"] * 3 if MOVE else None)
                self.assertEqual((await service.submit({"add": Add("async", 1)}, **routed("async"))).value, {"total": 4})
                self.assertEqual((await service.query("async", **routed("async"))).value, 4)
                async for event in events:
                    if event.value == {"key": "async", "total": 4, "note": None}:
                        break

        asyncio.run(run())


@unittest.skipUnless(MOVE, "the cluster has no shards")
class Shards(unittest.TestCase):
    def test_a_client_without_keys_is_told_how(self) -> None:
        with self.assertRaisesRegex(trireme.Error, "by_key in Python"):
            trireme.Client(SETTINGS.addresses if isinstance(SETTINGS.addresses, str) else "")
        with trireme.Service(SETTINGS) as service, self.assertRaisesRegex(trireme.Refused, "pass key="):
            service.submit("nothing")

    def test_a_wrong_key_is_refused_and_its_neighbours_go_on(self) -> None:
        with trireme.Service(SETTINGS) as service:
            with self.assertRaises(trireme.BatchError) as caught:
                service.submit_many([{"add": Add("right", 1)}] * 5, keys=["right", "a", "right", "b", "right"])
            outcomes: list[Any] = caught.exception.outcomes
            self.assertEqual([outcome.value for outcome in outcomes[::2]], [{"total": 1}, {"total": 2}, {"total": 3}])
            self.assertEqual([(type(outcome), outcome.code) for outcome in outcomes[1::2]], [(trireme.Refused, Code.INVALID_ARGUMENT)] * 2)
            with self.assertRaisesRegex(trireme.Refused, "not this request's own"):
                service.query("right", key="a")

    def test_commands_and_queries_wait_while_their_keys_move(self) -> None:
        keys = [f"w{number}" for number in range(200)]
        there_and_back = f"{MOVE} && " + f"{MOVE}".replace("--to 1", "--to 0")
        with trireme.Service(SETTINGS) as service, subprocess.Popen(there_and_back, shell=True, stdout=subprocess.DEVNULL) as mover:
            for turn in itertools.count(1):
                replies = service.submit_many([{"add": Add(key, 1)} for key in keys], keys=keys)
                self.assertEqual([reply.value for reply in replies], [{"total": turn}] * len(keys))
                self.assertEqual(service.query(keys[turn % 200], key=keys[turn % 200]).value, turn)
                if mover.poll() is not None:
                    break
        self.assertEqual(mover.returncode, 0)

    def test_commands_follow_their_keys_and_each_entry_has_a_cursor_to_go_on_from(self) -> None:
        keys = [f"k{number}" for number in range(200)]
        with trireme.Service(SETTINGS) as service:
            for turn in range(1, 4):
                replies = service.submit_many([{"add": Add(key, 1)} for key in keys], keys=keys)
                self.assertEqual([reply.value for reply in replies], [{"total": turn}] * len(keys))
                if turn == 1:
                    subprocess.run(MOVE or "", shell=True, check=True, stdout=subprocess.DEVNULL)

            def ours(start: Start | Cursor, count: int) -> list[trireme.TypedEntry]:
                # The small buffer makes the client subscribe again many times.
                with service.subscribe(start, buffer_bytes=20_000) as events:
                    return list(itertools.islice((event for event in events if event.value["key"] in keys), count))

            entries = ours(Start.FIRST, 600)
            self.assertEqual(sorted((entry.value["key"], entry.value["total"]) for entry in entries), sorted(itertools.product(keys, (1, 2, 3))))
            self.assertEqual({entry.shard for entry in entries}, {0, 1})
            for place in (0, 1, 77, 199, 200, 598):
                rest = ours(Cursor.parse(str(entries[place].cursor)), 599 - place)
                self.assertEqual([entry.position for entry in rest], [entry.position for entry in entries[place + 1:]])
