"""Verifies the cluster's webhook and hook requests, which are signed as Standard Webhooks specifies."""

import base64
import hmac
import json
import re
import time
from collections.abc import Iterable
from typing import Any, Protocol, cast

from .errors import VerificationError
from .models import Event, HookRequest, Push, Verdict

PREFIX = "whsec_"


class Headers(Protocol):
    """A dictionary, or the header object of any web framework."""

    def items(self) -> Iterable[tuple[str, Any]]: ...


class Verifier:
    """Checks signatures against one or more `whsec_` secrets: a list, or the text of the signing file.

    A request is refused if its timestamp differs from this machine's clock by more than `tolerance` seconds.
    """

    def __init__(self, secrets: str | Iterable[str], *, tolerance: float = 300) -> None:
        self._keys = [_decode(secret.strip()) for secret in (secrets.split() if isinstance(secrets, str) else secrets)]
        if not self._keys:
            raise ValueError("secrets must not be empty")
        self._tolerance = tolerance

    def events(self, body: bytes, headers: Headers) -> list[Event]:
        """Returns the events of a webhook request. `body` must be the bytes as they were received."""
        return cast(list[Event], self._verify(body, headers, list, "a batch of events"))

    def hook(self, body: bytes, headers: Headers) -> HookRequest:
        """Returns the command of a before-send request. Respond with the JSON of `allow`, `replace` or `reject`."""
        return cast(HookRequest, self._verify(body, headers, dict, "a before-send request"))

    def _verify(self, body: bytes, headers: Headers, shape: type, description: str) -> Any:
        if not isinstance(body, bytes | bytearray):
            raise TypeError("body must be the bytes of the request, before any parsing")
        lowercase = {name.lower(): str(value) for name, value in headers.items()}
        request_id, timestamp, signatures = (_header(lowercase, f"webhook-{name}") for name in ("id", "timestamp", "signature"))
        if not re.fullmatch(r"[0-9]{1,15}", timestamp):
            raise VerificationError("the webhook-timestamp header is not a number of seconds")
        if not abs(time.time() - int(timestamp)) <= self._tolerance:
            raise VerificationError(f"the webhook-timestamp header differs from this clock by more than {self._tolerance} seconds")
        signed = f"{request_id}.{timestamp}.".encode() + body
        expected = [b"v1," + base64.b64encode(hmac.digest(key, signed, "sha256")) for key in self._keys]
        if not any(hmac.compare_digest(given, one) for given in signatures.encode().split() for one in expected):
            raise VerificationError("no signature matches a secret")
        try:
            value = json.loads(body)
        except ValueError as cause:
            raise VerificationError("the body is not JSON") from cause
        if not isinstance(value, shape):
            raise VerificationError(f"the body is not {description}")
        return value


def allow(*, push: Push | None = None) -> Verdict:
    """Lets the command proceed. `push` suppresses or overrides the notification of a `send`."""
    return {"action": "allow"} if push is None else {"action": "allow", "push": push}


def replace(body: Any, *, push: Push | None = None) -> Verdict:
    """Stores and delivers this body in place of the sender's. It applies only to `send` and `edit`."""
    return {**allow(push=push), "action": "replace", "body": body}


def reject(reason: str | None = None) -> Verdict:
    """Refuses the command. The sender sees the first 256 characters of `reason`."""
    return {"action": "reject"} if reason is None else {"action": "reject", "reason": reason}


def _header(headers: dict[str, str], name: str) -> str:
    value = headers.get(name)
    if not value or not value.isascii():
        raise VerificationError(f"the {name} header is missing or invalid")
    return value


def _decode(secret: str) -> bytes:
    text = secret.removeprefix(PREFIX).rstrip("=")
    if not secret.startswith(PREFIX) or not re.fullmatch(r"[A-Za-z0-9+/]{2,}", text) or len(text) % 4 == 1:
        raise ValueError(f"a secret must be {PREFIX} followed by base64")
    return base64.b64decode(text + "==")
