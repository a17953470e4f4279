//! The server API of a local cluster: its address, its keys, and the settings that `up` refuses.

use std::os::unix::fs::PermissionsExt;

use serde_json::{Value, json};
use tokio::process::Command;

use crate::support::{Folder, ONE_REPLICA, replicas};

async fn shell(line: &str) -> Value {
    let output = Command::new("sh").args(["-c", line]).env("NO_PROXY", "*").output().await.unwrap();
    serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{line}: {output:?}"))
}

/// Writes a cluster file next to the data directory.
fn manifest(folder: &Folder, spec: &Value) -> String {
    let path = folder.path().with_file_name("cluster.yaml");
    let cluster = json!({ "apiVersion": "chatcells.dev/v1alpha1", "kind": "ChatCluster", "metadata": { "name": "local" }, "spec": spec });
    std::fs::write(&path, cluster.to_string()).unwrap();
    path.display().to_string()
}

#[tokio::test]
async fn the_printed_curl_line_works_across_restarts_until_the_api_is_turned_off() {
    let folder = Folder::new();
    let mut up = folder.up(ONE_REPLICA).await;
    let curl = up.line_with("  curl ").await;
    assert!(curl.contains(replicas(&folder.status().await.1)[0]["api"].as_str().unwrap()), "{curl}");
    let curl = &curl[curl.find("curl ").unwrap()..];
    assert_eq!(shell(curl).await["cseq"], 1);
    folder.run_ok(&["down"]).await;
    up.wait_for_exit().await;

    let key = folder.run_ok(&["keys", "create", "backend", "--scopes", "read"]).await;
    let file = folder.path().join("api-keys.json");
    assert!(key.starts_with("cck_") && !std::fs::read_to_string(&file).unwrap().contains(&key[4..68]), "{key}");
    assert_eq!(std::fs::metadata(&file).unwrap().permissions().mode() & 0o777, 0o600);
    assert_eq!(folder.run(&["keys", "create", "backend"]).await.status.code(), Some(1));

    let mut up = folder.up(&[]).await;
    assert_eq!(shell(curl).await["cseq"], 2);
    folder.run_ok(&["keys", "revoke", "curl-example"]).await;
    let listed: Value = serde_json::from_str(&folder.run_ok(&["keys", "list", "-o", "json"]).await).unwrap();
    assert_eq!(
        listed,
        json!({ "keys": [{ "name": "backend", "scopes": ["read"], "created": listed["keys"][0]["created"] }] })
    );
    folder.run_ok(&["down"]).await;
    up.wait_for_exit().await;

    let _up = folder.up(&["-f", &manifest(&folder, &json!({ "api": { "enabled": false } }))]).await;
    assert_eq!(replicas(&folder.status().await.1)[0].get("api"), None);
}

#[tokio::test]
async fn unusable_settings_are_refused_by_name_and_nothing_is_stored() {
    let folder = Folder::new();
    std::fs::write(folder.path().with_file_name("hook.key"), "password").unwrap();
    let hook = |url: &str, file: &str| json!({ "beforeSend": { "url": url, "signing": { "file": file } } });
    for (spec, expected) in [
        (hook("https://app.example", "hook.key"), "must begin with whsec_"),
        (hook("https://app.example", "missing.key"), "missing.key"),
        (hook("http://app.example", "hook.key"), "spec.beforeSend.url"),
        (json!({ "subscriptions": [{ "name": "Crm" }] }), "spec.subscriptions[0].name"),
        (json!({ "subscriptions": [{ "name": "crm", "types": ["message.sent"] }] }), "message.created"),
    ] {
        let mut up = folder.chatctl(&["up", "--listen", "127.0.0.1:0", "-f", &manifest(&folder, &spec)]);
        let output = up.current_dir(folder.path().parent().unwrap()).output();
        let output = tokio::time::timeout(crate::support::TIMEOUT, output).await.unwrap().unwrap();
        assert!(String::from_utf8_lossy(&output.stderr).contains(expected), "{spec}: {output:?}");
        assert!(!output.status.success() && !folder.path().join("cluster.json").exists());
    }
}
