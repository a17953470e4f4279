//! S3 credentials from the standard AWS environment variables. The instance metadata service is never a source.

use std::collections::BTreeMap;
use std::sync::Arc;

use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey};

use super::access_key::{Provider, SharedAccessKey};
use crate::location::Error;

/// One way to authenticate: it applies if both required variables are set.
struct Source {
    required: [Variable; 2],
    optional: &'static [Variable],
}

type Variable = (&'static str, AmazonS3ConfigKey);

/// In order of precedence: an access key, a web identity token, EKS Pod Identity.
const SOURCES: [Source; 3] = [
    Source {
        required: [
            ("AWS_ACCESS_KEY_ID", AmazonS3ConfigKey::AccessKeyId),
            ("AWS_SECRET_ACCESS_KEY", AmazonS3ConfigKey::SecretAccessKey),
        ],
        optional: &[("AWS_SESSION_TOKEN", AmazonS3ConfigKey::Token)],
    },
    Source {
        required: [
            ("AWS_WEB_IDENTITY_TOKEN_FILE", AmazonS3ConfigKey::WebIdentityTokenFile),
            ("AWS_ROLE_ARN", AmazonS3ConfigKey::RoleArn),
        ],
        optional: &[
            ("AWS_ROLE_SESSION_NAME", AmazonS3ConfigKey::RoleSessionName),
            ("AWS_ENDPOINT_URL_STS", AmazonS3ConfigKey::StsEndpoint),
        ],
    },
    Source {
        required: [
            ("AWS_CONTAINER_CREDENTIALS_FULL_URI", AmazonS3ConfigKey::ContainerCredentialsFullUri),
            ("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", AmazonS3ConfigKey::ContainerAuthorizationTokenFile),
        ],
        optional: &[],
    },
];

/// The `AWS_*` variables. They are checked when an S3 store is opened, and never printed.
#[derive(Clone, Default)]
pub struct Credentials(BTreeMap<String, String>, Option<SharedAccessKey>);

impl Credentials {
    pub fn from_env() -> Self {
        let variables = std::env::vars_os();
        Self::default()
            .with(variables.filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok())))
    }

    /// Adds or replaces variables, such as the keys of a mounted Secret. Surrounding white space and empty values are
    /// ignored.
    #[must_use]
    pub fn with(mut self, variables: impl IntoIterator<Item = (impl AsRef<str>, impl AsRef<str>)>) -> Self {
        for (name, value) in variables {
            let (name, value) = (name.as_ref(), value.as_ref().trim());
            if name.starts_with("AWS_") && !value.is_empty() {
                self.0.insert(name.to_owned(), value.to_owned());
            }
        }
        self
    }

    /// Prefers a key that can be replaced. A store then opens without credentials, and its calls fail until there are
    /// some.
    #[must_use]
    pub fn with_shared_key(self, key: SharedAccessKey) -> Self {
        Self(self.0, Some(key))
    }

    pub(crate) fn region(&self) -> Option<&str> {
        self.0.get("AWS_REGION").or_else(|| self.0.get("AWS_DEFAULT_REGION")).map(String::as_str)
    }

    /// Configures exactly one source. Without any, `object_store` would ask the instance metadata service.
    pub(crate) fn configure(&self, builder: AmazonS3Builder) -> Result<AmazonS3Builder, Error> {
        let Some(key) = self.1.clone() else { return self.configure_variables(builder) };
        let fallback = self.configure_variables(builder.clone()).and_then(|builder| {
            Ok(builder.build().map_err(|error| Error::Client(error.to_string()))?.credentials().clone())
        });
        Ok(builder.with_credentials(Arc::new(Provider { key, fallback })))
    }

    fn configure_variables(&self, mut builder: AmazonS3Builder) -> Result<AmazonS3Builder, Error> {
        let is_set = |(name, _): &Variable| self.0.contains_key(*name);
        let source = SOURCES.iter().find(|source| source.required.iter().any(is_set)).ok_or(Error::NoCredentials)?;
        if let Some((missing, _)) = source.required.iter().find(|variable| !is_set(variable)) {
            return Err(Error::IncompleteCredentials { missing });
        }
        for (name, key) in source.required.iter().chain(source.optional) {
            let Some(value) = self.0.get(*name) else { continue };
            if value.chars().any(char::is_control) {
                return Err(Error::ControlCharacter { variable: name });
            }
            builder = builder.with_config(*key, value);
        }
        Ok(builder)
    }
}

impl std::fmt::Debug for Credentials {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_set().entries(self.0.keys()).finish()
    }
}
