//! Private keys in the formats that administrators and browsers use, and verification with their public keys.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jsonwebtoken::{Algorithm, DecodingKey, Header, Validation};
use rcgen::KeyPair;
use ring::rsa::PublicKeyComponents;
use rustls::pki_types::PrivatePkcs8KeyDer;
use rustls::pki_types::pem::PemObject;
use serde_json::Value;

/// A P-256 key in PEM, as in Apple's `.p8` files, and its public key.
pub(crate) fn elliptic() -> (String, DecodingKey) {
    let pair = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
    (pair.serialize_pem(), elliptic_public(pair.public_key_raw()))
}

/// Parses an uncompressed point: the byte 4, then x and y.
pub(crate) fn elliptic_public(point: &[u8]) -> DecodingKey {
    let (x, y) = point[1..].split_at(32);
    DecodingKey::from_ec_components(&URL_SAFE_NO_PAD.encode(x), &URL_SAFE_NO_PAD.encode(y)).unwrap()
}

/// The public key of an RSA key in PEM.
pub(crate) fn rsa_public(pem: &str) -> DecodingKey {
    let der = PrivatePkcs8KeyDer::from_pem_slice(pem.as_bytes()).unwrap();
    let key = ring::rsa::KeyPair::from_pkcs8(der.secret_pkcs8_der()).unwrap();
    let public = PublicKeyComponents::<Vec<u8>>::from(key.public());
    DecodingKey::from_rsa_components(&URL_SAFE_NO_PAD.encode(public.n), &URL_SAFE_NO_PAD.encode(public.e)).unwrap()
}

/// Verifies a token's signature and returns its claims. The caller checks the times, because tests do not use the real
/// clock.
#[track_caller]
pub(crate) fn verified(token: &str, algorithm: Algorithm, key: &DecodingKey) -> (Header, Value) {
    let mut validation = Validation::new(algorithm);
    validation.validate_exp = false;
    validation.validate_aud = false;
    validation.required_spec_claims.clear();
    let token = jsonwebtoken::decode::<Value>(token, key, &validation).unwrap();
    (token.header, token.claims)
}
