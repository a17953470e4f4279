//! Uploads and downloads through signed URLs, as `curl` makes them, with a folder and with a real S3 server.

mod disaster;
mod erasure;

use e2e_kit::file_cluster::{ACCESS_KEY, FileCluster, curl, noise, put};
use e2e_kit::{BackupStore, HEAL_LIMIT, Options, Poller, await_condition, metrics};
use serde_json::json;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;

const PNG: &[u8] = b"\x89PNG\r\n\x1a\nthe rest is not checked";
const CHUNKED: &[&str] = &["-H", "Transfer-Encoding: chunked"];

/// Above the size from which curl sends `Expect: 100-continue`, and no multiple of a buffer's size.
const LARGE: usize = 3_000_001;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn files_are_transferred_through_a_folder() -> anyhow::Result<()> {
    let spec = json!({"origins": ["https://app.example"], "http": {"pathPrefix": "/chat"}});
    let mut site = FileCluster::start(spec, None, Options::default()).await?;
    any_store_keeps_the_contract(&site).await?;
    a_url_permits_nothing_else(&site).await?;
    cors_follows_the_origins(&site).await?;

    let welcome = Poller::new(&site.cluster.target().await?, "alice")?.welcome().await?;
    assert!(welcome["features"].as_array().is_some_and(|features| features.contains(&"files".into())), "{welcome}");
    let gateway = site.cluster.status().await?.gateways.remove(0).metrics;
    assert!(metrics::value(&gateway, "chatcells_file_downloaded_bytes_total").await? >= LARGE as u64);
    assert_eq!(metrics::value(&gateway, "chatcells_file_store_errors_total").await?, 0);

    let url = site.download_url(&site.upload("a.png", PNG).await?).await?;
    assert_eq!(curl(&format!("{}/chat{url}", site.client), &[]).await?.expect(200)?.body, PNG);
    let leader = site.cluster.leader().await?;
    site.cluster.pid(&leader.name).await?.kill().await?;
    assert_eq!(curl(&format!("{}{url}", site.gateway), &[]).await?.expect(200)?.body, PNG);
    site.cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn files_are_transferred_through_seaweedfs() -> anyhow::Result<()> {
    let (server, options) = (BackupStore::in_bucket().await?, || Options { replicas: 1, ..Options::default() });
    let site = FileCluster::start(json!({}), Some(&server), options()).await?;
    any_store_keeps_the_contract(&site).await?;
    credentials_are_reloaded(&site).await?;
    assert!(!site.cluster.data().join("files").exists());
    site.cluster.finish().await?;

    let site = FileCluster::start(json!({"files": {"s3": {"redirect": true}}}), Some(&server), options()).await?;
    downloads_are_redirected(&site, server.endpoint().unwrap_or_default()).await?;
    site.cluster.finish().await
}

async fn any_store_keeps_the_contract(site: &FileCluster) -> anyhow::Result<()> {
    every_port_takes_and_serves_files(site).await?;
    only_images_are_shown_inline(site).await?;
    one_range_is_served(site).await?;
    a_failed_upload_leaves_nothing_and_can_be_repeated(site).await?;
    the_first_upload_wins(site).await?;
    the_store_is_listed_in_pages(site).await?;
    deleting_the_message_invalidates_its_urls_and_removes_the_bytes(site).await
}

async fn every_port_takes_and_serves_files(site: &FileCluster) -> anyhow::Result<()> {
    let ports = [&site.api, &site.client, &site.gateway];
    for (seed, (to, arguments)) in (0..).zip(ports.into_iter().flat_map(|port| [(port, &[][..]), (port, CHUNKED)])) {
        let (bytes, file) = (noise(LARGE, seed), site.reserve("large.bin", LARGE).await?);
        put(&format!("{to}{}", file.upload_url), &bytes, arguments).await?.expect(200)?;
        let url = site.download_url(&file).await?;
        for from in ports {
            assert!(curl(&format!("{from}{url}"), &[]).await?.expect(200)?.body == bytes, "from {to} to {from}");
        }
    }
    let file = site.reserve("abc", 3).await?;
    let response = put(&format!("{}{}", site.api, file.upload_url), b"abc", &["-H", "Content-Type: image/png"]).await?;
    let sha256 = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";
    assert_eq!(
        response.json()?,
        json!({"file": file.id, "size": 3, "type": "application/octet-stream", "sha256": sha256})
    );
    Ok(())
}

async fn only_images_are_shown_inline(site: &FileCluster) -> anyhow::Result<()> {
    for (name, bytes, media_type, disposition) in [
        ("a.html", PNG, "image/png", "inline; filename=\"a.html\"; filename*=UTF-8''a.html"),
        (
            "\";ü.png",
            b"<svg onload='alert(1)'/>",
            "application/octet-stream",
            "attachment; filename=\"___.png\"; filename*=UTF-8''%22%3B%C3%BC.png",
        ),
    ] {
        let url = site.download_url(&site.upload(name, bytes).await?).await?;
        for (port, arguments) in [(&site.api, &[][..]), (&site.client, &[]), (&site.client, &["--head"])] {
            let reply = curl(&format!("{port}{url}"), arguments).await?.expect(200)?;
            for (header, expected) in [
                ("content-type", media_type),
                ("content-disposition", disposition),
                ("content-length", &bytes.len().to_string()),
                ("x-content-type-options", "nosniff"),
                ("content-security-policy", "sandbox"),
                ("cache-control", "private, no-store"),
            ] {
                assert_eq!(reply.header(header), expected, "{header} from {port}");
            }
        }
    }
    Ok(())
}

async fn one_range_is_served(site: &FileCluster) -> anyhow::Result<()> {
    let bytes = noise(600_000, 7);
    let url = format!("{}{}", site.client, site.download_url(&site.upload("ranges", &bytes).await?).await?);
    for (requested, range) in
        [("0-0", 0..1), ("5-599998", 5..599_999), ("300000-", 300_000..600_000), ("-3", 599_997..600_000)]
    {
        let reply = curl(&url, &["--range", requested]).await?.expect(206)?;
        assert_eq!(reply.header("content-range"), format!("bytes {}-{}/600000", range.start, range.end - 1));
        assert!(reply.body == bytes[range], "{requested}");
    }
    assert_eq!(curl(&url, &["--range", "600000-"]).await?.expect(416)?.header("content-range"), "bytes */600000");
    curl(&url, &["--range", "0-0", "-H", "If-Range: \"other\""]).await?.expect(200).map(drop)
}

async fn a_failed_upload_leaves_nothing_and_can_be_repeated(site: &FileCluster) -> anyhow::Result<()> {
    let file = site.reserve("retried", LARGE).await?;
    let url = format!("{}{}", site.gateway, file.upload_url);
    for len in [LARGE - 1, LARGE + 1] {
        let sized = put(&url, &noise(len, 1), &["--expect100-timeout", "60"]).await?.expect(400)?;
        assert_eq!(sized.sent_bytes, 0, "the length is refused before `100 Continue`");
        put(&url, &noise(len, 1), CHUNKED).await?.expect(400)?;
    }
    let mut abandoned = TcpStream::connect(site.gateway.trim_start_matches("http://")).await?;
    let head = format!("PUT {} HTTP/1.1\r\nHost: x\r\nContent-Length: {LARGE}\r\n\r\n", file.upload_url);
    abandoned.write_all(&[head.as_bytes(), &noise(LARGE / 2, 1)].concat()).await?;
    drop(abandoned);
    put(&url, &noise(LARGE, 2), &[]).await?.expect(200)?;
    site.await_objects(&file, 1).await
}

async fn the_first_upload_wins(site: &FileCluster) -> anyhow::Result<()> {
    let (file, one, other) = (site.reserve("raced", LARGE).await?, noise(LARGE, 1), noise(LARGE, 2));
    let [here, there] = [&site.client, &site.gateway].map(|port| format!("{port}{}", file.upload_url));
    // At this rate, both have begun before either ends.
    let slowly = ["--limit-rate", "3M"];
    let (first, second) = tokio::try_join!(put(&here, &one, &slowly), put(&there, &other, &slowly))?;
    let ((won, winner), (lost, loser)) =
        if first.status == 200 { ((first, one), (second, other)) } else { ((second, other), (first, one)) };
    assert_eq!(lost.expect(409)?.json()?["name"], "conflict");
    assert_eq!(put(&here, &winner, &[]).await?.expect(200)?.json()?, won.expect(200)?.json()?);
    put(&here, &loser, &[]).await?.expect(409)?;
    assert!(curl(&format!("{}{}", site.api, site.download_url(&file).await?), &[]).await?.body == winner);
    site.await_objects(&file, 1).await
}

async fn the_store_is_listed_in_pages(site: &FileCluster) -> anyhow::Result<()> {
    let all = site.store.list(None, 1_000).await?;
    assert!(all.len() > 6 && all.is_sorted_by_key(|listed| listed.object.to_string()), "{all:?}");
    assert_eq!(site.store.list(None, 3).await?, all[..3]);
    assert_eq!(site.store.list(Some(all[2].object), 3).await?, all[3..6]);
    assert_eq!(site.store.list(all.last().map(|listed| listed.object), 3).await?, []);
    let other = cell_backup::files::Object { upload: !all[0].object.upload, ..all[0].object };
    assert_eq!((site.store.exists(all[0].object).await?, site.store.exists(other).await?), (true, false));
    Ok(())
}

async fn deleting_the_message_invalidates_its_urls_and_removes_the_bytes(site: &FileCluster) -> anyhow::Result<()> {
    let file = site.upload("a.png", PNG).await?;
    let message = json!({"from": "alice", "to": {"user": "bob"}, "body": "look", "files": [file.id]});
    let cseq = site.call("POST", "/v1/messages", Some(message)).await?["cseq"].take();
    let url = site.download_url(&file).await?;
    curl(&format!("{}{url}", site.gateway), &[]).await?.expect(200)?;

    site.call("DELETE", &format!("/v1/conversations/{}/messages/{cseq}", file.conversation), None).await?;
    for port in [&site.gateway, &site.client, &site.api] {
        curl(&format!("{port}{url}"), &[]).await?.expect(404)?;
        put(&format!("{port}{}", file.upload_url), PNG, &[]).await?.expect(404)?;
    }
    site.await_objects(&file, 0).await
}

async fn a_url_permits_nothing_else(site: &FileCluster) -> anyhow::Result<()> {
    let (file, other) = (site.upload("a.png", PNG).await?, site.upload("b.png", PNG).await?);
    let url = site.download_url(&file).await?;
    for port in [&site.api, &site.client] {
        let unsigned = url.split('?').next().unwrap_or_default();
        for altered in [&url.replace(&file.id, &other.id), &url.replace("exp=", "exp=1"), unsigned, &file.upload_url] {
            curl(&format!("{port}{altered}"), &[]).await?.expect(403)?;
        }
        put(&format!("{port}{url}"), PNG, &[]).await?.expect(403)?;
        curl(&format!("{port}{url}"), &["-X", "DELETE"]).await?.expect(403)?;
    }
    Ok(())
}

async fn cors_follows_the_origins(site: &FileCluster) -> anyhow::Result<()> {
    let url = format!("{}{}", site.client, site.reserve("a.png", PNG.len()).await?.upload_url);
    let (own, foreign) = (["-H", "Origin: https://app.example"], ["-H", "Origin: https://other.example"]);
    let preflight_arguments = [
        "-X",
        "OPTIONS",
        "-H",
        "Access-Control-Request-Method: PUT",
        "-H",
        "Access-Control-Request-Headers: content-type",
    ];
    let preflight = curl(&url, &[&preflight_arguments[..], &own].concat()).await?.expect(204)?;
    assert!(preflight.header("access-control-allow-methods").contains("PUT"));
    assert_eq!(preflight.header("access-control-allow-headers"), "content-type");
    for reply in [preflight, put(&url, b"short", &own).await?.expect(400)?, put(&url, PNG, &own).await?.expect(200)?] {
        assert_eq!(reply.header("access-control-allow-origin"), "https://app.example");
    }
    for reply in [curl(&url, &[&preflight_arguments[..], &foreign].concat()).await?, put(&url, PNG, &foreign).await?] {
        assert_eq!(reply.expect(403)?.header("access-control-allow-origin"), "");
    }
    Ok(())
}

async fn credentials_are_reloaded(site: &FileCluster) -> anyhow::Result<()> {
    let url = format!("{}{}", site.gateway, site.download_url(&site.upload("a.png", PNG).await?).await?);
    let upload_url = format!("{}{}", site.gateway, site.reserve("large.bin", LARGE).await?.upload_url);
    for (key, status) in [(ACCESS_KEY.replace(":\"secret", ":\"wrong"), 503), (ACCESS_KEY.to_owned(), 200)] {
        std::fs::write(site.path("s3.json"), key)?;
        let get =
            async || curl(&url, &[]).await.and_then(|reply| reply.expect(status)).map_err(|error| error.to_string());
        await_condition(&format!("a download is {status}"), HEAL_LIMIT, get).await?;
        put(&upload_url, &noise(LARGE, 1), &[]).await?.expect(status)?;
    }
    site.cluster.wait_logged("SignatureDoesNotMatch").await
}

async fn downloads_are_redirected(site: &FileCluster, endpoint: &str) -> anyhow::Result<()> {
    for (bytes, media_type, kind) in
        [(PNG, "image/png", "inline"), (b"<html>", "application/octet-stream", "attachment")]
    {
        let url = site.download_url(&site.upload("a b+ü&.png", bytes).await?).await?;
        let redirect = curl(&format!("{}{url}", site.gateway), &[]).await?.expect(307)?;
        let location = redirect.header("location");
        assert!(location.starts_with(endpoint) && location.contains("X-Amz-Expires=60&"), "{location}");
        let reply = curl(location, &[]).await?.expect(200)?;
        let disposition = format!("{kind}; filename=\"a b___.png\"; filename*=UTF-8''a%20b%2B%C3%BC%26.png");
        assert_eq!((reply.header("content-type"), reply.header("content-disposition")), (media_type, &*disposition));
        assert_eq!(reply.body, bytes);
    }
    let song = site.download_url(&site.upload("a.flac", b"fLaC\0\0\0\x22").await?).await?;
    curl(&format!("{}{song}", site.gateway), &[]).await?.expect(307)?;
    assert_eq!(curl(&format!("{}{song}", site.gateway), &["--range", "0-3"]).await?.expect(206)?.body, b"fLaC");
    assert!(curl(&site.client, &[]).await?.header("content-security-policy").contains(endpoint));
    Ok(())
}
