"""Backend SDK for Chatcells: the server API, token signing and webhook verification."""

from . import models
from ._client import AsyncClient, Client
from ._streams import AsyncMessageStream, MessageStream
from ._tokens import sign_token
from ._webhooks import Verifier, allow, reject, replace
from .errors import (
    ApiError,
    BadRequest,
    ChatcellsError,
    Conflict,
    Forbidden,
    NotFound,
    RateLimited,
    TooLarge,
    TransportError,
    Unauthorized,
    Unavailable,
    VerificationError,
)

__all__ = [
    "ApiError",
    "AsyncClient",
    "AsyncMessageStream",
    "BadRequest",
    "ChatcellsError",
    "Client",
    "Conflict",
    "Forbidden",
    "MessageStream",
    "NotFound",
    "RateLimited",
    "TooLarge",
    "TransportError",
    "Unauthorized",
    "Unavailable",
    "VerificationError",
    "Verifier",
    "allow",
    "models",
    "reject",
    "replace",
    "sign_token",
]
