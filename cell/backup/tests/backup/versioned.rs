//! A bucket with versioning and Object Lock as Amazon documents it. The servers that tests can install demand no checksum.

use std::sync::{Arc, Mutex};

use axum::Router;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use cell_backup::store::Cause;
use cell_backup::{Location, Store};
use http::{HeaderMap, Method, StatusCode, Uri};

use crate::s3::{access_key, serve};
use crate::support::noise;

/// The versions of one object, oldest first: the ID, and whether it is a delete marker.
#[derive(Default)]
struct Bucket {
    versions: Vec<(u32, bool)>,
    last_id: u32,
    is_locked: bool,
    /// It reports version IDs, but keeps one version, and cannot address it.
    lacks_versions: bool,
}

async fn answer(State(bucket): State<Arc<Mutex<Bucket>>>, method: Method, uri: Uri, headers: HeaderMap) -> Response {
    let mut bucket = bucket.lock().expect("not poisoned");
    let refuse = |status, code, message| {
        (status, format!("<Error><Code>{code}</Code><Message>{message}</Message></Error>")).into_response()
    };
    if !headers["authorization"].to_str().is_ok_and(|signature| signature.contains("/eu-west-3/s3/")) {
        return refuse(StatusCode::BAD_REQUEST, "AuthorizationHeaderMalformed", "The region is wrong.");
    }
    match (&method, uri.query().and_then(|query| query.strip_prefix("versionId=")?.parse::<u32>().ok())) {
        (&Method::PUT, _) if !headers.contains_key("content-md5") => {
            return refuse(
                StatusCode::BAD_REQUEST,
                "InvalidRequest",
                "Content-MD5 is required with Object Lock parameters",
            );
        }
        (_, Some(_)) if bucket.lacks_versions => return refuse(StatusCode::NOT_IMPLEMENTED, "NotImplemented", ""),
        (&Method::DELETE, None) if bucket.lacks_versions => bucket.versions.clear(),
        (&Method::DELETE, Some(id)) if bucket.is_locked && bucket.versions.contains(&(id, false)) => {
            return refuse(
                StatusCode::FORBIDDEN,
                "AccessDenied",
                "Access Denied because object protected by object lock.",
            );
        }
        (&Method::DELETE, Some(id)) => {
            bucket.versions.retain(|(other, _)| *other != id);
            return StatusCode::NO_CONTENT.into_response();
        }
        (&Method::PUT | &Method::DELETE, _) => {
            bucket.last_id += 1;
            let version = (bucket.last_id, method == Method::DELETE);
            bucket.versions.push(version);
        }
        _ => {}
    }
    let Some(&(id, is_marker)) = bucket.versions.last() else { return StatusCode::NOT_FOUND.into_response() };
    let status = if is_marker && method == Method::HEAD { StatusCode::NOT_FOUND } else { StatusCode::OK };
    let marker = is_marker.then_some([("x-amz-delete-marker", "true")]);
    (status, [("x-amz-version-id", id.to_string())], marker, ()).into_response()
}

#[tokio::test]
async fn a_deletion_removes_every_version_once_the_lock_has_ended() {
    let bucket = Arc::new(Mutex::new(Bucket { is_locked: true, ..Bucket::default() }));
    let endpoint = serve(Router::new().fallback(answer).with_state(bucket.clone())).await;
    let open = |region| -> Arc<dyn Store> {
        Location::new("s3://bucket", Some(&endpoint), region).unwrap().open(&access_key("secret")).unwrap()
    };
    assert!(open(None).put("a", noise(1)).await.unwrap_err().to_string().contains("region"));
    let store = open(Some("eu-west-3"));
    for _ in 0..2 {
        store.put("a", noise(1)).await.unwrap();
    }
    assert!(matches!(store.delete("a").await.unwrap_err().cause, Cause::Locked(_)));
    assert_eq!(bucket.lock().unwrap().versions.len(), 2, "a locked object stays listed, for a later deletion");

    bucket.lock().unwrap().is_locked = false;
    // This process has not seen a version yet.
    open(Some("eu-west-3")).delete("a").await.unwrap();
    assert_eq!(bucket.lock().unwrap().versions, []);
}

#[tokio::test]
async fn a_server_that_reports_versions_but_cannot_delete_one_gets_a_plain_deletion() {
    let bucket = Arc::new(Mutex::new(Bucket { lacks_versions: true, ..Bucket::default() }));
    let endpoint = serve(Router::new().fallback(answer).with_state(bucket.clone())).await;
    let store =
        Location::new("s3://bucket", Some(&endpoint), Some("eu-west-3")).unwrap().open(&access_key("secret")).unwrap();
    for _ in 0..2 {
        store.put("a", noise(1)).await.unwrap();
        store.delete("a").await.unwrap();
        assert_eq!(bucket.lock().unwrap().versions, []);
    }
}
