//! Releasing unattached files, and how audio and video are served.

use anyhow::Context;
use e2e_conformance::api::Response;
use e2e_conformance::session::{mid, to_user};
use e2e_conformance::{ApiCluster, Session};
use serde_json::{Value, json};

use crate::groups::{expect_ok, refusal};

const MINUTE_MS: u64 = 60_000;

pub(super) async fn check(t: &ApiCluster) -> anyhow::Result<()> {
    tokio::try_join!(
        a_released_file_frees_its_place(t),
        only_an_own_unattached_file_is_released(t),
        media_have_their_type_and_a_long_link(t),
    )?;
    Ok(())
}

async fn reserve(session: &mut Session, user: &str, size: usize) -> anyhow::Result<Value> {
    session.request(json!({"t": "upload", "to": {"user": user}, "name": "file.bin", "size": size})).await
}

/// Returns the response to `upload`.
async fn upload(t: &ApiCluster, session: &mut Session, user: &str, content: &str) -> anyhow::Result<Value> {
    let reserved = reserve(session, user, content.len()).await?;
    follow(t, "PUT", &reserved, content).await?.ok()?;
    Ok(reserved)
}

async fn follow(t: &ApiCluster, method: &str, response: &Value, body: &str) -> anyhow::Result<Response> {
    let url = response["url"].as_str().with_context(|| format!("no url in {response}"))?;
    t.api.with_key("").request(method, url, body).await
}

fn about_file(command: &str, file: &Value) -> Value {
    json!({"t": command, "conv": file["conv"], "file": file["file"]})
}

async fn a_released_file_frees_its_place(t: &ApiCluster) -> anyhow::Result<()> {
    let mut ann = t.fixture.open("place-ann", "phone", 0).await?;
    let file = upload(t, &mut ann, "place-ben", "bytes").await?;
    for _ in 1..32 {
        assert_eq!(reserve(&mut ann, "place-ben", 1).await?["t"], "upload");
    }
    assert_eq!(refusal(&reserve(&mut ann, "place-ben", 1).await?), (413, "too_large"));

    // The second is a retry.
    for _ in 0..2 {
        expect_ok(&mut ann, about_file("release", &file)).await?;
    }
    assert_eq!(refusal(&ann.request(about_file("download", &file)).await?), (404, "not_found"));
    assert_eq!(reserve(&mut ann, "place-ben", 1).await?["t"], "upload");
    assert_eq!(refusal(&reserve(&mut ann, "place-ben", 1).await?), (413, "too_large"));
    Ok(())
}

async fn only_an_own_unattached_file_is_released(t: &ApiCluster) -> anyhow::Result<()> {
    let mut ann = t.fixture.open("release-ann", "phone", 0).await?;
    let mut ben = t.fixture.open("release-ben", "phone", 1).await?;
    let file = upload(t, &mut ann, "release-ben", "bytes").await?;
    expect_ok(&mut ben, about_file("release", &file)).await?;
    let mut send = to_user("release-ben", &mid(), "look");
    send["files"] = json!([file["file"]]);
    expect_ok(&mut ann, send).await?;
    expect_ok(&mut ann, about_file("release", &file)).await?;

    let link = ben.request(about_file("download", &file)).await?;
    assert_eq!(follow(t, "GET", &link, "").await?.text, "bytes");
    Ok(())
}

async fn media_have_their_type_and_a_long_link(t: &ApiCluster) -> anyhow::Result<()> {
    let mut ann = t.fixture.open("media-ann", "phone", 0).await?;
    for (start, media_type, disposition, minutes) in [
        ("\0\0\0\x18ftypisom\0\0\0\0isommp42", "video/mp4", "inline", 360),
        ("ID3\x04\0\0\0\0\0\0", "audio/mpeg", "inline", 360),
        ("RIFF\x24\0\0\0WAVEfmt ", "audio/wav", "inline", 360),
        ("GIF89a", "image/gif", "inline", 5),
        ("<!DOCTYPE html><html>", "application/octet-stream", "attachment", 5),
    ] {
        let file = upload(t, &mut ann, "media-ben", &format!("{start}{}", "\0".repeat(64))).await?;
        let link = ann.request(about_file("download", &file)).await?;
        let now = ann.request(json!({"t": "ping"})).await?["now"].as_u64().context("a pong has the time")?;
        let left_ms = link["exp"].as_u64().context("a link expires")? - now;
        assert!(left_ms.abs_diff(minutes * MINUTE_MS) < MINUTE_MS, "{link} at {now}");

        let headers = follow(t, "GET", &link, "").await?.headers;
        assert_eq!((link["type"].as_str(), headers["content-type"].to_str()?), (Some(media_type), media_type));
        assert!(headers["content-disposition"].to_str()?.starts_with(disposition), "{headers:?}");
    }
    Ok(())
}
