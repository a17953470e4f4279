//! The files beside the peer token that configure mutual TLS, and the wire form of what a replica reports about its key files.

use cell_types::LoadedKeys;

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
    use cell_types::status::fingerprint;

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
