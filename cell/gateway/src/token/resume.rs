//! Resume tokens: `rt1.<payload>.<signature>`, both base64url. The cluster signs them, so that a reconnect storm needs
//! no external service.

use std::num::NonZeroU64;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use cell_types::{DeviceId, HistoryEpoch, Timestamp, UserId};
use serde::{Deserialize, Serialize};

use super::{Bearer, CLOCK_SKEW_MAX, Cause, Keyring, Verdict};
use super::{JwtKeys, KeyTag};

/// How a resume token starts. No JWT does: its first characters are base64 of `{"`.
pub(super) const PREFIX: &str = "rt1.";

/// The signed contents. Field names are short because every client stores the token.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Payload {
    #[serde(rename = "u")]
    user: UserId,
    #[serde(rename = "d")]
    device: DeviceId,
    /// The history version that the token was issued for. The cursor, not this field, decides whether a session
    /// resumes.
    #[serde(rename = "e")]
    ep: HistoryEpoch,
    #[serde(rename = "x")]
    ends_at: Timestamp,
    #[serde(rename = "k")]
    key: u32,
    /// When the JWT behind it was issued.
    #[serde(rename = "i")]
    issued_at: Timestamp,
    /// The generation of the shared key when the JWT behind it was verified.
    #[serde(rename = "g", default, skip_serializing_if = "Option::is_none")]
    generation: Option<NonZeroU64>,
    /// The key that signed the JWT.
    #[serde(rename = "s")]
    signer: KeyTag,
}

/// What a resume token is issued for.
#[derive(Clone, Copy)]
pub(super) struct Grant<'a> {
    pub(super) bearer: &'a Bearer,
    pub(super) device: &'a DeviceId,
    pub(super) ep: HistoryEpoch,
    pub(super) generation: u64,
}

impl Payload {
    fn new(Grant { bearer, device, ep, generation }: Grant<'_>, key: u32) -> Self {
        let Bearer { user, ends_at, issued_at, key: signer } = bearer.clone();
        Self {
            user,
            device: device.clone(),
            ep,
            ends_at,
            key,
            issued_at,
            generation: NonZeroU64::new(generation),
            signer,
        }
    }

    fn generation(&self) -> u64 {
        self.generation.map_or(0, NonZeroU64::get)
    }
}

pub(super) fn issue(grant: Grant<'_>, keyring: &Keyring) -> Option<String> {
    let (mut token, signature) = keyring.sign(|key| {
        let payload = Payload::new(grant, key);
        let json = serde_json::to_vec(&payload).expect("a struct of texts and numbers is JSON");
        let mut text = String::from(PREFIX);
        URL_SAFE_NO_PAD.encode_string(json, &mut text);
        text
    })?;
    token.push('.');
    URL_SAFE_NO_PAD.encode_string(signature, &mut token);
    Some(token)
}

/// Whether [`issue`] would produce exactly this verified token. That saves a signature, which takes as long as the rest
/// of opening a session.
pub(super) fn is_current(token: &str, grant: Grant<'_>, keyring: &Keyring) -> bool {
    let (Some((_, payload, _)), Some(key)) = (parse(token), keyring.signs_with()) else { return false };
    payload == Payload::new(grant, key)
}

/// The generation of a token that was verified. None if it is a JWT.
pub(super) fn generation(token: &str) -> Option<u64> {
    parse(token).map(|(_, payload, _)| payload.generation())
}

pub(super) fn verify(token: &str, device: &DeviceId, now: Timestamp, keyring: &Keyring, keys: &JwtKeys) -> Verdict {
    let Some((signed, payload, signature)) = parse(token) else {
        return Verdict::Refused(Cause::ResumeMalformed);
    };
    if !keyring.knows(payload.key) {
        if keyring.is_complete() {
            // The key will never arrive, so the client must get a new token from the identity provider.
            return Verdict::Expired(Cause::ResumeUnknownKey(payload.key));
        }
        return Verdict::Unverifiable(Cause::ResumeUnknownKey(payload.key));
    }
    // The signature is checked before the time, so that a forged token is never reported as expired.
    if !keyring.verifies(payload.key, now, signed, &signature) {
        return Verdict::Refused(Cause::ResumeSignature(payload.key));
    }
    if payload.device != *device {
        return Verdict::Refused(Cause::ResumeDevice);
    }
    if now > payload.ends_at.plus(CLOCK_SKEW_MAX) {
        return Verdict::Expired(Cause::ResumeExpired);
    }
    let known = keys.known();
    // A later generation comes from a replica that has loaded a revocation sooner.
    if payload.generation() < known.generation {
        return Verdict::Expired(Cause::ResumeKeyRevoked);
    }
    if !known.honours(payload.signer) {
        // Another replica may have fetched a newer key set.
        let may_be_new = !known.was_withdrawn(payload.signer) && keys.refresh_if_stale(&known, now);
        let cause = Cause::ResumeKeyWithdrawn;
        return if may_be_new { Verdict::Unverifiable(cause) } else { Verdict::Expired(cause) };
    }
    Verdict::Valid(Bearer {
        user: payload.user,
        ends_at: payload.ends_at,
        issued_at: payload.issued_at,
        key: payload.signer,
    })
}

fn parse(token: &str) -> Option<(&str, Payload, [u8; 64])> {
    let (signed, signature) = token.rsplit_once('.')?;
    let payload = URL_SAFE_NO_PAD.decode(signed.strip_prefix(PREFIX)?).ok()?;
    let signature = URL_SAFE_NO_PAD.decode(signature).ok()?.try_into().ok()?;
    Some((signed, serde_json::from_slice(&payload).ok()?, signature))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::token::{SigningKey, VerifyingKey};

    const END: Timestamp = Timestamp::from_millis(1_000_000);
    const BEFORE: Timestamp = Timestamp::from_millis(900_000);

    fn key(id: u32, until: Timestamp) -> (VerifyingKey, SigningKey) {
        let secret = [u8::try_from(id).unwrap(); 32];
        let public = ed25519_dalek::SigningKey::from_bytes(&secret).verifying_key().to_bytes();
        (VerifyingKey { id, public, until }, SigningKey { id, secret })
    }

    fn keyring(id: u32) -> Keyring {
        let (public, secret) = key(id, Timestamp::from_millis(u64::MAX));
        let keyring = Keyring::new();
        keyring.replace([public], Some(secret));
        keyring
    }

    fn device(name: &str) -> DeviceId {
        name.parse().unwrap()
    }

    fn alice() -> Bearer {
        Bearer { user: "alice".parse().unwrap(), ends_at: END, issued_at: BEFORE, key: jwt_key("old").tag }
    }

    fn jwt_key(secret: &str) -> super::super::JwtKey {
        super::super::JwtKey::shared_secret(secret.as_bytes()).unwrap()
    }

    fn grant<'a>(bearer: &'a Bearer, device: &'a DeviceId) -> Grant<'a> {
        Grant { bearer, device, ep: HistoryEpoch::new(1), generation: 0 }
    }

    fn token(keyring: &Keyring) -> String {
        issue(grant(&alice(), &device("phone")), keyring).unwrap()
    }

    fn verify_at(token: &str, device: &DeviceId, now: Timestamp, keyring: &Keyring) -> Verdict {
        verify(token, device, now, keyring, &JwtKeys::published())
    }

    #[test]
    fn a_token_expires_with_the_key_behind_it_but_not_for_lack_of_a_key_set() {
        let (keyring, keys, phone) = (keyring(1), JwtKeys::published(), device("phone"));
        let (bearer, named) = (alice(), token(&keyring));
        let verdict = |token: &str, now| verify(token, &phone, now, &keyring, &keys);
        assert_eq!(verdict(&named, BEFORE), Verdict::Valid(bearer.clone()), "no key set was fetched");
        keys.replace(vec![jwt_key("other")], Timestamp::default());
        assert_eq!(verdict(&named, END), Verdict::Unverifiable(Cause::ResumeKeyWithdrawn), "the key may be newer");
        keys.replace(vec![jwt_key("old"), jwt_key("other")], BEFORE);
        assert_eq!(verdict(&named, END), Verdict::Valid(bearer));
        keys.replace(vec![jwt_key("other")], Timestamp::default());
        assert_eq!(verdict(&named, END), Verdict::Expired(Cause::ResumeKeyWithdrawn));
    }

    #[test]
    fn a_token_is_valid_for_its_user_and_device_until_it_expires() {
        let keyring = keyring(1);
        let token = token(&keyring);
        assert_eq!(verify_at(&token, &device("phone"), BEFORE, &keyring), Verdict::Valid(alice()));
        assert_eq!(verify_at(&token, &device("phone"), END.plus(CLOCK_SKEW_MAX), &keyring), Verdict::Valid(alice()));
        assert_eq!(
            verify_at(&token, &device("phone"), Timestamp::from_millis(1_005_001), &keyring),
            Verdict::Expired(Cause::ResumeExpired)
        );
        assert_eq!(verify_at(&token, &device("laptop"), BEFORE, &keyring), Verdict::Refused(Cause::ResumeDevice));
    }

    #[test]
    fn a_token_is_reissued_only_if_it_would_differ() {
        let ours = keyring(1);
        let token = token(&ours);
        let is_current =
            |bearer: &Bearer, ep, keyring| is_current(&token, Grant { ep, ..grant(bearer, &device("phone")) }, keyring);
        assert!(is_current(&alice(), HistoryEpoch::new(1), &ours));
        assert!(!is_current(&alice(), HistoryEpoch::new(2), &ours));
        assert!(!is_current(&Bearer { ends_at: BEFORE, ..alice() }, HistoryEpoch::new(1), &ours));
        assert!(!is_current(&alice(), HistoryEpoch::new(1), &keyring(2)));
        assert!(!super::is_current("a.b.c", grant(&alice(), &device("phone")), &ours));
    }

    #[test]
    fn a_token_of_another_key_is_refused_even_when_its_time_is_over() {
        let mut forged = token(&keyring(2));
        let (other, _) = key(3, Timestamp::from_millis(u64::MAX));
        let ours = Keyring::new();
        ours.replace([VerifyingKey { id: 2, ..other }], None);
        assert!(matches!(verify_at(&forged, &device("phone"), BEFORE, &ours), Verdict::Refused(_)));
        let late = Timestamp::from_millis(2_000_000);
        assert!(matches!(verify_at(&forged, &device("phone"), late, &ours), Verdict::Refused(_)));
        // Another cell may have created that key a moment ago.
        assert!(matches!(verify_at(&forged, &device("phone"), BEFORE, &keyring(1)), Verdict::Unverifiable(_)));
        forged.truncate(forged.len() - 2);
        assert!(matches!(verify_at(&forged, &device("phone"), BEFORE, &keyring(2)), Verdict::Refused(_)));
    }

    #[test]
    fn a_token_signed_by_a_decommissioned_cell_is_expired() {
        let (token, ours) = (token(&keyring(2)), keyring(1));
        assert!(matches!(verify_at(&token, &device("phone"), BEFORE, &ours), Verdict::Unverifiable(_)));
        ours.complete();
        assert_eq!(verify_at(&token, &device("phone"), BEFORE, &ours), Verdict::Expired(Cause::ResumeUnknownKey(2)));
    }

    #[test]
    fn changing_any_character_of_a_token_makes_it_refused() {
        let keyring = keyring(1);
        let token = token(&keyring);
        for at in PREFIX.len()..token.len() - 1 {
            let mut bytes = token.clone().into_bytes();
            bytes[at] = if bytes[at] == b'A' { b'B' } else { b'A' };
            let changed = String::from_utf8(bytes).unwrap();
            let verdict = verify_at(&changed, &device("phone"), BEFORE, &keyring);
            assert!(matches!(verdict, Verdict::Refused(_) | Verdict::Unverifiable(_)), "{at}");
        }
    }

    #[test]
    fn a_key_verifies_what_it_signed_until_its_time_is_over_also_after_another_one_signs() {
        let (old, old_secret) = key(1, BEFORE);
        let (new, new_secret) = key(2, END);
        let keyring = Keyring::new();
        keyring.replace([old], Some(old_secret));
        let token = token(&keyring);

        keyring.replace([old, new], Some(new_secret));
        assert_eq!(verify_at(&token, &device("phone"), BEFORE, &keyring), Verdict::Valid(alice()));
        let after = Timestamp::from_millis(BEFORE.as_millis() + 1);
        assert!(matches!(verify_at(&token, &device("phone"), after, &keyring), Verdict::Refused(_)));
    }

    #[test]
    fn without_a_signing_key_no_token_is_made() {
        assert_eq!(issue(grant(&alice(), &device("phone")), &Keyring::new()), None);
    }
}
