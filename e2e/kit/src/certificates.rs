//! Certificates for tests, and the key files that hold them.

use cell_admin::keys::{TLS_CA, TLS_CERTIFICATE, TLS_KEY, TLS_MODE, TLS_NAME};
use cell_admin::rotation::{self, Loaded, Rotation};
use cell_admin::tls::Mode;
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair, date_time_ymd};

use crate::mixed::{PEER_TOKEN, Secret};

/// The cluster's name in its certificates.
pub const NAME: &str = "peers.local.chat.svc";

/// When a certificate expires, as a year and in Unix seconds.
pub const EXPIRY: (i32, u64) = (2100, 4_102_444_800);

pub struct Authority(CertifiedIssuer<'static, KeyPair>);

/// A certificate and its key, both in PEM.
pub struct Leaf {
    pub certificate: String,
    pub key: String,
}

impl Authority {
    pub fn new(subject: &str) -> anyhow::Result<Self> {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, subject);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        Ok(Self(CertifiedIssuer::self_signed(params, KeyPair::generate()?)?))
    }

    pub fn pem(&self) -> String {
        self.0.pem()
    }

    pub fn issue(&self, name: &str) -> anyhow::Result<Leaf> {
        self.issue_until(name, EXPIRY.0)
    }

    pub fn issue_until(&self, name: &str, year: i32) -> anyhow::Result<Leaf> {
        let (mut params, key) = (CertificateParams::new([name.to_owned()])?, KeyPair::generate()?);
        params.not_after = date_time_ymd(year, 1, 1);
        Ok(Leaf { certificate: params.signed_by(&key, &self.0)?.pem(), key: key.serialize_pem() })
    }
}

/// Edits of a [`Secret`], as the operator makes them.
pub trait Edit {
    fn set(&mut self, name: &str, content: impl ToString) -> &mut Self;

    /// Edits the peer token, and takes this many steps of its rotation. The second step completes it.
    fn rotate_token(&mut self, desired: &str, steps: usize) -> anyhow::Result<&mut Self>;

    fn mode(&mut self, mode: Mode) -> &mut Self {
        self.set(TLS_MODE, mode)
    }

    fn leaf(&mut self, leaf: &Leaf) -> &mut Self {
        self.set(TLS_NAME, NAME).set(TLS_CERTIFICATE, &leaf.certificate).set(TLS_KEY, &leaf.key)
    }

    fn trust(&mut self, authorities: &[&Authority]) -> &mut Self {
        self.set(TLS_CA, authorities.iter().map(|authority| authority.pem()).collect::<String>())
    }
}

impl Edit for Secret {
    fn set(&mut self, name: &str, content: impl ToString) -> &mut Self {
        self.insert(name.to_owned(), content.to_string());
        self
    }

    fn rotate_token(&mut self, desired: &str, steps: usize) -> anyhow::Result<&mut Self> {
        let mut state = Rotation::read(desired, Some(&rotation_in(self)?.to_json()))?;
        // Replicas expire a replaced token by their own clocks.
        let now = std::time::UNIX_EPOCH.elapsed()?.as_secs();
        (0..steps).for_each(|_| state.advance(Loaded::All, 0, now));
        Ok(self.set(PEER_TOKEN, desired).set(&state_name(), state.to_json()))
    }
}

pub fn rotation_in(secret: &Secret) -> anyhow::Result<Rotation> {
    Ok(Rotation::read(&secret[PEER_TOKEN], secret.get(&state_name()).map(String::as_str))?)
}

fn state_name() -> String {
    format!("{PEER_TOKEN}{}", rotation::SUFFIX)
}
