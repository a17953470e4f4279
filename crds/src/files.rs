//! `spec.files`: the size limit and the store of attachments.
#![allow(unreachable_pub, reason = "the schema's derive repeats each type inside a function")]

use cell_backup::location::{self, Bucket};
use planner::Desired;
use serde::{Deserialize, Serialize};

use crate::backend::Error;
use crate::backend::check::{is_loopback, parse, require};
use crate::backup::Platform;
pub use cell_backup::store::AccessKey;

/// On Kubernetes, the volume of the Secret with the credentials. It is mounted at its name.
pub const CREDENTIALS_VOLUME: &str = "files-s3";
pub const CREDENTIALS_ENTRY: &str = "s3.json";

/// The folder of a local cluster, which is not part of the spec.
pub const DIRECTORY_VARIABLE: &str = "CHATCELLS_FILES_DIR";

const SIZE_MAX: &str = "CHATCELLS_FILES_SIZE_MAX";
const BUCKET: &str = planner::custody::FILES_BUCKET_VARIABLE;
const PREFIX: &str = "CHATCELLS_FILES_PREFIX";
const ENDPOINT: &str = "CHATCELLS_FILES_ENDPOINT";
const REGION: &str = "CHATCELLS_FILES_REGION";
const CREDENTIALS: &str = "CHATCELLS_FILES_CREDENTIALS";
const REDIRECT: &str = "CHATCELLS_FILES_REDIRECT";

/// One S3 request carries a whole file.
const SIZE_LIMIT: u64 = 1 << 30;

#[cfg(feature = "kube")]
const HTTP_RULE: &str = "!has(self.endpoint) || self.endpoint.startsWith('https://') || (has(self.allowHttp) && self.allowHttp) || \
    self.endpoint.matches(r'^http://(localhost|127(\\.[0-9]{1,3}){3}|\\[::1\\])(:[0-9]+)?(/|$)')";

const HTTP_REFUSAL: &str =
    "http would send files unencrypted; use https or a loopback address, or set allowHttp: true beside the endpoint";

/// Attachments.
#[cfg_attr(feature = "kube", derive(schemars::JsonSchema))]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Files {
    /// Maximum size of a file in bytes, at most 1073741824 (1 GiB). Default: 26214400 (25 MiB).
    #[cfg_attr(feature = "kube", schemars(with = "Option<i32>", range(min = 1, max = 1_073_741_824)))]
    pub size_max: Option<u64>,
    pub s3: Option<S3>,
}

/// The S3 bucket that holds the files. With backups on, deletions from it wait for `backup.keepDays`. Files are not
/// copied when it changes. Default:
/// the data directory of a local cluster, and no attachments on Kubernetes.
#[cfg_attr(feature = "kube", derive(kube::KubeSchema))]
#[cfg_attr(feature = "kube", x_kube(validation = Rule::new("has(self.bucket)").message("files.s3 needs a bucket")))]
#[cfg_attr(feature = "kube", x_kube(validation = Rule::new(HTTP_RULE).message(HTTP_REFUSAL)))]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct S3 {
    /// URL of an S3-compatible server: https, or http to loopback. Default: Amazon S3.
    #[cfg_attr(feature = "kube", schemars(length(max = 1024), regex(pattern = "^https?://[^?#@$ ]+$")))]
    pub endpoint: Option<String>,
    /// Permits an http `endpoint` with any host. Default: false.
    pub allow_http: Option<bool>,
    /// Region of the bucket. Default: the variable `AWS_REGION`, or `us-east-1`.
    #[cfg_attr(feature = "kube", schemars(regex(pattern = "^[A-Za-z0-9_-]{1,63}$")))]
    pub region: Option<String>,
    /// Name of an existing bucket. Required.
    #[cfg_attr(feature = "kube", schemars(regex(pattern = "^[A-Za-z0-9_-][A-Za-z0-9._-]{2,62}$")))]
    pub bucket: Option<String>,
    /// Prefix of the object names. Clusters that share a bucket need different prefixes. Default: `files`.
    #[cfg_attr(feature = "kube", schemars(length(max = 240), regex(pattern = "^[A-Za-z0-9._/-]*$")))]
    pub prefix: Option<String>,
    pub credentials: Option<Credentials>,
    /// Answers a download with a redirect to a presigned S3 URL, so that the bytes bypass the cluster. Clients must be
    /// able to reach the endpoint. Default: false.
    pub redirect: Option<bool>,
}

/// Location of a JSON object with `accessKeyId` and `secretAccessKey`. Replicas and gateways reload it without a restart.
/// Default: the `AWS_*` variables, as workload identity sets them.
#[cfg_attr(feature = "kube", derive(kube::KubeSchema))]
#[cfg_attr(feature = "kube", x_kube(validation = Rule::new("has(self.secret) && !has(self.file)").message("set credentials.secret; credentials.file is for local clusters only")))]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Credentials {
    /// Name of a Secret with the credentials under the key `s3.json`, or under `AWS_ACCESS_KEY_ID` and
    /// `AWS_SECRET_ACCESS_KEY` as for `backup.secret`. Kubernetes only.
    #[cfg_attr(feature = "kube", schemars(length(max = 253), regex(pattern = crate::backend::SECRET_NAME)))]
    pub secret: Option<String>,
    /// Path of a file with the credentials. Local clusters only; rejected on Kubernetes.
    pub file: Option<String>,
}

impl Files {
    pub fn credentials(&self) -> Option<&Credentials> {
        self.s3.as_ref()?.credentials.as_ref()
    }

    pub fn credentials_file_mut(&mut self) -> Option<&mut String> {
        self.s3.as_mut()?.credentials.as_mut()?.file.as_mut()
    }

    /// The fields that have a value. `None` if none has.
    pub fn of(desired: &Desired) -> Option<Self> {
        let environment = &desired.environment;
        let s3 = environment.get(BUCKET).map(|bucket| S3 {
            endpoint: environment.get(ENDPOINT),
            allow_http: None,
            region: environment.get(REGION),
            bucket: Some(bucket),
            prefix: environment.get(PREFIX),
            credentials: environment.get(CREDENTIALS).map(|file| Credentials { secret: None, file: Some(file) }),
            redirect: environment.get(REDIRECT),
        });
        Some(Self { size_max: environment.get(SIZE_MAX), s3 }).filter(|files| *files != Self::default())
    }

    /// Sets the fields that have a value.
    pub(crate) fn apply(self, desired: &mut Desired) {
        let environment = &mut desired.environment;
        environment.set(SIZE_MAX, self.size_max);
        let Some(s3) = self.s3.filter(|s3| s3.bucket.is_some()) else { return };
        let Credentials { secret, file } = s3.credentials.unwrap_or_default();
        environment.set(BUCKET, s3.bucket);
        environment.set(PREFIX, s3.prefix);
        environment.set(ENDPOINT, s3.endpoint);
        environment.set(REGION, s3.region);
        environment.set(CREDENTIALS, file.or(secret.map(|_| format!("/{CREDENTIALS_VOLUME}/{CREDENTIALS_ENTRY}"))));
        environment.set(REDIRECT, s3.redirect);
    }

    /// Checks the fields as their author wrote them.
    pub(crate) fn check(&self, platform: Platform) -> Result<(), Error> {
        let is_in_range = self.size_max.is_none_or(|size| (1..=SIZE_LIMIT).contains(&size));
        require(is_in_range, "spec.files.sizeMax", &format!("expected 1 to {SIZE_LIMIT} bytes"))?;
        self.s3.iter().filter(|s3| **s3 != S3::default()).try_for_each(|s3| s3.check(platform))
    }
}

impl S3 {
    fn check(&self, platform: Platform) -> Result<(), Error> {
        let Some(bucket) = &self.bucket else {
            return require(false, "spec.files.s3.bucket", "it is required; `s3: null` removes the bucket");
        };
        let prefix = self.prefix.as_deref().unwrap_or_default();
        if let Err(error) = Bucket::new(bucket, prefix, self.endpoint.as_deref(), self.region.as_deref()) {
            let name = match error {
                location::Error::Endpoint => "endpoint",
                location::Error::Region => "region",
                location::Error::Prefix => "prefix",
                _ => "bucket",
            };
            return require(false, &format!("spec.files.s3.{name}"), &error.to_string());
        }
        let is_safe = |url: http::Uri| url.scheme_str() == Some("https") || is_loopback(&url);
        let is_safe = self.endpoint.as_deref().is_none_or(|endpoint| parse(endpoint).is_some_and(is_safe));
        require(is_safe || self.allow_http == Some(true), "spec.files.s3.endpoint", HTTP_REFUSAL)?;
        let given = self.credentials.as_ref().filter(|credentials| **credentials != Credentials::default());
        let Some(Credentials { secret, file }) = given else { return Ok(()) };
        let (is_usable, why) = match platform {
            Platform::Local => (file.is_some(), "a local cluster needs credentials.file"),
            Platform::Kubernetes => (
                secret.is_some() && file.is_none(),
                "set credentials.secret; credentials.file is for local clusters only",
            ),
        };
        require(is_usable, "spec.files.s3.credentials", why)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ChatCluster;

    const FULL: &str = "{ sizeMax: 9, s3: { endpoint: 'https://s3.example', region: eu, bucket: chat, prefix: a/b, \
        credentials: { file: /k }, redirect: true } }";

    fn manifest(files: &str) -> ChatCluster {
        let head = "apiVersion: chatcells.dev/v1alpha1\nkind: ChatCluster\nmetadata: { name: a }";
        crate::from_yaml(&format!("{head}\nspec: {{ files: {files} }}")).unwrap()
    }

    #[test]
    fn every_field_becomes_a_variable_and_stays_until_it_is_reset() {
        let full = Desired::try_from(&manifest(FULL)).unwrap();
        assert_eq!(Files::of(&full), manifest(FULL).spec.files);
        let larger = manifest("{ sizeMax: 10 }").over(&full).unwrap();
        assert_eq!(Files::of(&larger), manifest(&FULL.replace('9', "10")).spec.files);
        let local = manifest("{ s3: null }").over(&full).unwrap();
        assert_eq!(local.environment.variables().collect::<Vec<_>>(), [("CHATCELLS_FILES_SIZE_MAX", "9")]);
    }

    #[test]
    fn a_refusal_names_its_field() {
        let checked = |files: &str, platform| crate::backend::check(&manifest(files).spec, platform);
        for (files, field) in [
            ("{ sizeMax: 0 }", "sizeMax"),
            ("{ sizeMax: 1073741825 }", "sizeMax"),
            ("{ s3: { region: eu } }", "s3.bucket"),
            ("{ s3: { bucket: chat/x } }", "s3.bucket"),
            ("{ s3: { bucket: chat, prefix: ../x } }", "s3.prefix"),
            ("{ s3: { bucket: chat, region: 'a.b' } }", "s3.region"),
            ("{ s3: { bucket: chat, endpoint: 'https://u:p@s3.example' } }", "s3.endpoint"),
            ("{ s3: { bucket: chat, endpoint: 'http://s3.example' } }", "s3.endpoint"),
            ("{ s3: { bucket: chat, credentials: { secret: s3 } } }", "s3.credentials"),
        ] {
            let error = checked(files, Platform::Local).unwrap_err().to_string();
            assert!(error.starts_with(&format!("invalid spec.files.{field}: ")), "{error}");
        }
        assert!(checked(FULL, Platform::Kubernetes).unwrap_err().to_string().contains("credentials.secret"));
        for endpoint in ["'http://127.0.0.1:9000'", "'http://s3.example', allowHttp: true"] {
            assert_eq!(
                checked(&format!("{{ s3: {{ bucket: chat, endpoint: {endpoint} }} }}"), Platform::Local),
                Ok(())
            );
        }
    }
}
