"""Webhook verification and token signing, against the `standardwebhooks` and PyJWT libraries."""

from datetime import UTC, datetime, timedelta

import jwt
import pytest
from chatcells import VerificationError, Verifier, sign_token
from standardwebhooks import Webhook
from support import OTHER_SECRET, SECRET

BODY = '[{"id":"ü"}]'.encode()
TOKEN_KEY = "k" * 32


def signed(body=BODY, secrets=(SECRET,), age=0):
    at = datetime.now(UTC) - timedelta(seconds=age)
    signatures = " ".join(Webhook(secret).sign("id1", at, body.decode()) for secret in secrets)
    return {"Webhook-Id": "id1", "Webhook-Timestamp": str(int(at.timestamp())), "Webhook-Signature": signatures}


def test_either_side_can_have_two_secrets():
    assert Verifier(f"{SECRET}\r\n{OTHER_SECRET}\n").events(BODY, signed(secrets=[OTHER_SECRET])) == [{"id": "ü"}]
    assert Verifier([SECRET]).hook(b'{"type":"mk"}', signed(b'{"type":"mk"}', [OTHER_SECRET, SECRET], age=200)) == {"type": "mk"}


def test_anything_altered_or_stale_is_refused():
    for body, headers, text in [
        (BODY + b" ", signed(), "no signature"),
        (BODY, signed(secrets=[OTHER_SECRET]), "no signature"),
        (BODY, signed() | {"Webhook-Id": "id2"}, "no signature"),
        (BODY, signed() | {"Webhook-Signature": signed()["Webhook-Signature"].replace("v1,", "v2,")}, "no signature"),
        (BODY, signed() | {"Webhook-Signature": "v1,é"}, "invalid"),
        (BODY, signed() | {"Webhook-Timestamp": "1e9"}, "not a number"),
        (BODY, signed(age=400), "differs"),
        (BODY, signed(age=-400), "differs"),
        (BODY, {}, "missing"),
        (b"{}", signed(b"{}"), "not a batch"),
    ]:
        with pytest.raises(VerificationError, match=text):
            Verifier(SECRET).events(body, headers)


@pytest.mark.parametrize("secrets", ["", [], "whsec_", "whsec_!!!!", "c2VjcmV0"])
def test_an_unusable_secret_is_refused(secrets):
    with pytest.raises(ValueError, match="secret"):
        Verifier(secrets)


def test_a_token_has_the_claims_that_the_cluster_checks():
    token = sign_token(f"\ufeff{TOKEN_KEY}\n", "zoë", ttl_ms=60_000, issuer="shop", audience="chat", user_claim="uid")
    claims = jwt.decode(token, jwt.Key.load(TOKEN_KEY, "HS256"), algorithms=["HS256"], audience="chat", issuer="shop")
    assert (claims["uid"], claims["exp"] - claims["iat"]) == ("zoë", 60)
    for secret, user, ttl_ms in [(" ", "a", 1000), ("k", "", 1000), ("k", "a\n", 1000), ("k", "é" * 65, 1000), ("k", "a", 60)]:
        with pytest.raises(ValueError):
            sign_token(secret, user, ttl_ms=ttl_ms)
