//! A cell is down while a bot has many messages for it. The bot's other conversations continue.

use std::time::Duration;

use anyhow::Context;
use cell_client::{Update, Updates, UserId};
use cell_types::ConversationId;
use e2e_kit::status::Cell;
use e2e_kit::{HEAL_LIMIT, LocalCluster, Options, Role, await_condition, metrics};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::time::timeout;

/// More than a connection may have in flight.
const STRANDED: u64 = 100;

/// After 3 s the cell counts as down. Less than the 10 s after which commands are refused anyway.
const NOTICED_LIMIT: Duration = Duration::from_secs(8);

/// The timeout for all further messages, sent sequentially on a machine that also runs other tests.
const OTHERS_LIMIT: Duration = Duration::from_secs(5);

#[tokio::test(flavor = "multi_thread")]
async fn messages_for_a_cell_that_is_down_block_no_others_and_arrive_in_order_afterwards() -> anyhow::Result<()> {
    let mut cluster = LocalCluster::of_three().await?;
    cluster.scale(2).await?;
    let status = cluster.wait_healthy(HEAL_LIMIT).await?;
    let [up_cell, down_cell] = &status.cells[..] else { anyhow::bail!("not two cells: {status}") };
    let bot = users().find(|user| up_cell.owns(user.placement())).context("the first cell has no users")?;
    let (near, far) = (partner(&bot, up_cell)?, partner(&bot, down_cell)?);
    let (client, mut events) = cluster.connect(&bot, &up_cell.replicas[0]).await?;
    tokio::spawn(async move { while events.next().await.is_some() {} });
    client.send(far.clone(), "all is well").await?.await?;

    let followers = down_cell.replicas.iter().filter(|replica| replica.role == Role::Follower);
    let paused_pids: Vec<_> = followers.filter_map(|replica| replica.pid).collect();
    for paused in &paused_pids {
        paused.stop().await?;
    }
    let mut stranded = Vec::new();
    for number in 0..STRANDED {
        stranded.push(client.send(far.clone(), &number).await?);
    }
    timeout(NOTICED_LIMIT, client.send(near.clone(), "and you?").await?)
        .await
        .context("it waits behind the others")??;
    let others = async {
        for number in 0..20 {
            client.send(near.clone(), &number).await?.await?;
        }
        anyhow::Ok(())
    };
    timeout(OTHERS_LIMIT, others).await.context("further ones wait again")??;

    paused_pids.iter().try_for_each(|paused| paused.resume())?;
    for (cseq, send) in (2..).zip(stranded) {
        assert_eq!(timeout(HEAL_LIMIT, send).await.context("the cell is back, in vain")??.cseq.get(), cseq);
    }
    client.close().await;
    cluster.finish().await
}

/// Gateways treat a cell that responds as available, and would let its commands fill every connection's in-flight
/// limit.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_leader_without_a_quorum_refuses_even_commands_that_need_no_log() -> anyhow::Result<()> {
    let mut cluster = LocalCluster::of_three().await?;
    let status = cluster.wait_healthy(HEAL_LIMIT).await?;
    let replicas = &status.cells[0].replicas;
    let leader = replicas.iter().find(|replica| replica.role == Role::Leader).context("nobody leads")?;
    let token = cluster.target().await?.token("alice");
    let request = async |path: &str, body: &str| {
        let mut stream = TcpStream::connect(leader.client).await?;
        let head = format!("Host: x\r\nAuthorization: Bearer {token}\r\nContent-Length: {}", body.len());
        stream.write_all(format!("{path}?dev=phone HTTP/1.0\r\n{head}\r\n\r\n{body}").as_bytes()).await?;
        anyhow::Ok(BufReader::new(stream).lines())
    };
    // A device with an open stream is admitted without a request to the cell.
    let mut events = request("GET /v1/sse", "").await?;
    while !events.next_line().await?.context("the stream has ended")?.contains(r#""t":"live""#) {}
    let is_answered = async || {
        let mut lines = request("POST /v1/cmd", r#"{"cmds":[{"t":"watch","id":1,"users":[]}]}"#).await?;
        while let Some(line) = lines.next_line().await? {
            if line.contains("frames") {
                return Ok(!line.contains(r#""t":"err""#));
            }
        }
        anyhow::bail!("no frames")
    };
    assert!(is_answered().await?);

    let paused_pids: Vec<_> =
        replicas.iter().filter(|replica| replica.name != leader.name).filter_map(|replica| replica.pid).collect();
    for paused in &paused_pids {
        paused.stop().await?;
    }
    await_condition("it knows", HEAL_LIMIT, async || {
        match metrics::value(&leader.metrics, "chatcells_raft_cut_off").await {
            Ok(1) => Ok(()),
            other => Err(format!("{other:?}")),
        }
    })
    .await?;
    assert!(!is_answered().await?);
    paused_pids.iter().try_for_each(|paused| paused.resume())?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn deliveries_to_a_cell_that_is_down_are_counted_and_do_not_block_a_third_cell() -> anyhow::Result<()> {
    let mut cluster = LocalCluster::start(Options { replicas: 1, ..Options::default() }).await?;
    cluster.scale(3).await?;
    let status = cluster.wait_healthy(HEAL_LIMIT).await?;
    let [home, up_cell, down_cell] = &status.cells[..] else { anyhow::bail!("not three cells: {status}") };
    let mut bots = users().filter(|user| home.owns(user.placement()));
    let (near, far, bot) = bots
        .find_map(|bot| Some((remote_partner(&bot, up_cell, home)?, remote_partner(&bot, down_cell, home)?, bot)))
        .context("nobody lives so")?;
    let (client, mut events) = cluster.connect(&bot, &home.replicas[0]).await?;
    tokio::spawn(async move { while events.next().await.is_some() {} });
    let (_near, mut near_events) = cluster.connect(&near, &up_cell.replicas[0]).await?;
    let (_far, mut far_events) = cluster.connect(&far, &home.replicas[0]).await?;

    let paused = cluster.pid(&down_cell.replicas[0].name).await?;
    paused.stop().await?;
    let others = async {
        for number in 0..20 {
            client.send(far.clone(), &number).await?.await?;
            client.send(near.clone(), &number).await?.await?;
            assert_eq!(next_number(&mut near_events).await?, number);
        }
        anyhow::Ok(())
    };
    timeout(OTHERS_LIMIT, others).await.context("they wait for the cell that is down")??;
    wait_backlog(home, &down_cell.name, "the backlog shows", |value| value > 0).await?;

    paused.resume()?;
    for number in 0..20 {
        let next = timeout(HEAL_LIMIT, next_number(&mut far_events)).await;
        assert_eq!(next.context("the cell is back, in vain")??, number);
    }
    wait_backlog(home, &down_cell.name, "the backlog is gone", |value| value == 0).await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_backlog_is_still_counted_after_a_restart() -> anyhow::Result<()> {
    let mut cluster = LocalCluster::start(Options { replicas: 1, ..Options::default() }).await?;
    cluster.scale(2).await?;
    let status = cluster.wait_healthy(HEAL_LIMIT).await?;
    let [down_cell, home] = &status.cells[..] else { anyhow::bail!("not two cells: {status}") };
    let bot = users().find(|user| home.owns(user.placement())).context("the second cell has no users")?;
    let far = remote_partner(&bot, down_cell, home).context("nobody lives so")?;
    let (client, _events) = cluster.connect(&bot, &home.replicas[0]).await?;

    let paused = cluster.pid(&down_cell.replicas[0].name).await?;
    let restarted = cluster.pid(&home.replicas[0].name).await?;
    paused.stop().await?;
    client.send(far, "are you there?").await?.await?;
    restarted.kill().await?;
    wait_backlog(home, "unknown", "the backlog shows", |value| value > 0).await?;

    paused.resume()?;
    wait_backlog(home, "unknown", "the backlog is gone", |value| value == 0).await?;
    cluster.finish().await
}

/// Waits until `accept` holds for all metrics of one cell's backlog for another.
async fn wait_backlog(from: &Cell, to: &str, what: &str, accept: impl Fn(u64) -> bool) -> anyhow::Result<()> {
    let label = format!("{{cell=\"{to}\"}}");
    for name in [format!("waiting{label}"), format!("stalled_seconds{label}"), "due".to_owned()] {
        let name = format!("chatcells_courier_{name}");
        await_condition(what, HEAL_LIMIT, async || {
            let value = metrics::value(&from.replicas[0].metrics, &name).await.map_err(|error| error.to_string())?;
            if accept(value) { Ok(()) } else { Err(format!("{name} is {value}")) }
        })
        .await?;
    }
    Ok(())
}

async fn next_number(events: &mut Updates) -> anyhow::Result<u64> {
    loop {
        if let Update::Message(message) = events.next().await.context("the client has stopped")? {
            return message.body_as().context("a message without a number");
        }
    }
}

pub(crate) fn users() -> impl Iterator<Item = UserId> {
    (0..1_000).map(|number| format!("user{number}").parse().expect("that is a user id"))
}

/// A user of one cell whose conversation with `bot` has another home cell.
pub(crate) fn remote_partner(bot: &UserId, of: &Cell, home: &Cell) -> Option<UserId> {
    users().find(|user| of.owns(user.placement()) && home.owns(ConversationId::direct(bot, user).home()))
}

/// A user whose conversation with `bot` has this home cell.
fn partner(bot: &UserId, cell: &Cell) -> anyhow::Result<UserId> {
    let is_there = |user: &UserId| user != bot && cell.owns(ConversationId::direct(bot, user).home());
    users().find(is_there).with_context(|| format!("{} has no conversations", cell.name))
}
