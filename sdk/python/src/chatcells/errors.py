"""The exceptions of the SDK. An invalid argument that cannot be sent at all is a `ValueError` or a `TypeError`."""

from collections.abc import Mapping
from typing import Any


class ChatcellsError(Exception):
    """The base of all exceptions of the SDK."""

    temp: bool = False
    """The same request may succeed later. The outcome of a write is unknown."""
    retry_after: float | None = None
    """The pause that the server requested, in seconds."""
    idempotency_key: str | None = None
    """Pass this key to repeat the failed call safely."""


class TransportError(ChatcellsError):
    """There was no complete, readable response."""


class VerificationError(ChatcellsError):
    """A webhook or hook request is not authentic. Respond with 401."""


class ApiError(ChatcellsError):
    """An error response. `problem` is its RFC 9457 document, and is empty if a proxy sent something else."""

    def __init__(self, status: int, problem: Mapping[str, Any]) -> None:
        super().__init__(status, problem)
        self.status = status
        self.problem = problem
        self.name: str = problem.get("name", "unknown")
        self.detail: str = problem.get("detail", "the response is not a problem document")
        self.temp = bool(problem.get("temp", status in (429, 502, 503, 504)))

    def __str__(self) -> str:
        return f"{self.status} {self.name}: {self.detail}"


class BadRequest(ApiError):
    """400: a value is invalid, or the feature is not configured."""


class Unauthorized(ApiError):
    """401: the API key is unknown or revoked."""


class Forbidden(ApiError):
    """403: `name` is `scope`, `denied` or `blocked`."""


class NotFound(ApiError):
    """404: the object does not exist, or the named user is not a member."""


class Conflict(ApiError):
    """409: `name` is `conflict`, or `mid_reuse` if the idempotency key was used with other arguments."""

    @property
    def head(self) -> int | None:
        """The conversation's newest `cseq`, after a refused import."""
        return self.problem.get("head")

    @property
    def at(self) -> int | None:
        """The bytes of a stream that the server has, after a delta that would leave a gap. `None` if the stream has ended."""
        return self.problem.get("at")


class TooLarge(ApiError):
    """413: a size limit was exceeded."""


class RateLimited(ApiError):
    """429: a rate or concurrency limit was reached."""


class Unavailable(ApiError):
    """503: the cell has no leader or no room, or the feature awaits the end of an upgrade."""
