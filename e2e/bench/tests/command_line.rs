//! Tests the binary: multiple processes, its output and its exit codes.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking, its helpers too")]

#[allow(dead_code, reason = "another test uses the rest")]
#[path = "../../load/tests/fake/mod.rs"]
mod fake;

use std::path::Path;
use std::process::Output;

use tokio::process::Command;

use fake::{Behavior, Bug, FakeServer, KEY};

/// Runs `load` against a server.
async fn load(server: &FakeServer, folder: &Path, arguments: &str) -> Output {
    let key = folder.join("token.key");
    std::fs::write(&key, format!("{KEY}\n")).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_load"));
    command.args(arguments.split(' ')).arg("--token-key").arg(key);
    for address in &server.addresses {
        command.args(["--url", &address.to_string()]);
    }
    command.kill_on_drop(true).output().await.unwrap()
}

fn json(output: &Output) -> serde_json::Value {
    let text = String::from_utf8_lossy(&output.stdout);
    serde_json::from_str(&text).unwrap_or_else(|error| {
        panic!("{error}: {text}{}", String::from_utf8_lossy(&output.stderr));
    })
}

#[tokio::test]
async fn three_processes_chat_as_one() {
    let (server, folder) = (FakeServer::start(Behavior::default(), 2).await, tempfile::tempdir().unwrap());
    let arguments = "chat --pairs 10 --processes 3 --seconds 1.5 --warmup 0.2 --both --devices 2 --json";
    let output = load(&server, folder.path(), arguments).await;
    let report = json(&output);
    assert_eq!(output.status.code(), Some(0), "{report:#}");
    assert_eq!(report["connections"], 40);
    assert_eq!(report["history"]["conversations"], 10);
    assert_eq!(report["history"]["messages"], report["total"]["acked"]);
    assert!(report["done_per_s"].as_f64().unwrap() > 10.0, "{report:#}");
    assert!(report["send_to_ack"]["count"].as_u64() < report["total"]["acked"].as_u64(), "the warm-up does not count");
}

#[tokio::test]
async fn a_violation_is_exit_code_1_with_an_example() {
    let behavior = Behavior { bug: Some(Bug::ChangesABody), ..Behavior::default() };
    let (server, folder) = (FakeServer::start(behavior, 1).await, tempfile::tempdir().unwrap());
    let output = load(&server, folder.path(), "chat --pairs 3 --seconds 1 --warmup 0 --tail 1").await;
    let printed = String::from_utf8_lossy(&output.stdout);
    assert_eq!(output.status.code(), Some(1), "{printed}");
    assert!(printed.contains("WrongContent at ") && printed.contains("another body than the sent one"), "{printed}");
}

#[tokio::test]
async fn a_run_that_cannot_start_is_exit_code_2() {
    let (server, folder) = (FakeServer::start(Behavior::default(), 1).await, tempfile::tempdir().unwrap());
    let output = load(&server, folder.path(), "chat --pairs 1 --seconds 1 --warmup 2").await;
    let printed = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(2), "{printed}");
    assert!(printed.contains("a run lasts longer than its warm-up"), "{printed}");
}
