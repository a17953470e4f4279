//! Mutual TLS on the peer port and the admin port, for replicas and for admin clients.
//!
//! [`Tls::from_files`] parses the files that [`crate::keys`] names. Both ends of a connection present a certificate that
//! chains to the CA bundle and has the cluster's name. `identity.rs` has these checks, and `stream.rs` dials and accepts.

mod identity;
mod stream;

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use cell_types::Timestamp;

use self::identity::Identity;
pub use self::identity::validity;
pub(crate) use self::stream::Connector;
pub use self::stream::{Io, Stream};
use crate::keys::{TLS_CA, TLS_CERTIFICATE, TLS_KEY, TLS_MODE, TLS_NAME};

/// The steps of a live switch. Processes whose modes are neighbors in this order reach each other.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Mode {
    /// Plain text only.
    #[default]
    Off,
    /// Dials in plain text, and accepts both.
    Accept,
    /// Dials with TLS unless the other end does not speak it, and accepts both.
    Send,
    /// TLS only.
    Require,
}

impl Mode {
    /// The mode as it is written in the file.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Off => "off",
            Self::Accept => "accept",
            Self::Send => "send",
            Self::Require => "require",
        }
    }
}

impl fmt::Display for Mode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl FromStr for Mode {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let modes = [Self::Off, Self::Accept, Self::Send, Self::Require];
        modes.into_iter().find(|mode| mode.as_str() == text.trim()).ok_or(Error::Mode)
    }
}

/// Why the TLS files cannot be used. The text never quotes a key.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("{TLS_MODE} must be off, accept, send or require")]
    Mode,
    #[error("{0} is missing")]
    Missing(&'static str),
    #[error("{TLS_NAME} must be a DNS name")]
    Name,
    #[error("{TLS_CERTIFICATE} is invalid: {0}")]
    Certificate(String),
    #[error(
        "{TLS_KEY} must be the unencrypted PEM key of {TLS_CERTIFICATE} (RSA with 2,048 to 4,096 bits, ECDSA P-256 or \
         P-384, or Ed25519): {0}"
    )]
    Key(String),
    #[error("{TLS_CA} is invalid: {0}")]
    Bundle(String),
    #[error("the certificate does not have the cluster's name {0} as a subject alternative name")]
    OtherName(String),
    #[error("{TLS_CERTIFICATE} does not pass verification against {TLS_CA}: {0}")]
    Rejected(String),
}

/// A mode and the certificates for it. It is cheap to clone, and off by default.
#[derive(Debug, Clone, Default)]
pub struct Tls {
    mode: Mode,
    /// Present in every mode but [`Mode::Off`].
    identity: Option<Arc<Identity>>,
}

impl Tls {
    /// `file` returns the content of a file by its name. If the mode is off, no other file is read.
    ///
    /// # Errors
    /// If a file is missing or malformed, the key is not the certificate's, or the certificate lacks the name.
    pub fn from_files<'a>(file: impl Fn(&str) -> Option<&'a [u8]>) -> Result<Self, Error> {
        let mode = file(TLS_MODE).map_or(Ok(Mode::Off), |mode| String::from_utf8_lossy(mode).parse())?;
        if mode == Mode::Off {
            return Ok(Self::default());
        }
        let required = |name| file(name).ok_or(Error::Missing(name));
        let files = identity::Files {
            name: required(TLS_NAME)?,
            certificate: required(TLS_CERTIFICATE)?,
            key: required(TLS_KEY)?,
            bundle: required(TLS_CA)?,
        };
        Ok(Self { mode, identity: Some(Arc::new(Identity::parse(&files)?)) })
    }

    pub fn mode(&self) -> Mode {
        self.mode
    }

    /// The same certificates in another mode. Without certificates, the mode stays off.
    #[must_use]
    pub fn with_mode(self, mode: Mode) -> Self {
        if self.identity.is_none() || mode == Mode::Off { Self::default() } else { Self { mode, ..self } }
    }

    /// Checks the own certificate as a peer with the same files would, both as a server's and as a client's.
    ///
    /// # Errors
    /// If it does not chain to the CA bundle, is not valid at this time, or lacks a key usage.
    pub fn verify(&self, now: Timestamp) -> Result<(), Error> {
        self.identity.as_ref().map_or(Ok(()), |identity| identity.verify(now))
    }

    /// When the certificate expires, in Unix seconds.
    pub fn expires(&self) -> Option<u64> {
        self.identity.as_ref().map(|identity| identity.expires)
    }

    /// Whether a certificate that `earlier` accepted may now be refused, because a CA was removed or the name changed.
    pub fn trusts_less_than(&self, earlier: &Self) -> bool {
        self.identity.as_ref().zip(earlier.identity.as_ref()).is_some_and(|(now, earlier)| !now.trusts_all_of(earlier))
    }
}
