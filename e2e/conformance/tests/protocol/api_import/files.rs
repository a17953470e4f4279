//! `chatctl import` with the files inside an export.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use axum::Router;
use axum::extract::State;
use axum::http::{HeaderMap, Method, StatusCode, Uri};
use e2e_conformance::api::Api;
use tokio::net::TcpListener;

use super::*;

/// The photos of one sender. They exceed the limit of 32 unattached files.
const PHOTOS: u64 = 40;

/// Forwards to the server API, and interrupts the import just before it attaches files.
#[derive(Clone)]
struct Interrupter {
    api: Api,
    reserved: Arc<Mutex<BTreeSet<String>>>,
}

async fn forward(
    State(to): State<Interrupter>,
    method: Method,
    uri: Uri,
    headers: HeaderMap,
    body: String,
) -> (StatusCode, String) {
    if uri.path() == "/v1/imports" && body.contains("\"files\"") {
        return (StatusCode::UNAUTHORIZED, json!({"name": "token", "detail": "interrupted"}).to_string());
    }
    let key = headers.get("idempotency-key").and_then(|key| key.to_str().ok());
    let api = key.map_or_else(|| to.api.clone(), |key| to.api.idempotent(key));
    let response = api.request(method.as_str(), &uri.to_string(), &body).await.expect("the cluster responds");
    if uri.path() == "/v1/files" {
        to.reserved
            .lock()
            .expect("no panic happens under this lock")
            .extend(response.json["file"].as_str().map(str::to_owned));
    }
    (StatusCode::from_u16(response.status).expect("it was a status"), response.text)
}

/// A personal chat of Telegram: a photo beyond retention, the photos, a file that is too large, and a path that leads outside.
fn write_export(folder: &Path) -> anyhow::Result<()> {
    let mut paths = vec!["photos/old.gif".to_owned()];
    paths.extend((0..PHOTOS).map(|number| format!("photos/{number}.gif")));
    fs::create_dir_all(folder.join("photos"))?;
    for path in &paths {
        fs::write(folder.join(path), format!("GIF89a {path}"))?;
    }
    fs::write(folder.join("large.bin"), [b'x'; 1001])?;
    paths.extend(["large.bin".to_owned(), "../import.key".to_owned()]);
    let message = |(id, path): (u64, &String)| {
        let (time, text) = (if id == 0 { 1_000 } else { TS / 1_000 + id }, if id == 1 { "A caption" } else { "" });
        json!({"id": id, "date_unixtime": time, "from_id": "user2", "photo": path, "text": text})
    };
    let messages: Vec<_> = (0..).zip(&paths).map(message).collect();
    Ok(fs::write(
        folder.join("result.json"),
        json!({"type": "personal_chat", "id": 2, "messages": messages}).to_string(),
    )?)
}

#[tokio::test]
async fn files_are_imported_once_despite_interruptions() -> anyhow::Result<()> {
    let t = ApiCluster::single(json!({"retention": {"directDays": 10_000}, "files": {"sizeMax": 1000}})).await?;
    let (export, key) = (t.folder.path().join("export"), t.folder.path().join("import.key"));
    write_export(&export)?;
    fs::write(&key, &t.api.key)?;
    let arguments = ["telegram", text(&export)?, "--account", "1", "--accept-loss"];

    let interrupter = Interrupter { api: t.api.clone(), reserved: Arc::default() };
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let url = format!("http://{}", listener.local_addr()?);
    tokio::spawn(axum::serve(listener, Router::new().fallback(forward).with_state(interrupter.clone())).into_future());
    for _ in 0..3 {
        let line = [&["import", "--url", &url, "--key-file", text(&key)?], &arguments[..]].concat();
        let errors = String::from_utf8(t.cluster.command(&line).output().await?.stderr)?;
        assert!(errors.contains("interrupted"), "{errors}");
    }

    let report = import_twice(&t, &arguments).await?;
    assert_eq!([&report["imported"], &report["files"]], [PHOTOS + 2, PHOTOS]);
    for (reason, record) in [("beyondRetention", 0), ("fileTooLarge", PHOTOS + 1), ("fileOutside", PHOTOS + 2)] {
        assert_eq!(column(&report["skipped"][reason], "/record"), [format!(".messages[{record}]")]);
    }
    let conv = &report["conversations"][0]["conv"];
    let bodies = column(&messages(&t, conv).await?, "/body");
    let first = json!({"id": bodies[0]["files"][0]["id"], "name": "0.gif", "size": 19, "type": "image/gif"});
    assert_eq!(bodies[0], json!({"text": "A caption", "files": [first]}));
    assert_eq!(bodies[usize::try_from(PHOTOS)?..], ["[file: large.bin]", "[file: import.key]"]);

    let mut attached = BTreeSet::new();
    for (number, id) in bodies.iter().filter_map(|body| body["files"][0]["id"].as_str()).enumerate() {
        let link = t.api.get(&format!("{}/files/{id}", path(conv)?)).await?.ok()?;
        let download = t.api.get(link["url"].as_str().context("the link has no url")?).await?;
        assert_eq!(download.text, format!("GIF89a photos/{number}.gif"));
        attached.insert(id.to_owned());
    }
    let reserved = interrupter.reserved.lock().expect("no panic happens under this lock").clone();
    assert!(!reserved.is_empty() && reserved.is_subset(&attached), "the interrupted runs have left files behind");

    // Only an attached file is deleted with its message.
    t.api.delete(&format!("{}/messages/1", path(conv)?)).await?.ok()?;
    let id = first["id"].as_str().context("the file has no id")?;
    assert_eq!(t.api.get(&format!("{}/files/{id}", path(conv)?)).await?.status, 404);
    t.finish().await
}
