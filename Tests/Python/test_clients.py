"""Both clients against a counter with one replica, which has the address ADDRESS and the process REPLICA. Nobody else uses it."""
import asyncio
import contextlib
import ctypes
import datetime
import gc
import importlib.metadata
import os
import pathlib
import pickle
import re
import signal
import subprocess
import sys
import threading
import time
import unittest
import unittest.mock
from collections.abc import Iterator

import trireme
from counter import add, event, total
from trireme import Code, CommandPosition, Feed, FeedPosition, Settings, Start, Strength, _handle, _library

ADDRESS = os.environ["ADDRESS"]
# One request in flight, so the next one waits in the client.
NARROW = Settings(ADDRESS, outstanding=1)


@contextlib.contextmanager
def replica_stopped() -> Iterator[None]:
    process = int(os.environ["REPLICA"])
    os.kill(process, signal.SIGSTOP)
    try:
        # The signal takes effect a moment later. The kernel's own threads for io_uring answer no client.
        threads = pathlib.Path(f"/proc/{process}/task")
        while not all(re.search(r"\) T |\(iou-", stat.read_text()) for stat in threads.glob("*/stat")):
            time.sleep(0.01)
        yield
    finally:
        os.kill(process, signal.SIGCONT)


def run_python(code: str, **variables: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([sys.executable, "-c", code], env={**os.environ, **variables}, capture_output=True, text=True, timeout=60)


class Case(unittest.TestCase):
    @contextlib.contextmanager
    def fails(self, kind: type[trireme.Error], code: Code) -> Iterator[None]:
        with self.assertRaises(kind) as caught:
            yield
        self.assertEqual(caught.exception.code, code, caught.exception)
        self.assertEqual(str(pickle.loads(pickle.dumps(caught.exception))), caught.exception.message)


class BlockingTests(Case):
    def setUp(self) -> None:
        self.client = trireme.Client(Settings(ADDRESS, connect_timeout=60))
        self.addCleanup(self.client.close)
        self.before = self.client.read()

    def added(self) -> int:
        return total(self.client.read()) - total(self.before)

    def test_thousands_of_commands_take_one_call(self) -> None:
        with unittest.mock.patch.object(_handle.Handle, "send_packed", autospec=True, side_effect=_handle.Handle.send_packed) as send:
            replies = self.client.submit_many([add(1)] * 3_000)
        self.assertEqual(send.call_count, 1)
        self.assertEqual(sorted(total(reply) - total(self.before) for reply in replies), list(range(1, 3_001)))

    def test_more_commands_than_may_be_in_flight(self) -> None:
        with trireme.Client(Settings(ADDRESS, outstanding=64)) as client:
            replies = client.submit_many([add(1), b"", bytearray(add(2)), memoryview(b"odd")] * 200 + [bytes(3 << 20)])
            self.assertEqual(client.submit_many([]), [])
        self.assertEqual([len(reply.value) for reply in replies], [8, 0, 8, 0] * 200 + [0])
        self.assertEqual(self.added(), 600)

    def test_one_refused_command_spares_the_others(self) -> None:
        with self.assertRaises(trireme.BatchError) as caught:
            self.client.submit_many([add(1), bytes(65 << 20), add(2)])
        self.assertEqual(caught.exception.code, Code.COMMAND_TOO_LARGE)
        self.assertEqual([type(outcome) for outcome in caught.exception.outcomes], [trireme.Reply, trireme.Refused, trireme.Reply])
        self.assertEqual(self.added(), 3)

    def test_deadlines(self) -> None:
        now = datetime.datetime.now(datetime.timezone.utc)
        self.client.submit(add(1), deadline=600)
        self.client.submit(add(2), deadline=now + datetime.timedelta(minutes=10))
        self.client.submit(add(0), deadline=time.time() + 600)
        for deadline in (0, now - datetime.timedelta(minutes=10), time.time() - 600):
            with self.fails(trireme.Refused, Code.EXPIRED):
                self.client.submit(add(4), deadline=deadline)  # type: ignore[arg-type]
        self.assertEqual(self.added(), 3)

    def test_reads_of_each_strength(self) -> None:
        reply = self.client.submit(add(1))
        for read in (self.client.read(), self.client.read(b"?", Strength.LOCAL), self.client.read(b"", reply.position)):
            self.assertEqual(read.value, reply.value)
            self.assertGreaterEqual(read.position, reply.position)
        with self.fails(trireme.Refused, Code.WRONG_CLUSTER):
            self.client.read(b"", CommandPosition("f" * 32, 1, 0))

    def test_positions_codes_and_version_are_the_librarys(self) -> None:
        library = _library.load()
        reply = self.client.submit(add(1))
        entry = next(self.client.subscribe(self.before.position))
        text = ctypes.create_string_buffer(96)
        library.trireme_position_format(entry._position, text, ctypes.c_size_t(96), None)
        self.assertEqual(text.value.decode(), str(entry.position))
        library.trireme_position_format(reply._position, text, ctypes.c_size_t(96), None)
        self.assertEqual(CommandPosition.parse(text.value.decode()), reply.position)
        self.assertEqual((entry.position.slot, entry.position.index, entry.position.number), (reply.position.slot, reply.position.index, 0))
        self.assertEqual(CommandPosition.parse(str(reply.position)), reply.position)
        self.assertEqual(FeedPosition.parse(str(entry.position)), entry.position)
        library.trireme_version.restype = ctypes.c_char_p
        self.assertEqual(library.trireme_version().decode(), importlib.metadata.version("trireme"))
        self.assertEqual(reply.position.cluster, os.environ["CLUSTER"])
        start_of_slot = CommandPosition(reply.position.cluster, reply.position.slot, 2**32 - 2)
        self.assertLess(start_of_slot, reply.position)
        self.assertTrue(FeedPosition.after(start_of_slot) < entry.position < FeedPosition.after(reply.position))
        library.trireme_code_name.restype = ctypes.c_char_p
        for number in range(1, 100):
            self.assertEqual(library.trireme_code_name(number).decode().upper(), Code(number).name.replace("_", ""))

    def test_wrong_arguments_send_nothing(self) -> None:
        client = self.client
        for call, words in (
            ("client.submit('text')", "encode it"), ("client.submit(8)", "must be bytes"), ("client.submit_many(add(1))", "list of bytes"),
            ("client.submit_many([add(1), 'text'])", "encode it"), ("client.submit(add(1), deadline=-1)", "0 seconds or more"),
            ("client.submit(add(1), timeout=float('nan'))", "0 seconds or more"), ("client.read(b'', 'local')", "Strength"),
            ("client.submit(add(1), deadline=datetime.datetime.now())", "time zone"), ("client.subscribe('1:2:3')", "FeedPosition.parse"),
            ("FeedPosition.parse(str(client.read().position))", "not a position"), ("trireme.Client(('host', 1))", "host:port"),
            ("trireme.Client(Settings(ADDRESS, secret='a\\0b'))", "NUL"), ("trireme.Client(Settings(ADDRESS, tls=True))", "trireme.TLS"),
        ):
            with self.subTest(call), self.assertRaisesRegex((TypeError, ValueError), words):
                eval(call, globals(), {"client": client})
        self.assertEqual(self.added(), 0)

    def test_a_timeout_says_whether_the_command_was_sent(self) -> None:
        with trireme.Client(NARROW) as client:
            with replica_stopped():
                with self.fails(trireme.OutcomeUnknown, Code.OUTCOME_UNKNOWN):
                    while True:  # On a busy machine the time may be up before the command is sent.
                        with contextlib.suppress(trireme.Refused):
                            client.submit(add(1), timeout=0.1)
                with self.fails(trireme.Refused, Code.NOT_SUBMITTED):
                    client.submit(add(2), timeout=0.01)
            self.assertEqual(total(client.submit(add(4))), total(self.before) + 5)

    def test_ctrl_c_ends_a_wait(self) -> None:
        self.addCleanup(signal.signal, signal.SIGALRM, signal.signal(signal.SIGALRM, signal.default_int_handler))
        events = self.client.subscribe(self.before.position)
        with replica_stopped():
            for wait in (self.client.read, lambda: next(events), lambda: trireme.Client(ADDRESS)):
                with self.assertRaises(KeyboardInterrupt):
                    signal.setitimer(signal.ITIMER_REAL, 0.1)
                    wait()  # type: ignore[operator]
        self.client.submit(add(7))
        self.assertEqual(event(next(events))[1], 7)

    def test_a_caller_polls_for_its_lone_request_itself(self) -> None:
        threads, poll = set(), _handle.Handle.poll

        def noting(handle: _handle.Handle, timeout_ms: int) -> list[_handle.Completion]:
            if completions := poll(handle, timeout_ms):
                threads.add(threading.current_thread())
            return completions
        with unittest.mock.patch.object(_handle.Handle, "poll", noting):
            for _ in range(200):
                self.client.submit(add(1))
        self.assertIn(threading.current_thread(), threads)
        self.assertEqual(self.added(), 200)

    def test_a_signal_handler_may_use_the_client_whose_call_it_interrupts(self) -> None:
        replies = []

        def handle(*_: object) -> None:
            replies.append(total(self.client.submit(add(1), timeout=30)))
            if len(replies) < 600:
                signal.setitimer(signal.ITIMER_REAL, (1 + len(replies) * 37 % 900) / 1e6)
        self.addCleanup(signal.signal, signal.SIGALRM, signal.signal(signal.SIGALRM, handle))
        signal.setitimer(signal.ITIMER_REAL, 0.001)
        while len(replies) < 700:
            replies.append(total(self.client.submit(add(1), timeout=30)))
        signal.setitimer(signal.ITIMER_REAL, 0)
        self.assertEqual(sorted(reply - total(self.before) for reply in replies), list(range(1, len(replies) + 1)))

    def test_a_signal_handler_may_wait_for_a_thread_that_uses_the_client(self) -> None:
        replies = []

        def handle(*_: object) -> None:
            other = threading.Thread(target=lambda: replies.append(self.client.submit(add(0))), daemon=True)
            other.start()
            other.join(60)
            self.assertFalse(other.is_alive())
        self.addCleanup(signal.signal, signal.SIGALRM, signal.signal(signal.SIGALRM, handle))
        count = 0
        for number in range(5):
            signal.setitimer(signal.ITIMER_REAL, 0.01)
            while len(replies) == number:
                self.client.submit(add(1))
                count += 1
        self.assertEqual(self.added(), count)

    def test_the_session_outlasts_a_program_that_makes_no_call(self) -> None:
        with trireme.Client(Settings(ADDRESS, session_idle=3, renews_session=False)) as client:
            client.submit(add(1))
            time.sleep(4)
            client.submit(add(1))
        events = self.client.subscribe(self.before.position)
        self.assertEqual(next(events).session, next(events).session)

    def test_waiting_commands_do_not_pass_one_that_an_ended_session_refuses(self) -> None:
        with trireme.Client(Settings(ADDRESS, outstanding=1, session_idle=1)) as client:
            before = total(client.submit(add(0)))
            with replica_stopped():
                time.sleep(1.3)
            with self.assertRaises(trireme.BatchError) as caught:
                client.submit_many([add(1)] * 5)
            self.assertEqual([getattr(outcome, "code", None) for outcome in caught.exception.outcomes], [Code.SESSION_ENDED] * 5)
            self.assertEqual(total(client.submit(add(0))), before)

    def test_a_slow_consumer_has_bounded_memory(self) -> None:
        slow = self.client.subscribe(self.before.position, buffer_bytes=100_000)
        fast = self.client.subscribe(self.before.position)
        self.client.submit_many(map(add, range(3_000)))
        expected = [next(fast).value for _ in range(3_000)]
        gc.collect()
        self.assertLess(sum(isinstance(item, trireme.Entry) for item in gc.get_objects()), 400)
        self.assertEqual([next(slow).value for _ in expected], expected)
        self.assertIsNone(slow.get(timeout=0.01))

    def test_a_consumer_that_is_too_late_learns_of_the_gap(self) -> None:
        self.client.submit_many([bytes(10_000)] * 300)

        def resumes_at_the_oldest() -> bool:
            with self.assertRaises(trireme.Trimmed) as caught:
                next(self.client.subscribe(self.before.position, feed=Feed.COMMANDS))
            try:
                after_the_gap = next(self.client.subscribe(caught.exception.oldest, feed=Feed.COMMANDS))
            except trireme.Trimmed:
                return False
            return after_the_gap.position == next(self.client.subscribe(Start.OLDEST_KEPT, feed=Feed.COMMANDS)).position

        # The journal may let more go between the subscriptions.
        self.assertTrue(any(resumes_at_the_oldest() for _ in range(3)))

    def test_a_hold_keeps_commands_for_a_later_consumer(self) -> None:
        hold = trireme.Hold(ADDRESS, "audit", bound_bytes=1 << 20, feed=Feed.COMMANDS)
        self.addCleanup(hold.release)
        hold.keep(self.before.position)
        position = self.client.submit(b"first").position
        self.client.submit(b"second")
        asyncio.run(trireme.AsyncHold(ADDRESS, "audit", bound_bytes=1 << 20, feed=Feed.COMMANDS).keep(position))
        self.assertEqual(next(self.client.subscribe(position, feed=Feed.COMMANDS)).value, b"second")
        with self.fails(trireme.Error, Code.WRONG_CLUSTER):
            hold.keep(CommandPosition("f" * 32, 1, 0))

    def test_the_name_of_a_hold_is_utf8_in_any_locale(self) -> None:
        code = f"import trireme; trireme.Hold({ADDRESS!r}, 'caf\\xe9', bound_bytes=1 << 20, feed=trireme.Feed.COMMANDS).release()"
        result = run_python(code, LC_ALL="C", PYTHONUTF8="0")
        self.assertEqual((result.returncode, result.stderr), (0, ""))

    def test_the_newest_commands(self) -> None:
        self.client.submit(b"earlier")
        commands = self.client.subscribe(Start.NEWEST, feed=Feed.COMMANDS)
        while not (entry := commands.get(timeout=0.05)):
            self.client.submit(b"later")
        self.assertEqual(entry.value, b"later")
        self.assertAlmostEqual(entry.time_us / 1e6, time.time(), delta=600)

    def test_closing(self) -> None:
        ended, open_one = self.client.subscribe(self.before.position), self.client.subscribe(self.before.position)
        threading.Timer(0.05, ended.close).start()
        self.assertEqual(list(ended), [])
        self.client.close()
        for call in (self.client.read, lambda: next(open_one), lambda: next(self.client.subscribe(Start.FIRST))):
            with self.fails(trireme.Refused, Code.STOPPED):
                call()  # type: ignore[operator]

    def test_a_dropped_client_frees_its_thread_and_descriptors(self) -> None:
        descriptors, threads = len(os.listdir("/proc/self/fd")), set(threading.enumerate())
        trireme.Client(ADDRESS).read()
        self.assertLessEqual(set(threading.enumerate()), threads)
        self.assertLessEqual(len(os.listdir("/proc/self/fd")), descriptors)

    def test_a_replica_that_does_not_answer(self) -> None:
        settings = Settings(ADDRESS, connect_timeout=0.1)
        with replica_stopped():
            with self.assertRaisesRegex(trireme.Refused, f"within 0.1 s.*{ADDRESS}"):
                trireme.Client(settings)
            with self.assertRaisesRegex(trireme.Refused, f"within 0.1 s.*{ADDRESS}"):
                asyncio.run(trireme.AsyncClient(settings).connect())

    def test_fork_and_exit(self) -> None:
        done = run_python(f"""if True:
            import asyncio, os, sys, trireme
            client = trireme.Client(trireme.Settings({ADDRESS!r}, renews_session=False))
            client.submit({add(1)!r})
            if os.fork() == 0:
                for call in (client.read, lambda: trireme.Client({ADDRESS!r})):
                    try:
                        call()
                    except trireme.Error as error:
                        print(error)
                sys.exit()
            os.wait()
            client.submit({add(1)!r})
            events = client.subscribe(trireme.Start.NEWEST)
            left_open = asyncio.run(trireme.AsyncClient({ADDRESS!r}).connect())
            """, PYTHONWARNINGS="ignore::DeprecationWarning")
        self.assertEqual((done.returncode, done.stderr, done.stdout.count("was forked")), (0, "", 2))
        self.assertEqual(self.added(), 2)

    def test_a_missing_library(self) -> None:
        done = run_python(f"import trireme; trireme.Client({ADDRESS!r})", TRIREME_LIBRARY="/none/libtrireme.so")
        self.assertRegex(done.stderr.splitlines()[-1], "cannot be loaded.*/none/libtrireme.so.*make install")


class AsyncTests(Case, unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self) -> None:
        asyncio.get_running_loop().set_debug(False)
        self.client = await trireme.AsyncClient(Settings(ADDRESS, connect_timeout=60)).connect()
        self.addAsyncCleanup(self.client.close)
        self.before = await self.client.read()

    async def test_tasks_share_a_batch(self) -> None:
        with unittest.mock.patch.object(_handle.Handle, "send", autospec=True, side_effect=_handle.Handle.send) as send:
            replies = await asyncio.gather(*(self.client.submit(add(1)) for _ in range(1_000)))
        self.assertEqual(send.call_count, 1)
        self.assertEqual(sorted(total(reply) - total(self.before) for reply in replies), list(range(1, 1_001)))

    async def test_cancellation_and_timeouts(self) -> None:
        async with trireme.AsyncClient(NARROW) as client:
            events = client.subscribe(self.before.position)
            await client.read()
            unsent = asyncio.create_task(client.submit(add(16)))
            await asyncio.sleep(0)
            unsent.cancel()
            with replica_stopped():
                for wait in (client.submit(add(1)), client.submit(add(2)), anext(events)):
                    with self.assertRaises(asyncio.TimeoutError):
                        await asyncio.wait_for(wait, 0.05)
                with self.fails(trireme.Refused, Code.NOT_SUBMITTED):
                    await client.submit(add(4), timeout=0.01)
            self.assertEqual(total(await client.submit(add(8))), total(self.before) + 9)
            self.assertEqual([event(await anext(events))[1] for _ in range(2)], [1, 8])

    async def test_closing_waits_for_requests(self) -> None:
        task = asyncio.create_task(self.client.submit(add(1)))
        await asyncio.sleep(0)
        await self.client.close(timeout=60)
        self.assertEqual(total(await task), total(self.before) + 1)
        with self.fails(trireme.Refused, Code.STOPPED):
            await self.client.read()

    async def test_closing_gives_up_after_its_timeout(self) -> None:
        with replica_stopped():
            task = asyncio.create_task(self.client.submit(b"no amount"))
            await asyncio.sleep(0)
            await self.client.close(timeout=0.05)
            with self.assertRaises((trireme.OutcomeUnknown, trireme.Refused)):
                await task

    async def test_no_connection_and_another_loop(self) -> None:
        with self.assertRaisesRegex(trireme.Error, "not connected"):
            await trireme.AsyncClient(ADDRESS).read()
        with self.assertRaisesRegex(trireme.Error, "belongs to the event loop"):
            await asyncio.to_thread(lambda: asyncio.run(self.client.read()))
