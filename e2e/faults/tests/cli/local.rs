//! Tests `chatctl` with real processes, as a user runs it on one machine.

use std::collections::BTreeSet;
use std::os::unix::fs::MetadataExt;
use std::process::Stdio;

use rustix::process::Signal;
use serde_json::Value;
use tokio::io::AsyncWriteExt;
use tokio::time::{sleep, timeout};

use crate::support::{ChatUser, Folder, ONE_REPLICA, TIMEOUT, Up, is_alive, names, pid_of, ranges, replicas, signal};

const ANY_PORT: &[&str] = &["--listen", "127.0.0.1:0"];

#[tokio::test]
async fn a_cluster_starts_reports_its_status_and_stops() {
    let folder = Folder::new();
    assert_eq!(folder.status().await.0, 4, "nothing runs yet");
    let mut up = folder.up(ANY_PORT).await;

    let (code, status) = folder.status().await;
    assert_eq!((code, &status["ready"], &status["cluster"]), (0, &true.into(), &"local".into()), "{status}");
    let cell = &status["cells"][0];
    assert_eq!(cell["name"], "c0");
    assert!(cell["leader"].as_str().unwrap().starts_with("c0-"));
    assert_eq!(cell["ranges"][0]["end"], "10000000000000000");
    let ports: BTreeSet<_> = replicas(&status).iter().map(|replica| replica["client"].to_string()).collect();
    assert_eq!(ports.len(), 3);

    let token = folder.run(&["token", "alice", "--ttl", "15m"]).await;
    assert_eq!(String::from_utf8(token.stdout).unwrap().trim().split('.').count(), 3);

    let second = folder.run(&["up"]).await;
    assert_eq!(second.status.code(), Some(1));
    let error = String::from_utf8(second.stderr).unwrap();
    assert!(error.contains(&format!("process {}", up.pid())), "{error}");

    assert_eq!(folder.run(&["down"]).await.status.code(), Some(0));
    assert_eq!(up.wait_for_exit().await, Some(0));
    assert_eq!(folder.status().await.0, 4);
    assert_eq!(folder.run(&["down"]).await.status.code(), Some(4));
}

#[tokio::test]
async fn a_closed_stdout_changes_no_exit_code_and_ends_a_watch() {
    let folder = Folder::new();
    let _up = folder.up(ONE_REPLICA).await;
    for arguments in [&["status"][..], &["status", "--watch"], &["top"], &["token", "alice"], &["rebalance"]] {
        let (_, writer) = std::io::pipe().unwrap();
        let child = folder.chatctl(arguments).stdout(writer).stderr(Stdio::piped()).spawn().unwrap();
        let output = timeout(TIMEOUT, child.wait_with_output()).await.unwrap().unwrap();
        assert_eq!(
            (output.status.code(), String::from_utf8(output.stderr).unwrap()),
            (Some(0), String::new()),
            "{arguments:?}"
        );
    }
}

#[tokio::test]
async fn a_script_interrupted_by_a_closed_stdout_fails() {
    let folder = Folder::new();
    let _up = folder.up(ONE_REPLICA).await;
    let ((_, output), (input, mut script)) = (std::io::pipe().unwrap(), std::io::pipe().unwrap());
    std::io::Write::write_all(&mut script, b"hello\n").unwrap();
    drop(script);
    let mut chat = folder.chatctl(&["chat", "alice", "--to", "bob"]).stdin(input).stdout(output).spawn().unwrap();
    assert_eq!(timeout(TIMEOUT, chat.wait()).await.unwrap().unwrap().code(), Some(1));
}

#[tokio::test]
async fn a_replica_that_is_killed_is_started_again() {
    let folder = Folder::new();
    let _up = folder.up(ANY_PORT).await;
    let killed = pid_of(&replicas(&folder.status().await.1)[1]);
    signal(killed, Signal::KILL);
    let back = |replica: &Value| replica["role"] != "down" && replica["pid"] != killed;
    folder.status_until("the replica is back", |code, status| code == 0 && replicas(status).iter().all(back)).await;
}

#[tokio::test]
async fn a_second_sigterm_does_not_force_the_stop() {
    let folder = Folder::new();
    let mut up = folder.up(ONE_REPLICA).await;
    let replica = pid_of(&replicas(&folder.status().await.1)[0]);
    // Pauses the replica, so that the stop lasts until both signals have arrived.
    signal(replica, Signal::STOP);
    signal(up.pid(), Signal::TERM);
    up.line_with("stopping").await;
    signal(up.pid(), Signal::TERM);
    signal(replica, Signal::CONT);
    assert_eq!(up.wait_for_exit().await, Some(0));
}

#[tokio::test]
#[ignore = "long"]
async fn under_nohup_a_cluster_outlives_its_terminal() {
    let folder = Folder::new();
    let mut nohup = tokio::process::Command::new("nohup");
    nohup.arg(crate::support::program()).args(["up", "--log", "info", "--data"]).arg(folder.path()).args(ONE_REPLICA);
    let (terminal, errors) = std::io::pipe().unwrap();
    let mut up = folder.start_with(nohup, errors.into());
    up.line_with("ready").await;
    drop(terminal);
    signal(up.pid(), Signal::HUP);
    assert!(folder.run(&["scale", "2"]).await.status.success());
    assert_eq!(std::fs::metadata(folder.path()).unwrap().mode() & 0o777, 0o700);
}

#[tokio::test]
async fn a_port_that_is_taken_while_a_replica_is_down_is_named() {
    let folder = Folder::new();
    let mut up = folder.up(ONE_REPLICA).await;
    let replica = replicas(&folder.status().await.1)[0].clone();
    let address = replica["admin"].as_str().unwrap();
    signal(up.pid(), Signal::STOP);
    signal(pid_of(&replica), Signal::KILL);
    let bind = async {
        loop {
            match std::net::TcpListener::bind(address) {
                Ok(taken) => return taken,
                Err(_) => sleep(TIMEOUT / 1_000).await,
            }
        }
    };
    let taken = tokio::time::timeout(TIMEOUT, bind).await.unwrap();
    signal(up.pid(), Signal::CONT);
    up.line_with(&format!("failed to start c0-0: {address} is in use")).await;
    drop(taken);
    folder.status_until("it is back", |code, _| code == 0).await;
}

#[tokio::test]
async fn a_restarted_cluster_keeps_its_addresses_and_bootstrap_record() {
    let folder = Folder::new();
    let up = folder.up(ANY_PORT).await;
    let clients = |status: &Value| -> Vec<_> { replicas(status).iter().map(|r| r["client"].clone()).collect() };
    let before = clients(&folder.status().await.1);
    let record = std::fs::read(folder.path().join("c0.founding.json")).unwrap();
    folder.run(&["down"]).await;
    drop(up);
    let _up = folder.up(&[]).await;
    assert_eq!(clients(&folder.status().await.1), before);
    assert_eq!(std::fs::read(folder.path().join("c0.founding.json")).unwrap(), record);
}

#[tokio::test]
async fn when_up_is_killed_its_replicas_exit_and_the_next_up_resumes() {
    let folder = Folder::new();
    let up = folder.up(ANY_PORT).await;
    let pids: Vec<u32> = replicas(&folder.status().await.1).iter().map(pid_of).collect();
    up.kill().await;
    assert!(!pids.into_iter().any(is_alive), "replicas outlive `up`");
    assert_eq!(folder.status().await.0, 4);
    let _up = folder.up(&[]).await;
}

#[tokio::test]
async fn a_new_cluster_is_ready_only_when_every_cell_has_a_leader() {
    let folder = Folder::new();
    let mut up = folder.start(&["--listen", "127.0.0.1:0", "--cells", "3"]);
    up.line_with("starting").await;
    let status = folder.status_until("it is ready", |code, _| code == 0).await;
    let leaders = status["cells"].as_array().unwrap().iter().filter(|cell| cell["leader"].is_string());
    assert_eq!(leaders.count(), 3, "{status:#}");
}

#[tokio::test]
#[ignore = "long"]
async fn a_replica_that_lost_its_directory_is_rebuilt() {
    let folder = Folder::new();
    folder.up(ANY_PORT).await.kill().await;
    std::fs::remove_dir_all(folder.path().join("c0-2")).unwrap();
    let _up = folder.up(&[]).await;
    let is_healthy = |status: &Value| {
        status["conditions"].as_array().unwrap().iter().all(|c| c["type"] != "Degraded" || c["status"] == "False")
    };
    folder.status_until("all replicas are members", |code, status| code == 0 && is_healthy(status)).await;
}

#[tokio::test]
async fn a_single_replica_that_lost_its_files_blocks_and_is_not_bootstrapped_again() {
    let folder = Folder::new();
    let mut up = folder.up(ONE_REPLICA).await;
    assert_eq!(folder.run(&["down"]).await.status.code(), Some(0));
    up.wait_for_exit().await;
    std::fs::remove_dir_all(folder.path().join("c0-0")).unwrap();
    let mut up = folder.start(&[]);
    up.line_with("BLOCKED: 1 of 1 volumes of c0 are missing").await;
    let (code, status) = folder.status().await;
    assert_eq!((code, &status["ready"]), (3, &false.into()));
}

#[tokio::test]
async fn a_single_replica_gets_a_data_loss_warning() {
    let folder = Folder::new();
    let mut up = folder.start(ONE_REPLICA);
    assert!(up.line_with("one replica").await.contains("losing its files loses every message"));
}

#[tokio::test]
async fn the_number_of_replicas_changes_at_a_later_start() {
    let folder = Folder::new();
    folder.up(ONE_REPLICA).await.kill().await;
    let three = |code: i32, status: &Value| {
        code == 0 && replicas(status).len() == 3 && replicas(status).iter().all(|replica| replica["role"] != "down")
    };
    let up = folder.up(&["--replicas", "3"]).await;
    folder
        .status_until("three voters", |code, status| {
            let converged = status["conditions"]
                .as_array()
                .unwrap()
                .iter()
                .all(|c| c["type"] != "Progressing" || c["status"] == "False");
            three(code, status) && converged
        })
        .await;
    up.kill().await;
    let mut up = folder.up(&["--replicas", "1"]).await;
    up.line_with("moved the unused volume of c0-2").await;
    up.line_with("moved the unused volume of c0-1").await;
    assert!(folder.path().join("set-aside").exists() && !folder.path().join("c0-1").exists());
}

#[tokio::test]
async fn a_port_in_use_is_named() {
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = taken.local_addr().unwrap().to_string();
    let folder = Folder::new();
    let output = folder.run(&["up", "--listen", &address]).await;
    let error = String::from_utf8(output.stderr).unwrap();
    assert!(output.status.code() == Some(1) && error.contains(&format!("{address} is in use")), "{error}");
}

#[tokio::test]
async fn a_file_with_an_unknown_field_is_refused_and_nothing_is_started() {
    let folder = Folder::new();
    let file = tempfile::NamedTempFile::new().unwrap();
    let text =
        "apiVersion: chatcells.dev/v1alpha1\nkind: ChatCluster\nmetadata: { name: local }\nspec: { replica: 3 }\n";
    std::fs::write(file.path(), text).unwrap();
    let output = folder.run(&["up", "-f", file.path().to_str().unwrap()]).await;
    let error = String::from_utf8(output.stderr).unwrap();
    assert!(error.contains("spec.replica: unknown field") && error.contains("line 4"), "{error}");
    assert!(!folder.path().exists());
}

#[tokio::test]
async fn unusable_replica_settings_are_refused_and_not_stored() {
    let (folder, file) = (Folder::new(), tempfile::NamedTempFile::new().unwrap());
    for (flag, value, why) in
        [("--log", "cell_raft=verbose", "log filter"), ("--push", file.path().to_str().unwrap(), "push settings")]
    {
        let output = folder.run(&["up", "--listen", "127.0.0.1:0", flag, value]).await;
        let error = String::from_utf8(output.stderr).unwrap();
        assert!(output.status.code() == Some(1) && error.contains(why) && error.contains(value), "{error}");
        assert!(!folder.path().join("cluster.json").exists());
    }
}

#[tokio::test]
async fn commands_that_change_a_cluster_need_one_that_runs() {
    let folder = Folder::new();
    for command in [&["scale", "4"][..], &["move", "00-ff", "--to", "c1"], &["rebalance"], &["drain", "c0"], &["top"]] {
        let output = folder.run(command).await;
        assert_eq!(output.status.code(), Some(4), "{command:?}");
        assert!(String::from_utf8(output.stderr).unwrap().contains("no cluster is running in"), "{command:?}");
    }
    let error = String::from_utf8(folder.run(&["scale", "4"]).await.stderr).unwrap();
    assert!(error.contains("`chatctl up --cells 4`"), "{error}");
}

#[tokio::test]
async fn invalid_requests_are_refused_with_a_reason_and_change_nothing() {
    let folder = Folder::new();
    let _up = folder.up(ONE_REPLICA).await;
    let before = std::fs::read(folder.path().join("cluster.json")).unwrap();
    for (command, expected) in [
        (&["scale", "1000"][..], "exceed the capacity of this machine"),
        (&["drain", "c0"], "no cell can take over the ranges of c0"),
        (&["drain", "c7"], "cell c7 does not exist; the only cell is c0"),
        (&["move", "0-10", "--to", "c7"], "cell c7 does not exist"),
    ] {
        let output = folder.run(command).await;
        let error = String::from_utf8(output.stderr).unwrap();
        assert!(output.status.code() == Some(1) && error.contains(expected), "{command:?}: {error}");
    }
    assert_eq!(std::fs::read(folder.path().join("cluster.json")).unwrap(), before);
}

#[tokio::test]
async fn a_cell_is_added_and_removed_while_users_chat() {
    let folder = Folder::new();
    let mut up = folder.up(ONE_REPLICA).await;
    let mut alice = ChatUser::connect(&folder, "alice", "bob").await;
    let mut bob = ChatUser::connect(&folder, "bob", "alice").await;

    let scaled = folder.run(&["scale", "2"]).await;
    assert!(scaled.status.success(), "{scaled:?}\n{}", folder.logs());
    let (code, status) = folder.status().await;
    assert_eq!((code, names(&status)), (0, vec!["c0".to_owned(), "c1".to_owned()]));
    assert!((0..2).all(|cell| !ranges(&status, cell).is_empty()), "{status:#}");
    alice.type_line("hello").await;
    bob.expect_line("alice: hello").await;

    let scaled = folder.run(&["scale", "1"]).await;
    assert!(scaled.status.success(), "{scaled:?}\n{}", folder.logs());
    up.line_with("remove c1 from the cluster state").await;
    let (code, status) = folder.status().await;
    assert_eq!((code, names(&status)), (0, vec!["c0".to_owned()]));
    assert_eq!(status["moves"], serde_json::json!([]));
    bob.type_line("still there?").await;
    alice.expect_line("bob: still there?").await;

    // The name of a decommissioned cell is never reused.
    assert!(folder.run(&["scale", "2"]).await.status.success());
    assert_eq!(names(&folder.status().await.1), ["c0", "c2"]);
}

#[tokio::test]
async fn piped_lines_go_to_the_group_that_is_made_before_them_and_all_its_members_are_shown() {
    let folder = Folder::new();
    let _up = folder.up(ONE_REPLICA).await;
    let mut alice = ChatUser::connect(&folder, "alice", "carol").await;
    let mut bob = ChatUser::connect(&folder, "bob", "alice").await;
    let names = |count| (0..count).map(|n| format!("u{n}")).collect::<Vec<_>>().join(" ");
    alice.type_line(&format!("/make team bob {}\nsecret\n/members\n/help", names(210))).await;
    bob.expect_line("[team] alice: secret").await;
    // The members fill two pages, and the next line waits for both.
    assert!(!alice.expect_line("— 212 members —").await.join("\n").contains("/help shows this"));
    alice.type_line(&format!("/invite {}", names(300))).await;
    alice.expect_line("! the server rejected the request with too_large: `users` must contain at most 256 items").await;
    alice.type_line(&format!("/invite {}", names(30_000))).await;
    alice.expect_line("! the request is too large for this server; split it into smaller requests").await;
    // With more than 256 members, no event notifies her.
    alice.type_line(&format!("/invite {}\n/remove u8", names(256))).await;
    alice.expect_line("— invited —").await;
    alice.expect_line("— removed —").await;

    let mut script = folder.chatctl(&["chat", "u7"]).stdin(Stdio::piped()).stdout(Stdio::null()).spawn().unwrap();
    script.stdin.take().unwrap().write_all(b"/group team\nat once\n").await.unwrap();
    bob.expect_line("[team] u7: at once").await;
}

#[tokio::test]
async fn a_script_changes_a_group_between_its_messages_and_reports_failures() {
    let folder = Folder::new();
    let _up = folder.up(ONE_REPLICA).await;
    let mut bob = ChatUser::connect(&folder, "bob", "alice").await;
    let mut carol = ChatUser::connect(&folder, "carol", "alice").await;
    let script = async |lines: &str| {
        let mut alice = folder.chatctl(&["chat", "alice"]).stdin(Stdio::piped()).stdout(Stdio::null()).spawn().unwrap();
        alice.stdin.take().unwrap().write_all(lines.as_bytes()).await.unwrap();
        alice.wait().await.unwrap().code()
    };
    let lines = "/make team bob\nbye\n/remove bob\nsecret\n/invite carol\nwelcome\n/to bob\nthat was all\n/quit\n";
    assert_eq!(script(lines).await, Some(0));
    let received = bob.expect_line("alice: that was all").await.join("\n");
    assert!(received.contains("alice: bye") && !received.contains("secret"), "{received}");
    assert!(!carol.expect_line("[team] alice: welcome").await.join("\n").contains("secret"));

    for names in ["alice carol", "Carol"] {
        let lines = format!("/group team\n/remove {names}\nsecret\n/to carol\nthat was all\n");
        assert_eq!(script(&lines).await, Some(1), "{names}");
        assert!(!carol.expect_line("alice: that was all").await.join("\n").contains("secret"));
    }

    carol.type_line("/group team\n/leave").await;
    carol.expect_line("you left [team]").await;
    let mut alice = ChatUser::connect(&folder, "alice", "carol").await;
    alice.type_line("/group team\n/members").await;
    alice.expect_line("— 1 member —").await;
}

/// Starts two cells that both own ranges, with automatic rebalancing off.
async fn manually_balanced(folder: &Folder) -> Up {
    let file = tempfile::NamedTempFile::new().unwrap();
    let text = "apiVersion: chatcells.dev/v1alpha1\nkind: ChatCluster\nmetadata: { name: local }\n\
        spec: { cells: 2, replicas: 1, balance: manual }\n";
    std::fs::write(file.path(), text).unwrap();
    let up = folder.up(&["-f", file.path().to_str().unwrap(), "--listen", "127.0.0.1:0"]).await;
    let filled = |code: i32, status: &Value| code == 0 && status["moves"] == serde_json::json!([]);
    folder
        .status_until("both cells own something", |code, status| filled(code, status) && !ranges(status, 1).is_empty())
        .await;
    up
}

#[tokio::test]
#[ignore = "long"]
async fn a_dry_run_changes_nothing_and_a_rebalance_runs_once() {
    let folder = Folder::new();
    let _up = manually_balanced(&folder).await;
    let share = |status: &Value| {
        let key = |text: &Value| u128::from_str_radix(text.as_str().unwrap(), 16).unwrap();
        ranges(status, 1).iter().map(|range| key(&range["end"]) - key(&range["start"])).sum::<u128>() >> 60
    };
    let unbalance = async || {
        folder.run_ok(&["move", "0-1000000000000000", "--to", "c1"]).await;
        folder.run_ok(&["move", "1000000000000000-10000000000000000", "--to", "c0"]).await;
    };
    unbalance().await;
    let stays_unbalanced = async || {
        let status = folder.status_until("nothing moves", |_, status| status["moves"] == serde_json::json!([])).await;
        // This command waits until nothing is planned.
        folder.run_ok(&["scale", "2"]).await;
        assert_eq!((share(&status), share(&folder.status().await.1)), (1, 1), "sixteenths of all keys in c1");
    };
    stays_unbalanced().await;
    let planned = folder.run_ok(&["rebalance", "--dry-run"]).await;
    assert!(planned.contains("c0") && !planned.contains("nothing to do"), "{planned}");
    stays_unbalanced().await;

    folder.run_ok(&["rebalance"]).await;
    folder.status_until("it is even", |_, status| (6..10).contains(&share(status))).await;
    folder.run_ok(&["scale", "2"]).await;
    let status = folder.status().await.1;
    assert!((6..10).contains(&share(&status)), "{status:#}");
    assert!(folder.run_ok(&["rebalance", "--dry-run"]).await.contains("nothing to do"));
    unbalance().await;
    stays_unbalanced().await;
}

#[tokio::test]
async fn a_drained_cell_stays_empty_until_that_is_undone() {
    let folder = Folder::new();
    let _up = manually_balanced(&folder).await;
    assert!(folder.run_ok(&["drain", "c1"]).await.contains("c1 is offline"));
    let status = folder.status().await.1;
    assert!(names(&status).contains(&"c1".to_owned()) && ranges(&status, 1).is_empty(), "{status:#}");
    folder.run_ok(&["drain", "c1", "--undo"]).await;
    assert!(!ranges(&folder.status().await.1, 1).is_empty());
}

#[tokio::test]
async fn a_range_moves_to_the_requested_cell() {
    let folder = Folder::new();
    let _up = manually_balanced(&folder).await;
    for (cell, index) in [("c1", 1), ("c0", 0), ("c0", 0)] {
        let printed = folder.run_ok(&["move", "1000-2000000000000000", "--to", cell]).await;
        assert!(printed.contains(&format!("is in {cell}")), "{printed}");
        let status = folder.status().await.1;
        let has_it = |range: &Value| {
            range["start"].as_str() <= Some("0000000000001000") && range["end"].as_str() >= Some("2000000000000000")
        };
        assert!(ranges(&status, index).iter().any(has_it), "{status:#}");
    }
}

#[tokio::test]
async fn two_users_keep_chatting_when_the_leader_is_killed() {
    let folder = Folder::new();
    let _up = folder.up(ANY_PORT).await;
    let mut alice = ChatUser::connect(&folder, "alice", "bob").await;
    let mut bob = ChatUser::connect(&folder, "bob", "alice").await;
    alice.type_line("hello").await;
    bob.expect_line("alice: hello").await;
    alice.expect_line("✓ hello").await;
    alice.expect_line("✓✓ (read) hello").await;

    let status = folder.status().await.1;
    let leader = replicas(&status).into_iter().find(|replica| replica["role"] == "leader").unwrap();
    signal(pid_of(&leader), Signal::KILL);
    bob.type_line("still there?").await;
    alice.expect_line("bob: still there?").await;
    alice.type_line("yes").await;
    let between = bob.expect_line("alice: yes").await;
    assert!(!between.iter().any(|line| line.starts_with("alice: ") && line != "alice: yes"), "{between:?}");
}
