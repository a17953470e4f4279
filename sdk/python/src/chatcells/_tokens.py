"""Signs user tokens with the cluster's shared secret."""

import base64
import hmac
import json
import time
import unicodedata

from ._call import present

USER_LEN_MAX = 128
TTL_MAX_MS = 366 * 24 * 60 * 60 * 1000


def sign_token(
    secret: str, user: str, *, ttl_ms: int = 3_600_000, issuer: str | None = None, audience: str | None = None, user_claim: str = "sub"
) -> str:
    """Returns an HS256 JSON Web Token for `user`, without a request.

    `secret` is the text of the cluster's token key. Pass `issuer`, `audience` and `user_claim` if `spec.tokens` sets them.
    """
    key = secret.lstrip("\ufeff").strip().encode()
    if not key:
        raise ValueError("secret must not be empty")
    if not 1 <= len(user.encode()) <= USER_LEN_MAX or any(unicodedata.category(char) == "Cc" for char in user):
        raise ValueError(f"user must be 1 to {USER_LEN_MAX} bytes without control characters")
    if not 1000 <= ttl_ms <= TTL_MAX_MS:
        raise ValueError("ttl_ms must be between 1 second and 366 days")
    now = int(time.time())
    claims = {user_claim: user, "iat": now, "exp": now + ttl_ms // 1000} | present(iss=issuer, aud=audience)
    signed = b".".join(_encode(json.dumps(part, separators=(",", ":")).encode()) for part in ({"alg": "HS256", "typ": "JWT"}, claims))
    return (signed + b"." + _encode(hmac.digest(key, signed, "sha256"))).decode()


def _encode(data: bytes) -> bytes:
    return base64.urlsafe_b64encode(data, padded=False)
