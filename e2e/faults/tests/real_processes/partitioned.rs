//! Network partitions between replicas, while clients reach all of them. Needs root, for network namespaces.

use std::time::Duration;

use cell_protocol::CloseCode;
use e2e_kit::notes::assert_not_stale;
use e2e_kit::{Chat, Notes, PartitionableCell};

/// The next leader serves within 1.3 s; the rest is for a machine that also runs the chat.
const FAILOVER_MAX: Duration = Duration::from_secs(3);

/// Two of the three replicas continue without an election.
const NO_FAILOVER_MAX: Duration = Duration::from_millis(1_000);

const ELECTION_LIMIT: Duration = Duration::from_secs(20);

/// The last client is disconnected after 33 s.
const DISCONNECT_LIMIT: Duration = Duration::from_secs(40);

/// Notes that the old leader does not know of.
const MISSED: u64 = 20;

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_is_cut_off_serves_nothing_stale_and_its_clients_miss_nothing_as_root() -> anyhow::Result<()> {
    let mut cell = PartitionableCell::start().await?;
    let target = cell.target()?;
    let mut chat = Chat::start_on(target.clone(), &cell.pids()).await?;
    let old = cell.leader(ELECTION_LIMIT, None).await?;
    let (one, other) = ((old + 1) % 3, (old + 2) % 3);
    let mut writer = Notes::open(&target, cell.client(one), "writer").await?;
    assert_eq!(writer.write(1).await?, 1);
    let mut reader = Notes::open(&target, cell.client(old), "reader").await?.follow(&writer);
    assert_eq!(reader.newest().await?, 1);

    cell.network.cut(old, one)?;
    cell.network.cut(old, other)?;
    cell.leader(ELECTION_LIMIT, Some(old)).await?;
    for number in 2..=MISSED {
        assert_eq!(writer.write(number).await?, number);
    }
    assert_not_stale(reader.newest().await, MISSED);
    chat.wait_progress().await?;

    cell.network.heal()?;
    cell.wait_role(old, "follower").await?;
    chat.wait_progress().await?;
    let late = Notes::open(&target, cell.client(old), "late").await?.follow(&writer).newest().await?;
    assert_eq!(late, MISSED);
    let verdict = chat.finish().await;
    verdict.assert_clean();
    assert!(verdict.longest_gap() < FAILOVER_MAX, "nothing was acked for {:?}", verdict.longest_gap());
    cell.finish();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_replica_that_stays_cut_off_sends_its_clients_to_the_others_as_root() -> anyhow::Result<()> {
    let mut cell = PartitionableCell::start().await?;
    let target = cell.target()?;
    let old = cell.leader(ELECTION_LIMIT, None).await?;
    let (one, other) = ((old + 1) % 3, (old + 2) % 3);
    let mut writer = Notes::open(&target, cell.client(one), "writer").await?;
    assert_eq!(writer.write(1).await?, 1);
    let mut reader = Notes::open(&target, cell.client(old), "reader").await?.follow(&writer);

    cell.network.cut(old, one)?;
    cell.network.cut(old, other)?;
    assert_eq!(reader.wait_closed(DISCONNECT_LIMIT).await?, CloseCode::GoAway.code());
    assert_eq!([cell.is_cut_off(old).await?, cell.is_cut_off(one).await?], [true, false]);
    assert_eq!(writer.write(2).await?, 2, "the others keep theirs");

    cell.network.heal()?;
    cell.wait_role(old, "follower").await?;
    assert_eq!(Notes::open(&target, cell.client(old), "reader").await?.follow(&writer).newest().await?, 2);

    cell.wait_caught_up(old, true).await?;
    cell.network.cut(old, one)?;
    cell.network.cut(old, other)?;
    cell.wait_caught_up(old, false).await?;
    cell.finish();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_follower_that_receives_nothing_from_the_leader_does_not_depose_it_as_root() -> anyhow::Result<()> {
    let mut cell = PartitionableCell::start().await?;
    let mut chat = Chat::start_on(cell.target()?, &cell.pids()).await?;
    let leader = cell.leader(ELECTION_LIMIT, None).await?;
    let term = cell.term(leader).await?;

    // The third replica still reaches both, and knows that there is a leader.
    cell.network.cut_one_way(leader, (leader + 1) % 3)?;
    chat.wait_acks(4_000, Duration::from_secs(30)).await?;
    assert_eq!(cell.term(leader).await?, term, "there was an election");
    cell.network.heal()?;

    cell.wait_role((leader + 1) % 3, "follower").await?;
    chat.wait_progress().await?;
    assert_eq!(cell.leader(ELECTION_LIMIT, None).await?, leader);
    let verdict = chat.finish().await;
    verdict.assert_clean();
    assert!(verdict.longest_gap() < NO_FAILOVER_MAX, "nothing was acked for {:?}", verdict.longest_gap());
    cell.finish();
    Ok(())
}
