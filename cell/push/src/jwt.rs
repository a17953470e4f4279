//! Signs the tokens that authenticate the cluster to providers: ES256 and RS256 (RFC 7515).
//!
//! It uses `ring`, because `jsonwebtoken` signs RS256 with a library whose timing depends on the key
//! (RUSTSEC-2023-0071).

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use p256::SecretKey;
use p256::ecdsa::signature::Signer;
use p256::ecdsa::{Signature, SigningKey};
use p256::pkcs8::DecodePrivateKey;
use ring::rand::SystemRandom;
use ring::rsa::KeyPair;
use ring::signature::RSA_PKCS1_SHA256;
use rustls::pki_types::PrivatePkcs8KeyDer;
use rustls::pki_types::pem::PemObject;
use serde_json::{Value, json};

/// A private key. It has no `Debug`.
pub(crate) enum JwtKey {
    Es256(SigningKey),
    Rs256(KeyPair),
}

impl JwtKey {
    /// Parses a PKCS#8 key in PEM (`BEGIN PRIVATE KEY`).
    pub(crate) fn rsa(pem: &str) -> Option<Self> {
        KeyPair::from_pkcs8(pkcs8(pem)?.secret_pkcs8_der()).ok().map(Self::Rs256)
    }

    pub(crate) fn elliptic(key: &SecretKey) -> Self {
        Self::Es256(key.into())
    }

    /// `key_id` lets the verifier choose among several keys.
    pub(crate) fn sign(&self, key_id: Option<&str>, claims: &Value) -> String {
        let algorithm = match self {
            Self::Es256(_) => "ES256",
            Self::Rs256(_) => "RS256",
        };
        let mut header = json!({"typ": "JWT", "alg": algorithm});
        if let Some(key_id) = key_id {
            header["kid"] = key_id.into();
        }
        let signed = format!("{}.{}", encoded(header.to_string()), encoded(claims.to_string()));
        let signature = encoded(self.signature(signed.as_bytes()));
        format!("{signed}.{signature}")
    }

    fn signature(&self, text: &[u8]) -> Vec<u8> {
        match self {
            Self::Es256(key) => {
                let signature: Signature = key.sign(text);
                signature.to_vec()
            }
            Self::Rs256(key) => {
                let mut signature = vec![0; key.public().modulus_len()];
                key.sign(&RSA_PKCS1_SHA256, &SystemRandom::new(), text, &mut signature)
                    .expect("there is room for the signature, and the system has random numbers");
                signature
            }
        }
    }
}

/// Parses a P-256 key in PKCS#8 and PEM, the format of Apple's `.p8` files.
pub(crate) fn elliptic_key(pem: &str) -> Option<SecretKey> {
    SecretKey::from_pkcs8_der(pkcs8(pem)?.secret_pkcs8_der()).ok()
}

fn pkcs8(pem: &str) -> Option<PrivatePkcs8KeyDer<'static>> {
    PrivatePkcs8KeyDer::from_pem_slice(pem.as_bytes()).ok()
}

fn encoded(bytes: impl AsRef<[u8]>) -> String {
    URL_SAFE_NO_PAD.encode(bytes)
}
