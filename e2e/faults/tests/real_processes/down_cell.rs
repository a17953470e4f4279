//! One of two cells loses its majority while a bot has much to say there: its other conversations go on.

use std::time::Duration;

use anyhow::Context;
use cell_client::{Client, UserId};
use cell_types::ConversationId;
use e2e_faults::status::Cell;
use e2e_faults::{HEAL_LIMIT, LocalCluster, Role};
use tokio::time::timeout;

/// More than a connection may have in flight.
const STRANDED: u64 = 100;

/// After 3 s the cell counts as down. Less than the 10 s after which commands are refused anyway.
const NOTICED_LIMIT: Duration = Duration::from_secs(8);

/// For all further messages together, one after the other, on a machine that runs other tests too.
const OTHERS_LIMIT: Duration = Duration::from_secs(5);

#[tokio::test(flavor = "multi_thread")]
async fn messages_for_a_cell_that_is_down_hold_up_no_others_and_arrive_in_order_afterwards() -> anyhow::Result<()> {
    let mut cluster = LocalCluster::of_three().await?;
    cluster.scale(2).await?;
    let status = cluster.wait_whole(HEAL_LIMIT).await?;
    let [stays, goes] = &status.cells[..] else { anyhow::bail!("not two cells: {status}") };
    let bot = users().find(|user| stays.owns(user.placement())).context("the first cell has no users")?;
    let (near, far) = (partner(&bot, stays)?, partner(&bot, goes)?);
    let (url, token) =
        (format!("ws://{}/v1/ws", stays.replicas[0].client), cluster.target().await?.token(bot.as_str()));
    let (client, mut events) = Client::builder("server".parse()?).url(&url).token(token).connect().await?;
    tokio::spawn(async move { while events.next().await.is_some() {} });
    client.send(far.clone(), "all is well").await?.await?;

    let followers = goes.replicas.iter().filter(|replica| replica.role == Role::Follower);
    let sleepers: Vec<_> = followers.filter_map(|replica| replica.pid).collect();
    for sleeper in &sleepers {
        sleeper.stop().await?;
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

    sleepers.iter().try_for_each(|sleeper| sleeper.resume())?;
    for (cseq, send) in (2..).zip(stranded) {
        assert_eq!(timeout(HEAL_LIMIT, send).await.context("the cell is back, in vain")??.cseq.get(), cseq);
    }
    client.close().await;
    cluster.finish().await
}

fn users() -> impl Iterator<Item = UserId> {
    (0..1_000).map(|number| format!("user{number}").parse().expect("that is a user id"))
}

/// Somebody whose conversation with `bot` is at home in this cell.
fn partner(bot: &UserId, cell: &Cell) -> anyhow::Result<UserId> {
    let is_there = |user: &UserId| user != bot && cell.owns(ConversationId::direct(bot, user).home());
    users().find(is_there).with_context(|| format!("{} has no conversations", cell.name))
}
