//! The token key and the peer token of a local cluster are replaced while users chat, and no replica restarts.

use serde_json::Value;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::support::{ChatUser, Folder, TIMEOUT, pid_of, replicas};

/// The first frame with which each replica answers this token.
async fn answers(folder: &Folder, token: &str) -> Vec<Value> {
    let cluster: Value = serde_json::from_slice(&std::fs::read(folder.path().join("cluster.json")).unwrap()).unwrap();
    let mut answers = Vec::new();
    for addresses in cluster["replicas"].as_object().unwrap().values() {
        let mut stream = TcpStream::connect(addresses["client"].as_str().unwrap()).await.unwrap();
        let request = format!("GET /v1/sse?dev=probe HTTP/1.0\r\nAuthorization: Bearer {}\r\n\r\n", token.trim());
        stream.write_all(request.as_bytes()).await.unwrap();
        let mut lines = BufReader::new(stream).lines();
        answers.push(loop {
            let line = timeout(TIMEOUT, lines.next_line()).await.unwrap().unwrap().unwrap();
            if let Some(start) = line.find('{') {
                break serde_json::from_str(&line[start..]).unwrap();
            }
        });
    }
    assert_eq!(answers.len(), 3);
    answers
}

/// Returns a resume token.
async fn assert_accepted(folder: &Folder, token: &str) -> String {
    let answers = answers(folder, token).await;
    assert!(answers.iter().all(|answer| answer["t"] == "welcome"), "{answers:?}");
    answers[0]["rt"].as_str().unwrap().to_owned()
}

async fn assert_refused(folder: &Folder, token: &str) {
    let answers = answers(folder, token).await;
    assert!(answers.iter().all(|answer| answer["code"] == 401), "{answers:?}");
}

async fn pids(folder: &Folder) -> Vec<u32> {
    let status = folder.status_until("all replicas run", |code, _| code == 0).await;
    replicas(&status).iter().map(pid_of).collect()
}

#[tokio::test]
async fn both_keys_rotate_without_a_restart_and_a_revocation_ends_older_tokens() {
    let folder = Folder::new();
    let mut up = folder.up(&["--listen", "127.0.0.1:0"]).await;
    let before = pids(&folder).await;
    let old = folder.run_ok(&["token", "carol"]).await;
    let resume = assert_accepted(&folder, &old).await;

    std::fs::write(folder.path().join("token.key"), "edited by hand, and long enough to be safe\n").unwrap();
    up.line_with("token.key: the new value is in use").await;
    let new = folder.run_ok(&["token", "carol"]).await;
    for token in [&old, &new, &resume] {
        assert_accepted(&folder, token).await;
    }

    std::fs::write(folder.path().join("peer.token"), "too short").unwrap();
    up.line_with("invalid peer token").await;
    assert!(folder.run_ok(&["rotate", "peer-token"]).await.contains("the previous one stays valid"));
    assert!(folder.run_ok(&["rotate", "peer-token", "--now"]).await.contains("only the latest value"));

    let mut bob = ChatUser::connect(&folder, "bob", "alice").await;
    folder.run_ok(&["rotate", "token-key", "--revoke-previous"]).await;
    assert_refused(&folder, &old).await;
    assert_refused(&folder, &resume).await;
    assert_accepted(&folder, &assert_accepted(&folder, &new).await).await;
    // Bob is disconnected, and comes back with a new token.
    bob.expect_line("connected again").await;
    folder.run_ok(&["send", "alice", "--to", "bob", "hello"]).await;
    assert_eq!(pids(&folder).await, before);
}
