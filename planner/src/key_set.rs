//! Checks a cluster that verifies tokens with an identity provider's key set.
//!
//! A provider signs the tokens of many applications with the same keys, and only `iss` and `aud` distinguish them. The
//! spec's validation requires an audience.

use crate::cell::{Cell, Purpose};
use crate::{Condition, ConditionKind, Desired};

/// The variable for `spec.tokens.discovery`: `true` or `false`.
pub const DISCOVERY: &str = "CHATCELLS_TOKEN_DISCOVERY";

/// Where the keys come from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeySet<'a> {
    Mounted,
    Url(&'a str),
    /// OpenID Connect discovery at this issuer.
    Discovery(&'a str),
}

impl<'a> KeySet<'a> {
    /// None if tokens are signed with the cluster's own secret.
    pub fn of(desired: &'a Desired) -> Option<Self> {
        let tokens = &desired.tokens;
        let discovers = desired.environment.get(DISCOVERY) == Some(true);
        let discovery = discovers.then(|| Self::Discovery(tokens.issuer.as_deref().unwrap_or_default()));
        tokens.has_mounted_keys.then_some(Self::Mounted).or(tokens.jwks.as_deref().map(Self::Url)).or(discovery)
    }

    /// The URL of the keys, or of their issuer.
    pub fn url(self) -> Option<&'a str> {
        match self {
            Self::Mounted => None,
            Self::Url(url) | Self::Discovery(url) => Some(url),
        }
    }
}

/// The warning for a key set without a required issuer.
pub fn warning(desired: &Desired) -> Option<String> {
    KeySet::of(desired).filter(|_| desired.tokens.issuer.is_none())?;
    Some("tokens of any issuer that shares the key set are accepted; set spec.tokens.issuer".to_owned())
}

/// `TokenWarning`.
pub(crate) fn condition(desired: &Desired, cells: &[Cell<'_>]) -> Condition {
    let condition = |holds, reason, message| Condition { kind: ConditionKind::TokenWarning, holds, reason, message };
    let statuses = cells.iter().filter(|cell| cell.purpose != Purpose::Obsolete).flat_map(Cell::statuses);
    let (keyless, others): (Vec<_>, Vec<_>) =
        statuses.filter(|(_, status)| status.serving).partition(|(_, status)| status.lacks_token_keys);
    match (keyless.first(), warning(desired)) {
        (Some((replica, _)), warning) => {
            let who =
                if others.is_empty() { "no replica can verify tokens" } else { "some replicas cannot verify tokens" };
            let also = warning.map(|warning| format!(". Also, {warning}")).unwrap_or_default();
            let message = format!("{who}: the identity provider's keys are not loaded; see the log of {replica}{also}");
            condition(true, "NoTokenKeys", message)
        }
        (None, Some(warning)) => condition(true, "ClaimsUnchecked", warning),
        (None, None) => condition(false, "TokensChecked", "no problem with sign-in is known".to_owned()),
    }
}
