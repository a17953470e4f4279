//! An S3 access key that can be replaced while a store is open.

use std::fmt;
use std::sync::{Arc, PoisonError, RwLock};

use async_trait::async_trait;
use object_store::CredentialProvider;
use object_store::aws::{AwsCredential, AwsCredentialProvider};
use serde::Deserialize;

use crate::location;

/// The content of a file such as `s3.json`, or of the files that are named after the `AWS_*` variables.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AccessKey {
    access_key_id: String,
    secret_access_key: String,
    session_token: Option<String>,
}

/// The message quotes nothing, because any part of the file may be a secret.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(r#"expected JSON of the form {{"accessKeyId":"...","secretAccessKey":"..."}}, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, with values of visible ASCII characters"#)]
pub struct InvalidAccessKey;

impl AccessKey {
    /// The entry of a Secret that holds the key as JSON.
    pub const JSON_ENTRY: &str = "s3.json";
    /// The entries that hold it otherwise. The last one is optional.
    pub const ENTRIES: [&str; 3] = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"];

    pub fn parse(json: &[u8]) -> Result<Self, InvalidAccessKey> {
        serde_json::from_slice::<Self>(json).map_err(|_| InvalidAccessKey)?.checked()
    }

    /// Reads a Secret or a folder in either form, so that one serves backups and attachments. `None` if it has neither.
    pub fn from_entries<'a>(
        json_entry: &str,
        entry: impl Fn(&str) -> Option<&'a [u8]>,
    ) -> Result<Option<Self>, InvalidAccessKey> {
        if let Some(json) = entry(json_entry) {
            return Self::parse(json).map(Some);
        }
        let text = |name| Some(String::from_utf8_lossy(entry(name)?).trim().to_owned()).filter(|text| !text.is_empty());
        match Self::ENTRIES.map(text) {
            [None, None, _] => Ok(None),
            [Some(access_key_id), Some(secret_access_key), session_token] => {
                Self { access_key_id, secret_access_key, session_token }.checked().map(Some)
            }
            _ => Err(InvalidAccessKey),
        }
    }

    fn checked(self) -> Result<Self, InvalidAccessKey> {
        let is_visible = |value: &String| !value.is_empty() && value.bytes().all(|byte| byte.is_ascii_graphic());
        let is_valid =
            [&self.access_key_id, &self.secret_access_key].into_iter().chain(&self.session_token).all(is_visible);
        if is_valid { Ok(self) } else { Err(InvalidAccessKey) }
    }
}

/// The key in use. Clones share it, and the default has none.
#[derive(Clone, Default)]
pub struct SharedAccessKey(Arc<RwLock<Option<Arc<AwsCredential>>>>);

impl SharedAccessKey {
    pub fn replace(&self, key: Option<AccessKey>) {
        let credential = |AccessKey { access_key_id, secret_access_key, session_token }| {
            Arc::new(AwsCredential { key_id: access_key_id, secret_key: secret_access_key, token: session_token })
        };
        *self.0.write().unwrap_or_else(PoisonError::into_inner) = key.map(credential);
    }
}

/// Signs with the shared key while there is one.
pub(super) struct Provider {
    pub(super) key: SharedAccessKey,
    pub(super) fallback: Result<AwsCredentialProvider, location::Error>,
}

#[async_trait]
impl CredentialProvider for Provider {
    type Credential = AwsCredential;

    async fn get_credential(&self) -> object_store::Result<Arc<AwsCredential>> {
        let key = self.key.0.read().unwrap_or_else(PoisonError::into_inner).clone();
        match (key, &self.fallback) {
            (Some(key), _) => Ok(key),
            (None, Ok(fallback)) => fallback.get_credential().await,
            (None, Err(error)) => Err(object_store::Error::Generic { store: "S3", source: error.clone().into() }),
        }
    }
}

impl fmt::Debug for Provider {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Provider")
    }
}
