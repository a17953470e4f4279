//! `send`, `logs`, `version` and `completion`, run as a user runs them.

use std::process::{Command, Output, Stdio};

use futures_util::future::join_all;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::time::timeout;

use crate::support::{ChatUser, Folder, ONE_REPLICA, TIMEOUT};

async fn send_input(folder: &Folder, input: &[u8]) -> Output {
    let mut command = folder.chatctl(&["send", "alice", "--to", "bob"]);
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    child.stdin.take().unwrap().write_all(input).await.unwrap();
    timeout(TIMEOUT, child.wait_with_output()).await.unwrap().unwrap()
}

fn assert_fails(output: &Output, code: i32, message: &str) {
    assert_eq!(output.status.code(), Some(code), "{output:?}");
    assert!(String::from_utf8_lossy(&output.stderr).contains(message), "{output:?}");
}

#[tokio::test]
async fn send_delivers_its_argument_or_its_input_and_concurrent_sends_are_all_stored() {
    let folder = Folder::new();
    let _up = folder.up(&["--listen", "localhost:0", "--replicas", "1"]).await;
    let mut bob = ChatUser::connect(&folder, "bob", "alice").await;

    let printed = folder.run_ok(&["send", "alice", "--to", "bob", "hello"]).await;
    assert!(printed.starts_with("stored as message 1 of conversation "), "{printed}");
    bob.expect_line("alice: hello").await;
    assert!(send_input(&folder, b"from a pipe\n").await.status.success());
    bob.expect_line("alice: from a pipe").await;

    let printed = join_all((0..4).map(|_| folder.run_ok(&["send", "alice", "--to", "bob", "again"]))).await;
    let mut numbers: Vec<&str> = printed.iter().map(|line| line.split(' ').nth(3).unwrap()).collect();
    numbers.sort_unstable();
    assert_eq!(numbers, ["3", "4", "5", "6"]);
}

#[tokio::test]
async fn send_names_what_is_wrong() {
    let folder = Folder::new();
    assert_fails(&send_input(&folder, b"\n").await, 1, "the message is empty");
    assert_fails(&send_input(&folder, b"\xff").await, 1, "not UTF-8");
    assert_fails(&send_input(&folder, &[b'x'; 65_537]).await, 1, "longer than 64 KiB");
    assert_fails(&send_input(&folder, b"hello").await, 4, "no cluster is running in");
}

#[tokio::test]
async fn logs_prints_the_chosen_lines_and_follows_new_ones() {
    let folder = Folder::new();
    let mut up = folder.up(ONE_REPLICA).await;
    folder.run_ok(&["down"]).await;
    up.wait_for_exit().await;
    let log = folder.path().join("logs/c0-0.log");
    std::fs::write(&log, "one\ntwo\n").unwrap();

    assert_eq!(folder.run_ok(&["logs"]).await, "[c0-0] one\n[c0-0] two\n");
    assert_eq!(folder.run_ok(&["logs", "c0", "--tail", "1"]).await, "[c0-0] two\n");
    assert_fails(&folder.run(&["logs", "c7"]).await, 1, "no cell or replica \"c7\"; the replicas are c0-0");

    let mut follower = folder.chatctl(&["logs", "c0-0", "-f", "--tail", "1"]).stdout(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(follower.stdout.take().unwrap()).lines();
    let mut next = async || timeout(TIMEOUT, lines.next_line()).await.unwrap().unwrap().unwrap();
    assert_eq!(next().await, "[c0-0] two");
    let mut file = tokio::fs::OpenOptions::new().append(true).open(&log).await.unwrap();
    file.write_all(b"three\n").await.unwrap();
    assert_eq!(next().await, "[c0-0] three");
}

#[test]
fn version_prints_the_package_version() {
    let output = Command::new(crate::support::program()).arg("version").output().unwrap();
    assert_eq!(String::from_utf8(output.stdout).unwrap(), format!("chatctl {}\n", env!("CARGO_PKG_VERSION")));
}

#[test]
fn bash_completes_a_command() {
    let script = r#"source <("$0" completion bash)
        COMP_WORDS=(chatctl reb) COMP_CWORD=1; _chatctl chatctl reb chatctl; echo "${COMPREPLY[@]}""#;
    let output = Command::new("bash").args(["-c", script]).arg(crate::support::program()).output().unwrap();
    assert_eq!(String::from_utf8_lossy(&output.stdout), "rebalance\n", "{output:?}");
}
