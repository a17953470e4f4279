//! Cells are added and removed under chat load, and the participants of a move are killed in the middle of it.

use std::time::Duration;

use cell_types::PlacementKey;
use e2e_kit::{Chat, HEAL_LIMIT, LocalCluster, Move, Options, await_condition};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::time::timeout;

/// With 80 users, this stores about 30 MB. Half of that takes seconds to copy at the default rate.
const MESSAGES_PER_USER: u32 = 400;

/// A planned move causes no noticeable pause. The margin is for four cells and the chat sharing two cores.
const PLANNED_MAX: Duration = Duration::from_millis(1_500);

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_cluster_grows_to_four_cells_and_shrinks_to_two_without_affecting_clients() -> anyhow::Result<()> {
    let options = Options { replicas: 1, is_exclusive: true, ..Options::default() };
    let mut cluster = LocalCluster::start(options).await?;
    let mut chat = Chat::start(&mut cluster).await?;

    cluster.scale(4).await?;
    chat.wait_progress().await?;
    assert_eq!(cluster.status().await?.cells.len(), 4);
    cluster.scale(2).await?;
    chat.wait_progress().await?;

    let verdict = chat.finish().await;
    verdict.assert_clean();
    assert!(verdict.report.errors.is_empty(), "clients were refused: {:?}", verdict.report.errors);
    assert_eq!(verdict.report.total.reconnects, 0, "sessions did not follow their users");
    assert!(verdict.longest_wait() < PLANNED_MAX, "a sender got no ack for {:?}", verdict.longest_wait());
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn scaling_out_and_in_survives_kills_of_leaders_and_the_planner() -> anyhow::Result<()> {
    let mut cluster = LocalCluster::start(Options { is_exclusive: true, ..Options::default() }).await?;
    Chat::fill(&mut cluster, MESSAGES_PER_USER).await?;
    let mut chat = Chat::start(&mut cluster).await?;

    for cells in [4, 2] {
        cluster.begin_to_scale(cells).await?;
        cluster.kill_both_ends().await?;
        cluster.wait_copying().await?;
        cluster.kill_up().await?;
        cluster.up_again().await?;
        cluster.scale(cells).await?;
        assert_eq!(cluster.wait_healthy(HEAL_LIMIT).await?.cells.len(), cells as usize);
        chat.wait_progress().await?;
    }

    chat.finish().await.assert_clean();
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_move_completes_although_its_source_target_or_planner_dies() -> anyhow::Result<()> {
    let mut cluster = LocalCluster::of_three().await?;
    Chat::fill(&mut cluster, MESSAGES_PER_USER).await?;
    let mut chat = Chat::start(&mut cluster).await?;

    // Covers a move to a new cell, and a move from a cell that is being decommissioned.
    for (victim, cells) in ["source", "target", "up"].into_iter().flat_map(|victim| [(victim, 2), (victim, 1)]) {
        cluster.begin_to_scale(cells).await?;
        let Move { from, to, .. } = cluster.wait_copying().await?;
        println!("a range moves from {from} to {to}: end of the {victim}");
        if victim == "up" {
            cluster.kill_up().await?;
            cluster.up_again().await?;
        } else {
            let leader = cluster.leader_of(if victim == "source" { &from } else { &to }).await?;
            cluster.pid(&leader.name).await?.kill().await?;
        }
        chat.wait_progress().await?;
        cluster.scale(cells).await?;
        cluster.wait_healthy(HEAL_LIMIT).await?;
    }

    chat.wait_progress().await?;
    chat.finish().await.assert_clean();
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn top_and_status_show_the_load_and_the_progress_of_a_move() -> anyhow::Result<()> {
    let arguments = ["--move-rate-mb", "1"].map(str::to_owned).into();
    let mut cluster = LocalCluster::start(Options { replicas: 1, arguments, ..Options::default() }).await?;
    Chat::fill(&mut cluster, MESSAGES_PER_USER).await?;
    let chat = Chat::start(&mut cluster).await?;
    // Started before the move, so its first output cannot show it.
    let mut watch = cluster.command(&["status", "--watch"]).spawn()?;
    let mut watched = BufReader::new(watch.stdout.take().expect("it is piped")).lines();
    timeout(HEAL_LIMIT, watched.next_line()).await??;
    cluster.begin_to_scale(2).await?;

    let is_part_way = |line: &str| line.contains("[#") && line.contains(".]") && line.contains("c0 to c1: copying");
    await_condition("`top` shows messages, sessions and a move", HEAL_LIMIT, async || {
        let top = cluster.command(&["top"]).output().await.map_err(|error| error.to_string())?;
        let top = String::from_utf8_lossy(&top.stdout).into_owned();
        let has_load = |line: &str| match line.split_whitespace().collect::<Vec<_>>()[..] {
            ["c0", _, _, messages, _, _, sessions, ..] => {
                [messages, sessions].iter().all(|amount| amount.parse::<f64>().is_ok_and(|n| n >= 1.0))
            }
            _ => false,
        };
        if top.lines().any(has_load) && top.lines().any(is_part_way) { Ok(()) } else { Err(top) }
    })
    .await?;
    let shown = async {
        while !is_part_way(&watched.next_line().await?.expect("the watch has ended")) {}
        anyhow::Ok(())
    };
    timeout(HEAL_LIMIT, shown).await??;
    watch.kill().await?;
    chat.finish().await.assert_clean();
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_user_is_located_after_their_range_has_moved() -> anyhow::Result<()> {
    let options = Options { replicas: 1, is_balance_manual: true, ..Options::default() };
    let mut cluster = LocalCluster::start(options).await?;
    cluster.scale(2).await?;
    let key = PlacementKey::of_user("alice");
    for home in ["c0", "c1"] {
        cluster.move_range(&format!("{key}-{:x}", key.get() + 1), home).await?;
        let printed = String::from_utf8(cluster.command(&["users", "locate", "alice"]).output().await?.stdout)?;
        assert_eq!(printed, format!("alice has the key {key} and is at home in {home}, whose leader is {home}-0\n"));
    }
    cluster.finish().await
}
