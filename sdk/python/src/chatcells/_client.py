"""The two clients: the I/O around the routes."""

import os
import ssl
import time
from collections.abc import AsyncGenerator, AsyncIterator, Iterable, Iterator, Mapping
from contextlib import aclosing, asynccontextmanager, contextmanager
from typing import Any, Self

import anyio
import httpx

from . import models as m
from ._binding import Awaiting, Blocking
from ._call import VISIBLE_ASCII, Attempts, Call, Lines
from ._files import AsyncBody, AsyncContent, Content, Source, check_range, download_call
from ._routes import Routes
from ._routes.moderation import report_file_call
from ._routes.users import export_call
from ._streams import AsyncMessageStream, MessageStream, placeholder
from .errors import ChatcellsError

# The server responds within 15 s.
TIMEOUT_S = 20.0
RETRIES = 5

type CaFile = str | os.PathLike[str] | None


class Client(Routes, Blocking):
    """A client of the server API. Threads can share one.

    `url` is the API's address, such as `http://demo-api:8090`, and `key` is an API key. `ca_file` is a PEM bundle that replaces the
    default roots. `timeout` limits each connect, read and write, in seconds. After a network failure or a temporary error, a call is
    repeated up to `retries` times with the same idempotency key.
    """

    def __init__(self, url: str, key: str, *, ca_file: CaFile = None, timeout: float = TIMEOUT_S, retries: int = RETRIES) -> None:
        self._http = httpx.Client(**_http_options(url, key, ca_file))
        self._timeout = timeout
        self._retries = retries

    @contextmanager
    def open_stream(
        self,
        sender: str,
        body: Mapping[str, Any] | None = None,
        *,
        conv: str | None = None,
        user: str | None = None,
        re: int | None = None,
        system: bool = False,
        files: Iterable[str] | None = None,
        push: m.Push | None = None,
        idempotency_key: str | None = None,
    ) -> Iterator[MessageStream]:
        """Sends `body` as a placeholder, whose `text` the stream then writes piece by piece. Use it in a `with` statement.

        The end of the block stores the text, unless you have called `finish`. An exception stores the text so far.
        """
        body = placeholder(body)
        sent = self.send(
            sender, body, conv=conv, user=user, re=re, system=system, files=files, push=push, stream=True, idempotency_key=idempotency_key
        )
        stream = MessageStream(self, sent, body)
        try:
            yield stream
        except BaseException:
            stream._abandon()
            raise
        stream._close()

    def export_user(self, user: str) -> Iterator[dict[str, Any]]:
        """Streams the records of a user's export. It raises `TransportError` if the export breaks off; start again in that case."""
        attempts, lines = Attempts(export_call(user), self._http, self._timeout, self._retries), Lines()
        response = self._open(attempts)
        try:
            for chunk in response.iter_bytes():
                yield from map(attempts.parse, lines.feed(chunk))
            lines.finish()
        except httpx.RequestError as cause:
            raise attempts.error(cause) from cause
        finally:
            response.close()

    def upload_file(
        self, sender: str, name: str, content: Content, *, conv: str | None = None, user: str | None = None, size: int | None = None
    ) -> m.Attachment:
        """Reserves a file and streams its bytes. Pass the result's `file` to `send`. See `put_file` for `content` and `size`."""
        source = Source(content, size)
        reservation = self.reserve_file(sender, name, source.size, conv=conv, user=user)
        uploaded: m.Uploaded = self._send(source.call(reservation["url"], source))
        return {**uploaded, "conv": reservation["conv"], "name": name}

    def put_file(self, url: str, content: Content, *, size: int | None = None) -> m.Uploaded:
        """Streams bytes to a reservation's `url`. Content that is not bytes or a seekable file needs `size`, and is not retried."""
        source = Source(content, size)
        uploaded: m.Uploaded = self._send(source.call(url, source))
        return uploaded

    def download_file(self, conv: str, file: str, *, start: int = 0) -> Iterator[bytes]:
        """Streams a file from the offset `start`. It raises `TransportError` if the download breaks off; continue with `start`."""
        yield from self._download(download_call(self.get_file(conv, file), start), start)

    def download_report_file(self, report: str, file: str) -> Iterator[bytes]:
        """Streams one of a report's `files`, even if the message has been deleted. It raises `TransportError` if that breaks off."""
        return self._download(report_file_call(report, file))

    def close(self) -> None:
        self._http.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _send(self, call: Call[Any]) -> Any:
        attempts = Attempts(call, self._http, self._timeout, self._retries)
        while True:
            try:
                return attempts.result(self._http.send(attempts.request))
            except (ChatcellsError, httpx.RequestError) as cause:
                time.sleep(attempts.pause_after(cause))

    def _download(self, call: Call[None], start: int = 0) -> Iterator[bytes]:
        attempts = Attempts(call, self._http, self._timeout, self._retries)
        response = self._open(attempts, follow_redirects=True)
        try:
            check_range(response, start)
            yield from response.iter_bytes()
        except httpx.RequestError as cause:
            raise attempts.error(cause) from cause
        finally:
            response.close()

    def _open(self, attempts: Attempts, *, follow_redirects: bool = False) -> httpx.Response:
        while True:
            try:
                response = self._http.send(attempts.request, stream=True, follow_redirects=follow_redirects)
                if not response.is_success:
                    response.read()
                attempts.check(response)
                return response
            except (ChatcellsError, httpx.RequestError) as cause:
                time.sleep(attempts.pause_after(cause))


class AsyncClient(Routes, Awaiting):
    """Like `Client`, for asyncio and Trio. Await each call, and use `async for` with the iterators."""

    def __init__(self, url: str, key: str, *, ca_file: CaFile = None, timeout: float = TIMEOUT_S, retries: int = RETRIES) -> None:
        self._http = httpx.AsyncClient(**_http_options(url, key, ca_file))
        self._timeout = timeout
        self._retries = retries

    @asynccontextmanager
    async def open_stream(
        self,
        sender: str,
        body: Mapping[str, Any] | None = None,
        *,
        conv: str | None = None,
        user: str | None = None,
        re: int | None = None,
        system: bool = False,
        files: Iterable[str] | None = None,
        push: m.Push | None = None,
        idempotency_key: str | None = None,
    ) -> AsyncIterator[AsyncMessageStream]:
        """Like `Client.open_stream`, for `async with`. A cancellation also stores the text so far."""
        body = placeholder(body)
        sent = await self.send(
            sender, body, conv=conv, user=user, re=re, system=system, files=files, push=push, stream=True, idempotency_key=idempotency_key
        )
        stream = AsyncMessageStream(self, sent, body)
        try:
            yield stream
        except BaseException:
            await stream._abandon()
            raise
        await stream._close()

    async def export_user(self, user: str) -> AsyncIterator[dict[str, Any]]:
        """Streams the records of a user's export. It raises `TransportError` if the export breaks off; start again in that case."""
        attempts, lines = Attempts(export_call(user), self._http, self._timeout, self._retries), Lines()
        response = await self._open(attempts)
        try:
            async for chunk in response.aiter_bytes():
                for line in lines.feed(chunk):
                    yield attempts.parse(line)
            lines.finish()
        except httpx.RequestError as cause:
            raise attempts.error(cause) from cause
        finally:
            await response.aclose()

    async def upload_file(
        self, sender: str, name: str, content: AsyncContent, *, conv: str | None = None, user: str | None = None, size: int | None = None
    ) -> m.Attachment:
        """Reserves a file and streams its bytes. Pass the result's `file` to `send`. See `put_file` for `content` and `size`."""
        source = Source(content, size)
        reservation = await self.reserve_file(sender, name, source.size, conv=conv, user=user)
        uploaded: m.Uploaded = await self._send(source.call(reservation["url"], AsyncBody(source)))
        return {**uploaded, "conv": reservation["conv"], "name": name}

    async def put_file(self, url: str, content: AsyncContent, *, size: int | None = None) -> m.Uploaded:
        """Streams bytes to a reservation's `url`. Content that is not bytes or a seekable file needs `size`, and is not retried."""
        source = Source(content, size)
        uploaded: m.Uploaded = await self._send(source.call(url, AsyncBody(source)))
        return uploaded

    async def download_file(self, conv: str, file: str, *, start: int = 0) -> AsyncIterator[bytes]:
        """Streams a file from the offset `start`. It raises `TransportError` if the download breaks off; continue with `start`."""
        async with aclosing(self._download(download_call(await self.get_file(conv, file), start), start)) as chunks:
            async for chunk in chunks:
                yield chunk

    def download_report_file(self, report: str, file: str) -> AsyncIterator[bytes]:
        """Streams one of a report's `files`, even if the message has been deleted. It raises `TransportError` if that breaks off."""
        return self._download(report_file_call(report, file))

    async def aclose(self) -> None:
        await self._http.aclose()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()

    async def _send(self, call: Call[Any]) -> Any:
        attempts = Attempts(call, self._http, self._timeout, self._retries)
        while True:
            try:
                return attempts.result(await self._http.send(attempts.request))
            except (ChatcellsError, httpx.RequestError) as cause:
                await anyio.sleep(attempts.pause_after(cause))

    async def _download(self, call: Call[None], start: int = 0) -> AsyncGenerator[bytes]:
        attempts = Attempts(call, self._http, self._timeout, self._retries)
        response = await self._open(attempts, follow_redirects=True)
        try:
            check_range(response, start)
            async for chunk in response.aiter_bytes():
                yield chunk
        except httpx.RequestError as cause:
            raise attempts.error(cause) from cause
        finally:
            await response.aclose()

    async def _open(self, attempts: Attempts, *, follow_redirects: bool = False) -> httpx.Response:
        while True:
            try:
                response = await self._http.send(attempts.request, stream=True, follow_redirects=follow_redirects)
                if not response.is_success:
                    await response.aread()
                attempts.check(response)
                return response
            except (ChatcellsError, httpx.RequestError) as cause:
                await anyio.sleep(attempts.pause_after(cause))


def _http_options(url: str, key: str, ca_file: CaFile) -> dict[str, Any]:
    try:
        base = httpx.URL(url)
    except httpx.InvalidURL as cause:
        raise ValueError(f"url is invalid: {cause}") from cause
    if base.scheme not in ("http", "https") or not base.host or base.query or base.fragment or base.userinfo:
        raise ValueError("url must be an http or https address without credentials or a query, such as http://127.0.0.1:8090")
    # A key that was read from a file often ends with a line break.
    key = key.strip()
    if not VISIBLE_ASCII.fullmatch(key):
        raise ValueError("key must be an API key, as `chatctl keys create` prints it")
    verify = True if ca_file is None else ssl.create_default_context(cafile=ca_file)
    return {"base_url": base, "headers": {"Authorization": f"Bearer {key}"}, "verify": verify}
