//! Commands that cannot be carried out report that, and have no unexpected effect later.

use std::io::Write;
use std::os::unix::net::UnixStream;
use std::process::Stdio;

use rustix::process::Signal;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::time::timeout;

use crate::support::{Folder, ONE_REPLICA, TIMEOUT, pid_of, replicas, signal};

#[tokio::test]
async fn a_cluster_with_external_keys_names_the_token_issuer() {
    let (folder, file) = (Folder::new(), tempfile::NamedTempFile::new().unwrap());
    let text = "apiVersion: chatcells.dev/v1alpha1\nkind: ChatCluster\nmetadata: { name: local }\n\
        spec: { tokens: { jwksUrl: 'http://127.0.0.1:1/keys', audience: chat } }\n";
    std::fs::write(file.path(), text).unwrap();
    let mut up = folder.start(&[&["-f", file.path().to_str().unwrap()], ONE_REPLICA].concat());
    up.line_with("one of the keys at http://127.0.0.1:1/keys").await;
    let chat = folder.run(&["chat", "alice", "--to", "bob"]).await;
    assert!(String::from_utf8(chat.stderr).unwrap().starts_with("chatctl: this cluster only accepts tokens"));
}

#[tokio::test]
async fn an_abandoned_request_to_a_suspended_up_is_not_carried_out_later() {
    let folder = Folder::new();
    let up = folder.up(ONE_REPLICA).await;
    signal(up.pid(), Signal::STOP);
    let mut abandoned = UnixStream::connect(folder.path().join("up.sock")).unwrap();
    abandoned.write_all(b"{\"request\":\"scale\",\"cells\":2}\n").unwrap();
    // Shuts the socket down explicitly, because a child that another test is spawning may have it open too.
    abandoned.shutdown(std::net::Shutdown::Both).unwrap();
    signal(up.pid(), Signal::CONT);
    // Requests are handled in order.
    folder.run_ok(&["rebalance", "--cancel"]).await;
    let stored: serde_json::Value =
        serde_json::from_slice(&std::fs::read(folder.path().join("cluster.json")).unwrap()).unwrap();
    assert_eq!(stored["spec"]["cells"], 1);
}

#[tokio::test]
#[ignore = "long"]
async fn a_waiting_command_reports_a_suspended_up_and_a_replica_that_cannot_start() {
    let folder = Folder::new();
    let mut up = folder.up(ONE_REPLICA).await;
    let replica = pid_of(&replicas(&folder.status().await.1)[0]);
    std::fs::write(folder.path().join("c0-0/diverged.marker"), "by this test").unwrap();
    signal(replica, Signal::KILL);
    up.line_with("c0-0 exited").await;
    let mut scale = folder.chatctl(&["scale", "2"]).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(scale.stdout.take().unwrap()).lines();
    timeout(TIMEOUT, lines.next_line()).await.unwrap().unwrap().expect("it has its answer, and waits");

    signal(up.pid(), Signal::STOP);
    let wait = async { while !lines.next_line().await.unwrap().unwrap().contains("`chatctl up` is suspended") {} };
    timeout(TIMEOUT, wait).await.unwrap();
    signal(up.pid(), Signal::CONT);

    let output = timeout(TIMEOUT, scale.wait_with_output()).await.unwrap().unwrap();
    let stderr = String::from_utf8(output.stderr).unwrap();
    assert!(output.status.code() == Some(1) && stderr.contains("c0-0 has failed"), "{stderr}");
}
