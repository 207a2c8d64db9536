"""TLS and users, against the counter at ADDRESS. The current folder has the certificates, and each user's secret."""
import asyncio
import dataclasses
import os
import pathlib
import unittest

import trireme
from counter import add, total
from trireme import TLS, Code, Settings

FILES = TLS(authority="ca.pem", certificate=pathlib.Path("client.pem"), private_key="client.key")


def settings(user: str) -> Settings:
    return Settings(os.environ["ADDRESS"], user=user, secret=pathlib.Path(f"{user}.secret").read_text().strip(), tls=FILES, connect_timeout=60)


class AccessTests(unittest.TestCase):
    def refused(self, **changes: object) -> list[trireme.Error]:
        """The errors of both clients."""
        wrong = dataclasses.replace(settings("app"), **changes)
        with self.assertRaises(trireme.Error) as blocking:
            trireme.Client(wrong)
        with self.assertRaises(trireme.Error) as with_asyncio:
            asyncio.run(trireme.AsyncClient(wrong).connect())
        return [blocking.exception, with_asyncio.exception]

    def test_a_writer_gets_in(self) -> None:
        async def with_asyncio() -> int:
            async with trireme.AsyncClient(settings("app")) as client:
                return max(map(total, await client.submit_many([add(1)] * 2_000)))

        with trireme.Client(settings("app")) as client:
            before = total(client.submit(add(1)))
        self.assertEqual(asyncio.run(with_asyncio()), before + 2_000)

    def test_a_reader_reads_and_subscribes_only(self) -> None:
        with trireme.Client(settings("app")) as writer, trireme.Client(settings("viewer")) as reader:
            before = reader.read()
            with self.assertRaises(trireme.Refused) as caught:
                reader.submit(add(1))
            self.assertEqual(caught.exception.code, Code.NOT_PERMITTED)
            self.assertEqual(total(writer.submit(add(2))), total(before) + 2)
            self.assertEqual(next(reader.subscribe(before.position)).value, add(total(before) + 2) + add(2))

    def test_a_wrong_secret_or_none(self) -> None:
        for error in self.refused(secret="not the secret") + self.refused(user=None, secret=None):
            self.assertEqual(error.code, Code.UNAUTHENTICATED, error)
            self.assertNotIn("not the secret", str(error))
        self.assertNotIn(str(settings("app").secret), repr(settings("app")))

    def test_a_wrong_authority(self) -> None:
        for error in self.refused(tls=dataclasses.replace(FILES, authority="other.pem")):
            self.assertIn("certificate", str(error))

    def test_a_wrong_client_certificate_or_none(self) -> None:
        for tls in (TLS(authority="ca.pem"), TLS(authority="ca.pem", certificate="foreign.pem", private_key="foreign.key")):
            for error in self.refused(tls=tls):
                self.assertIn("certificate", str(error))

    def test_plaintext(self) -> None:
        for error in self.refused(tls=None):
            self.assertIn("TLS", str(error))

    def test_a_missing_file(self) -> None:
        for error in self.refused(tls=TLS(authority="silence_timeout_ms.pem")):
            self.assertIn("silence_timeout_ms.pem", str(error))
