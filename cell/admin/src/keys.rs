//! The files beside the peer token that configure mutual TLS, and what a replica reports about its key files.

use std::collections::BTreeMap;

use sha2::{Digest, Sha256};

use crate::wire;

/// Holds a [`crate::tls::Mode`]. Without this file, TLS is off.
pub const TLS_MODE: &str = "peer-tls-mode";

/// Holds the DNS name that every certificate of the cluster has as a subject alternative name.
pub const TLS_NAME: &str = "peer-tls-name";

/// The certificate and its intermediates, in PEM.
pub const TLS_CERTIFICATE: &str = "peer-tls.crt";

/// The certificate's private key, in PEM.
pub const TLS_KEY: &str = "peer-tls.key";

/// The CA bundle, in PEM.
pub const TLS_CA: &str = "peer-ca.crt";

/// A replica loads these together, or keeps the previous ones.
pub const TLS_FILES: [&str; 5] = [TLS_MODE, TLS_NAME, TLS_CERTIFICATE, TLS_KEY, TLS_CA];

/// What a replica has loaded from its key files.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LoadedKeys {
    /// The [`fingerprint`] of each of the [`TLS_FILES`] that exists, by file name.
    pub files: BTreeMap<String, String>,
    /// See [`crate::rotation::Rotation::fingerprint`].
    pub peer_token: Option<String>,
    /// The same for the token key. `None` if user tokens are verified with a key set.
    pub token_key: Option<String>,
    /// Why present files cannot be used. The fingerprints are then those of the last good ones.
    pub errors: Vec<String>,
}

impl LoadedKeys {
    /// Whether the replica has loaded exactly this content of a file. None stands for a file that does not exist.
    pub fn has(&self, file: &str, content: Option<&[u8]>) -> bool {
        self.files.get(file) == content.map(fingerprint).as_ref()
    }
}

/// The first 16 hexadecimal digits of the content's SHA-256 hash.
pub fn fingerprint(content: &[u8]) -> String {
    data_encoding::HEXLOWER.encode(&Sha256::digest(content)[..8])
}

impl From<LoadedKeys> for wire::LoadedKeys {
    fn from(LoadedKeys { files, peer_token, token_key, errors }: LoadedKeys) -> Self {
        let files = files.into_iter().map(|(name, fingerprint)| wire::LoadedFile { name, fingerprint }).collect();
        Self { files, peer_token, token_key, errors }
    }
}

impl From<wire::LoadedKeys> for LoadedKeys {
    fn from(wire::LoadedKeys { files, peer_token, token_key, errors }: wire::LoadedKeys) -> Self {
        let files = files.into_iter().map(|file| (file.name, file.fingerprint)).collect();
        Self { files, peer_token, token_key, errors }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fingerprint_is_stable_across_releases() {
        assert_eq!(fingerprint(b"abc"), "ba7816bf8f01cfea");
    }

    #[test]
    fn an_absent_file_differs_from_every_content() {
        let loaded = LoadedKeys { files: [(TLS_MODE.into(), fingerprint(b"send"))].into(), ..LoadedKeys::default() };
        assert!(loaded.has(TLS_MODE, Some(b"send")) && loaded.has(TLS_CA, None));
        assert!(!loaded.has(TLS_MODE, Some(b"off")) && !loaded.has(TLS_MODE, None) && !loaded.has(TLS_CA, Some(b"")));
    }
}
