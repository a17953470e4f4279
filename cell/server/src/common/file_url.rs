//! The signed URLs through which files are uploaded and downloaded:
//! `/v1/files/<conv>/<file>?exp=<ms>&by=<number>&sig=<hex>`. `by` is the placement key of the
//! user against whose share the transfer counts.
//!
//! The signature is an HMAC of the method and of everything before it. Its key derives from the peer token, which every
//! replica and gateway has, so a URL outlives the cell that issued it.

use std::sync::Arc;

use cell_backup::files::FileKey;
use cell_gateway::transfers::FILES_PATH;
use cell_types::Timestamp;
use cell_types::file::UPLOAD_WITHIN;
use cell_types::{MediaType, PlacementKey};
use data_encoding::HEXLOWER;
use http::Method;
use ring::hmac::{self, HMAC_SHA256};
use subtle::ConstantTimeEq;

/// Separates this key from any other use of the peer token.
const KEY_PURPOSE: &[u8] = b"chatcells file URLs 1";

/// Signs and verifies file URLs.
#[derive(Clone)]
pub struct FileUrls {
    secrets: Arc<dyn Fn() -> Vec<String> + Send + Sync>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SignedUrl {
    /// A path and a query.
    pub url: String,
    pub exp: Timestamp,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Error {
    #[error("the URL's signature is not valid for this request; use the URL unchanged, and with its own method")]
    Signature,
    #[error("the URL has expired; request a new one")]
    Expired,
}

impl FileUrls {
    /// `secrets` returns the valid secrets, at least one. The first signs.
    pub fn new(secrets: impl Fn() -> Vec<String> + Send + Sync + 'static) -> Self {
        Self { secrets: Arc::new(secrets) }
    }

    pub fn upload(&self, key: FileKey, by: PlacementKey, now: Timestamp) -> SignedUrl {
        self.sign(&Method::PUT, key, Some(by), now.plus(UPLOAD_WITHIN))
    }

    pub fn download(&self, key: FileKey, media_type: MediaType, by: Option<PlacementKey>, now: Timestamp) -> SignedUrl {
        self.sign(&Method::GET, key, by, now.plus(media_type.link_lifetime()))
    }

    /// Nothing in `url` is interpreted before its signature is verified. A URL that names no user counts against its
    /// conversation's share.
    pub(crate) fn verify(&self, method: &Method, url: &str, now: Timestamp) -> Result<(FileKey, PlacementKey), Error> {
        let (signed, presented) = url.rsplit_once("&sig=").ok_or(Error::Signature)?;
        let matches = |secret: &String| signature(secret, method, signed).as_bytes().ct_eq(presented.as_bytes()).into();
        if !(self.secrets)().iter().any(matches) {
            return Err(Error::Signature);
        }
        let (key, by, exp) = parse(signed).ok_or(Error::Signature)?;
        if now > exp { Err(Error::Expired) } else { Ok((key, by)) }
    }

    fn sign(&self, method: &Method, key: FileKey, by: Option<PlacementKey>, exp: Timestamp) -> SignedUrl {
        let by = by.map(|by| format!("&by={}", by.get())).unwrap_or_default();
        let signed = format!("{FILES_PATH}{}/{}?exp={}{by}", key.conversation, key.file, exp.as_millis());
        let secrets = (self.secrets)();
        let secret = secrets.first().expect("a process does not start without a peer token");
        SignedUrl { url: format!("{signed}&sig={}", signature(secret, method, &signed)), exp }
    }
}

fn signature(secret: &str, method: &Method, signed: &str) -> String {
    let key = hmac::sign(&hmac::Key::new(HMAC_SHA256, secret.as_bytes()), KEY_PURPOSE);
    let tag = hmac::sign(&hmac::Key::new(HMAC_SHA256, key.as_ref()), format!("{method} {signed}").as_bytes());
    HEXLOWER.encode(tag.as_ref())
}

fn parse(signed: &str) -> Option<(FileKey, PlacementKey, Timestamp)> {
    let (path, exp) = signed.strip_prefix(FILES_PATH)?.split_once("?exp=")?;
    let (conversation, file) = path.split_once('/')?;
    let key = FileKey { conversation: conversation.parse().ok()?, file: file.parse().ok()? };
    let (exp, by) = match exp.split_once("&by=") {
        Some((exp, by)) => (exp, PlacementKey::new(by.parse().ok()?)),
        None => (exp, key.conversation.home()),
    };
    Some((key, by, Timestamp::from_millis(exp.parse().ok()?)))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use cell_types::{ConversationId, FileId};

    use super::*;

    const NOW: Timestamp = Timestamp::from_millis(1_000_000);
    const KEY: FileKey = FileKey { conversation: ConversationId::FIRST, file: FileId::LAST };

    fn urls(secrets: &'static [&str]) -> FileUrls {
        FileUrls::new(|| secrets.iter().map(ToString::to_string).collect())
    }

    #[test]
    fn a_url_is_valid_for_one_method_until_it_expires() {
        let urls = urls(&["secret"]);
        for (signed, method, other, lifetime_s) in [
            (urls.upload(KEY, PlacementKey::new(7), NOW), Method::PUT, Method::GET, 900),
            (urls.download(KEY, MediaType::Png, Some(PlacementKey::new(7)), NOW), Method::GET, Method::PUT, 300),
            (urls.download(KEY, MediaType::Mp4, Some(PlacementKey::new(7)), NOW), Method::GET, Method::PUT, 21_600),
        ] {
            assert_eq!(signed.exp, NOW.plus(Duration::from_secs(lifetime_s)));
            assert_eq!(urls.verify(&method, &signed.url, signed.exp), Ok((KEY, PlacementKey::new(7))));
            assert_eq!(urls.verify(&other, &signed.url, NOW), Err(Error::Signature));
            let later = signed.exp.plus(Duration::from_millis(1));
            assert_eq!(urls.verify(&method, &signed.url, later), Err(Error::Expired));
        }
    }

    #[test]
    fn no_character_of_a_url_can_be_changed_removed_or_added() {
        let urls = urls(&["secret"]);
        let url = urls.download(KEY, MediaType::Png, Some(PlacementKey::new(7)), NOW).url;
        let changed = (0..url.len()).flat_map(|at| {
            let (before, this, after) = (&url[..at], &url[at..=at], &url[at + 1..]);
            ["", "1", "2", &this.to_uppercase()].map(|new| format!("{before}{new}{after}"))
        });
        for altered in changed.chain([format!("{url}&x=1")]).filter(|altered| *altered != url) {
            assert_eq!(urls.verify(&Method::GET, &altered, NOW), Err(Error::Signature), "{altered}");
        }
    }

    #[test]
    fn a_url_is_valid_while_its_peer_token_is() {
        let url = urls(&["old"]).download(KEY, MediaType::Png, Some(PlacementKey::new(7)), NOW).url;
        assert_eq!(urls(&["new", "old"]).verify(&Method::GET, &url, NOW), Ok((KEY, PlacementKey::new(7))));
        assert_eq!(urls(&["new"]).verify(&Method::GET, &url, NOW), Err(Error::Signature));
    }
}
