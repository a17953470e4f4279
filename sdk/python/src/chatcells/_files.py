"""The bytes of attachments: request bodies that stream, and the calls to signed URLs."""

import io
from collections.abc import AsyncIterable, AsyncIterator, Iterable, Iterator
from typing import IO

import anyio.to_thread
import httpx

from . import models as m
from ._call import Call
from .errors import TransportError

CHUNK_LEN = 256 << 10

type Content = bytes | IO[bytes] | Iterable[bytes]
type AsyncContent = Content | AsyncIterable[bytes]


class Source:
    """What an upload reads. Bytes and seekable files know their size, and each attempt reads them from the same position."""

    def __init__(self, content: AsyncContent, size: int | None) -> None:
        if isinstance(content, str | io.TextIOBase) or not isinstance(content, Iterable | AsyncIterable):
            raise TypeError("content must be bytes, a file that is open in binary mode, or an iterable of bytes")
        self._content = io.BytesIO(content) if isinstance(content, bytes | bytearray | memoryview) else content
        # By its methods, because the wrappers of `tempfile` and of web frameworks have no common base class.
        self._read = getattr(self._content, "read", None) if isinstance(self._content, Iterable) else None
        self._seek = getattr(self._content, "seek", None) if self._read and getattr(self._content, "seekable", bool)() else None
        if self._seek:
            self._start = self._seek(0, io.SEEK_CUR)
            remaining = self._seek(0, io.SEEK_END) - self._start
            self._seek(self._start)
            if size not in (None, remaining):
                raise ValueError(f"size is {size}, but the content has {remaining} bytes")
            size = remaining
        if size is None:
            raise ValueError("pass size, because the content is not bytes or a seekable file")
        self.size = size

    def call(self, url: str, body: Iterable[bytes] | AsyncIterable[bytes]) -> Call[m.Uploaded]:
        headers = {"Content-Length": str(self.size), "Content-Type": "application/octet-stream"}
        return Call("PUT", _signed(url), stream=body, headers=headers, signed=True, repeatable=self._seek is not None)

    def __iter__(self) -> Iterator[bytes]:
        count = _Count(self.size)
        yield from map(count.add, self._chunks())
        count.finish()

    async def chunks(self) -> AsyncIterator[bytes]:
        """Reads a blocking source in a worker thread."""
        count = _Count(self.size)
        if isinstance(self._content, Iterable):
            chunks = self._chunks()
            while (chunk := await anyio.to_thread.run_sync(lambda: next(chunks, None))) is not None:
                yield count.add(chunk)
        else:
            async for chunk in self._content:
                yield count.add(chunk)
        count.finish()

    def _chunks(self) -> Iterator[bytes]:
        if not isinstance(self._content, Iterable):
            raise TypeError("an asynchronous iterable needs AsyncClient")
        if self._seek:
            self._seek(self._start)
        read = self._read
        return iter(lambda: read(CHUNK_LEN), b"") if read else iter(self._content)


class AsyncBody:
    """A `Source` that is only asynchronously iterable, as httpx requires."""

    def __init__(self, source: Source) -> None:
        self._source = source

    def __aiter__(self) -> AsyncIterator[bytes]:
        return self._source.chunks()


class _Count:
    def __init__(self, size: int) -> None:
        self._size, self._seen = size, 0

    def add(self, chunk: bytes) -> bytes:
        self._seen += len(chunk)
        if self._seen > self._size:
            raise ValueError(f"size is {self._size}, but the content has more bytes")
        return chunk

    def finish(self) -> None:
        if self._seen < self._size:
            raise ValueError(f"size is {self._size}, but the content has {self._seen} bytes")


def download_call(link: m.FileLink, start: int) -> Call[None]:
    if not 0 <= start < link["size"]:
        raise ValueError(f"start must be at least 0 and less than the file's size of {link['size']}")
    headers = {"Accept-Encoding": "identity"} | ({"Range": f"bytes={start}-"} if start else {})
    return Call("GET", _signed(link["url"]), headers=headers, signed=True)


def check_range(response: httpx.Response, start: int) -> None:
    if start and response.status_code != httpx.codes.PARTIAL_CONTENT:
        raise TransportError("the server ignored the range of a download")


def _signed(url: str) -> str:
    if not url.startswith("/"):
        raise ValueError("url must be the path and query that the server returned")
    return url
