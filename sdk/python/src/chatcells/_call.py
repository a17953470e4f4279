"""One API call as data, and the decisions about its responses. The synchronous and asynchronous clients add only the I/O."""

import json
import random
import re
import ssl
import time
import uuid
from collections.abc import AsyncIterable, Iterable, Mapping
from dataclasses import dataclass, field
from email.utils import parsedate_to_datetime
from typing import Any
from urllib.parse import quote

import httpx

from . import errors
from .errors import ApiError, ChatcellsError, NotFound, TransportError

BACKOFF_FIRST_S = 0.25
BACKOFF_MAX_S = 8.0
# A call that would have to wait longer fails, and the error has `retry_after`.
RETRY_AFTER_MAX_S = 60.0
VISIBLE_ASCII = re.compile(r"[!-~]{1,255}")

ERRORS: dict[int, type[ApiError]] = {
    400: errors.BadRequest,
    401: errors.Unauthorized,
    403: errors.Forbidden,
    404: errors.NotFound,
    409: errors.Conflict,
    413: errors.TooLarge,
    429: errors.RateLimited,
    503: errors.Unavailable,
}


@dataclass(frozen=True)
class Call[T]:
    """A request whose response is a `T`."""

    method: str
    path: str
    body: Mapping[str, Any] | None = None
    query: Mapping[str, Any] = field(default_factory=dict)
    idempotency_key: str | None = None
    # How long the server may hold the request, in addition to the client's timeout.
    wait_s: float = 0
    # A 404 after an attempt with an unknown outcome means that this attempt has succeeded.
    removes: bool = False
    # Bytes in place of a JSON `body`.
    stream: Iterable[bytes] | AsyncIterable[bytes] | None = None
    headers: Mapping[str, str] = field(default_factory=dict)
    # The path has its own signature, so the request does not get the API key.
    signed: bool = False
    # False if the stream can be read only once.
    repeatable: bool = True

    def __str__(self) -> str:
        """For errors, so without a signature."""
        return f"{self.method} {self.path.partition('?')[0]}"


def path(*segments: str | int) -> str:
    """Joins percent-encoded segments. Dots are encoded in `.` and `..`, which httpx would otherwise resolve."""
    encoded = []
    for segment in segments:
        if not isinstance(segment, str | int):
            raise TypeError(f"an ID must be a string or an integer, not {type(segment).__name__}")
        if segment == "":
            raise ValueError("an ID must not be empty")
        text = quote(str(segment), safe="")
        encoded.append(text.replace(".", "%2E") if text in (".", "..") else text)
    return "/v1/" + "/".join(encoded)


def present(**fields: Any) -> dict[str, Any]:
    return {name: value for name, value in fields.items() if value is not None}


def key_or_random(key: str | None) -> str:
    if key is None:
        return str(uuid.uuid7())
    if not VISIBLE_ASCII.fullmatch(key):
        raise ValueError("idempotency_key must be 1 to 255 visible ASCII characters")
    return key


class Attempts:
    """The attempts of one call. All of them send the same bytes and the same idempotency key."""

    def __init__(self, call: Call[Any], http: httpx.Client | httpx.AsyncClient, timeout: float, retries: int) -> None:
        self._call = call
        self._retries = retries if call.repeatable else 0
        self._failures = 0
        self._may_have_run = False
        headers = present(**{"Idempotency-Key": call.idempotency_key}, **call.headers)
        content: bytes | Iterable[bytes] | AsyncIterable[bytes] | None = call.stream
        if call.body is not None:
            headers["Content-Type"] = "application/json"
            content = json.dumps(call.body, ensure_ascii=False, allow_nan=False, separators=(",", ":")).encode()
        self.request = http.build_request(
            call.method, call.path, params=call.query or None, headers=headers, content=content, timeout=timeout + call.wait_s
        )
        if call.signed:
            del self.request.headers["Authorization"]

    def check(self, response: httpx.Response) -> None:
        """Raises the error of a response. An unsuccessful response must have been read."""
        if response.is_success:
            return
        try:
            problem = response.json()
        except ValueError:
            problem = None
        error = ERRORS.get(response.status_code, ApiError)(response.status_code, problem if isinstance(problem, dict) else {})
        error.retry_after = _retry_after(response.headers.get("Retry-After"))
        raise error

    def result(self, response: httpx.Response) -> Any:
        """Returns the JSON of a response, or `None` in place of `{}`."""
        try:
            self.check(response)
        except NotFound:
            if self._call.removes and self._may_have_run:
                return None
            raise
        return self.parse(response.content) or None

    def parse(self, content: bytes) -> Any:
        try:
            return json.loads(content)
        except ValueError as cause:
            raise TransportError(f"{self._call}: the response is not JSON") from cause

    def pause_after(self, cause: ChatcellsError | httpx.RequestError) -> float:
        """Returns the seconds until the next attempt, or raises the call's error."""
        error = self.error(cause)
        if not error.temp or self._failures >= self._retries or (error.retry_after or 0) > RETRY_AFTER_MAX_S:
            raise error
        self._may_have_run |= not isinstance(cause, errors.RateLimited | httpx.ConnectError)
        backoff = min(BACKOFF_FIRST_S * 2.0 ** min(self._failures, 16), BACKOFF_MAX_S)
        self._failures += 1
        return max(error.retry_after or 0, backoff * random.uniform(0.5, 1))

    def error(self, cause: ChatcellsError | httpx.RequestError) -> ChatcellsError:
        if isinstance(cause, ChatcellsError):
            error = cause
        else:
            error = TransportError(f"{self._call} failed: {str(cause) or type(cause).__name__}")
            error.__cause__ = cause
            error.temp = not _is_untrusted(cause)
        error.idempotency_key = self._call.idempotency_key
        return error


class Lines:
    """Splits a stream at line feeds only. `iter_lines` of httpx also splits at U+2028, which can occur in a message."""

    def __init__(self) -> None:
        self._rest = b""

    def feed(self, chunk: bytes) -> list[bytes]:
        *lines, self._rest = (self._rest + chunk).split(b"\n")
        return lines

    def finish(self) -> None:
        if self._rest:
            raise TransportError("the export ended in the middle of a record")


def _is_untrusted(error: BaseException | None) -> bool:
    return error is not None and (isinstance(error, ssl.SSLCertVerificationError) or _is_untrusted(error.__cause__ or error.__context__))


def _retry_after(header: str | None) -> float | None:
    """The server sends seconds. A proxy may send a date."""
    if header is None:
        return None
    if header.isascii() and header.isdigit():
        return float(header)
    try:
        return max(0.0, parsedate_to_datetime(header).timestamp() - time.time())
    except ValueError:
        return None
