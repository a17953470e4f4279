//! Posts to the application's backend, signed as Standard Webhooks specifies.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cell_outbound::{Client, Limits};
use cell_raft::seams::Clock;
use cell_types::backend::{self, SigningSecrets};
use futures_util::future::BoxFuture;
use http::header::CONTENT_TYPE;
use http::{Request, Uri};
use ring::hmac;
use tokio::sync::watch;

use super::clock::SystemClock;
use super::key_files::KeyFiles;
use crate::common::application::{Endpoint, PostRequest, PostResponse};

pub(crate) struct HttpEndpoint {
    client: Client,
    url: Uri,
    keys: watch::Receiver<Vec<hmac::Key>>,
}

impl HttpEndpoint {
    /// Loads the signing secrets, now and whenever their file changes. Without them every post fails, but the replica starts: a
    /// deleted Secret must not keep an evicted pod from coming back.
    pub(crate) fn open(settings: &backend::Endpoint, client: Client, files: &KeyFiles) -> anyhow::Result<Arc<Self>> {
        let url = settings.url.parse().context("the URL is invalid")?;
        let file = &settings.signing_file;
        let name = file.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let (sender, keys) = watch::channel(Vec::new());
        let mut is_first = true;
        files.follow_beside(&format!("the signing secrets {name}"), file, &[&name.clone()], move |files, _, _| {
            let loaded = read_keys(files.get(&name)).map(|keys| drop(sender.send_replace(keys)));
            // The next reload, a second later, reports the error.
            if std::mem::take(&mut is_first) { Ok(()) } else { loaded }
        })?;
        Ok(Arc::new(Self { client, url, keys }))
    }
}

impl Endpoint for HttpEndpoint {
    fn post(&self, post: PostRequest) -> BoxFuture<'_, Result<PostResponse, String>> {
        Box::pin(async move {
            if self.keys.borrow().is_empty() {
                return Err("the signing file is missing or malformed; the replica's log has the cause".into());
            }
            let seconds = SystemClock.now().as_millis() / 1000;
            let signatures = signatures(&self.keys.borrow(), &post.id, seconds, &post.body);
            let request = Request::post(self.url.clone())
                .header(CONTENT_TYPE, post.content_type)
                .header("webhook-id", post.id)
                .header("webhook-timestamp", seconds)
                .header("webhook-signature", signatures)
                .body(post.body)
                .map_err(|error| format!("failed to build the request: {error}"))?;
            let limits = Limits { timeout: post.timeout, response_len_max: post.response_len_max };
            let response = self.client.send_truncating(request, limits).await.map_err(|error| error.to_string())?;
            let (head, body) = response.into_parts();
            let retry_after =
                cell_outbound::retry_after(&head.headers, Duration::from_millis(SystemClock.now().as_millis()));
            Ok(PostResponse { status: head.status.as_u16(), retry_after, body })
        })
    }
}

fn read_keys(file: Option<&Vec<u8>>) -> anyhow::Result<Vec<hmac::Key>> {
    let secrets: SigningSecrets = str::from_utf8(file.context("the file does not exist")?)?.parse()?;
    Ok(secrets.iter().map(|secret| hmac::Key::new(hmac::HMAC_SHA256, secret)).collect())
}

fn signatures(keys: &[hmac::Key], id: &str, seconds: u64, body: &[u8]) -> String {
    let sign = |key| {
        let mut context = hmac::Context::with_key(key);
        context.update(format!("{id}.{seconds}.").as_bytes());
        context.update(body);
        format!("v1,{}", STANDARD.encode(context.sign()))
    };
    keys.iter().map(sign).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_secret_gives_one_signature_over_id_time_and_body() {
        let keys = [[1; 32], [2; 32]].map(|secret| hmac::Key::new(hmac::HMAC_SHA256, &secret));
        assert_eq!(
            signatures(&keys, "id", 1_790_000_000, b"[]"),
            "v1,yBFZHf3J2HYpViBLtSeGULHnYOS651dgFVovlYX6Y6E= v1,AHX+bwbfqEIiPR3wotc+sHUCjMz02Acsuz91wttXYmc="
        );
    }
}
