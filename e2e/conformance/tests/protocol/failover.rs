//! The protocol's guarantees hold while processes are killed.

use std::time::Duration;

use e2e_conformance::Fixture;
use e2e_conformance::session::{Session, mid, to_user, useqs};
use e2e_kit::{HEAL_LIMIT, LocalCluster};
use futures_util::future::try_join_all;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep, timeout};

/// The timeout from the shutdown request to the last close.
const GOAWAY_LIMIT: Duration = Duration::from_secs(15);

/// The delay before resending after no response or a temporary refusal.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// An election, and the time until another cell learns of it. With timeouts alone, connections to a hung leader close
/// after about 6 s.
const REMOTE_FAILOVER_MAX: Duration = Duration::from_secs(4);

/// The indexes of the leader's gateway and of the two others.
async fn gateway_indexes(cluster: &mut LocalCluster, fixture: &Fixture) -> anyhow::Result<(usize, usize, usize)> {
    cluster.wait_healthy(HEAL_LIMIT).await?;
    let leader = fixture.at(&cluster.leader().await?.name)?;
    Ok((leader, (leader + 1) % 3, (leader + 2) % 3))
}

async fn kill(cluster: &mut LocalCluster, fixture: &Fixture, gateway: usize) -> anyhow::Result<()> {
    cluster.pid(&fixture.gateways[gateway].replica).await?.kill().await
}

pub(crate) async fn the_client_of_a_killed_gateway_resumes_at_another(
    cluster: &mut LocalCluster,
    fixture: &Fixture,
) -> anyhow::Result<()> {
    let (leader, here, there) = gateway_indexes(cluster, fixture).await?;
    let mut alice = fixture.open("gail", "phone", leader).await?;
    let mut bob = fixture.open("gabe", "phone", here).await?;
    alice.send_many("gabe", 5, &json!("before")).await?;
    let seen = useqs(&bob.events().await?);
    kill(cluster, fixture, here).await?;
    bob.wait_closed().await?;
    alice.send_to("gabe", "meanwhile").await?;
    let bob = fixture.resume("gabe", "phone", there, &bob.ep(), seen[seen.len() - 1]).await?;
    assert_eq!((useqs(&bob.initial_frames), bob.live), (vec![7], 7), "what it missed and nothing else");
    Ok(())
}

pub(crate) async fn clients_of_other_gateways_miss_nothing_when_the_leader_is_killed(
    cluster: &mut LocalCluster,
    fixture: &Fixture,
) -> anyhow::Result<()> {
    let (leader, here, there) = gateway_indexes(cluster, fixture).await?;
    let mut alice = fixture.open("liz", "phone", here).await?;
    let mut bob = fixture.open("leo", "phone", there).await?;
    alice.send_many("leo", 20, &json!("before")).await?;
    kill(cluster, fixture, leader).await?;

    // Pipelines sends during the failover. Each message is ordered after the previous one.
    let mids: Vec<String> = (0..30).map(|_| mid()).collect();
    let send = |number: usize| {
        let mut send =
            json!({"t": "send", "id": 1_000 + number, "to": {"user": "leo"}, "mid": mids[number], "body": number});
        if number > 0 {
            send["after"] = mids[number - 1].as_str().into();
        }
        send
    };
    alice.send_all(&(0..30).map(send).collect::<Vec<_>>()).await?;
    let mut responses = Vec::new();
    for number in 0..30 {
        responses.push(alice.wait_response(1_000 + u32::try_from(number)?).await?);
    }
    for (number, response) in responses.iter_mut().enumerate() {
        while response["temp"] == true {
            sleep(RETRY_DELAY).await;
            alice.send(&send(number)).await?;
            *response = alice.wait_response(1_000 + u32::try_from(number)?).await?;
        }
        assert_eq!(response["cseq"], 21 + number, "{response}");
    }
    let mut cseqs = Vec::new();
    while cseqs.len() < 50 {
        cseqs.push(bob.event_of("msg").await?["cseq"].as_u64().unwrap_or_default());
    }
    assert_eq!(cseqs, (1..=50).collect::<Vec<_>>(), "each once and in order, on the same connection");
    Ok(())
}

pub(crate) async fn a_replaced_connection_stays_replaced_after_a_failover(
    cluster: &mut LocalCluster,
    fixture: &Fixture,
) -> anyhow::Result<()> {
    let (leader, here, there) = gateway_indexes(cluster, fixture).await?;
    let mut first = fixture.open("nell", "phone", here).await?;
    let mut second = fixture.open("nell", "phone", there).await?;
    assert_eq!(first.wait_closed().await?, 4105);
    kill(cluster, fixture, leader).await?;
    assert_eq!(
        second.request(json!({"t": "convs"})).await?["t"],
        "convs",
        "the later hello is served by the next leader"
    );
    Ok(())
}

pub(crate) async fn without_a_quorum_nothing_is_acknowledged_and_status_reports_it(
    cluster: &mut LocalCluster,
    fixture: &Fixture,
) -> anyhow::Result<()> {
    let (leader, here, there) = gateway_indexes(cluster, fixture).await?;
    let mut session = fixture.open("quin", "phone", leader).await?;
    for gateway in [here, there] {
        cluster.pid(&fixture.gateways[gateway].replica).await?.stop().await?;
    }
    let message = mid();
    let send = json!({"t": "send", "to": {"user": "qadir"}, "mid": message, "body": 1});
    let response = session.request(send.clone()).await?;
    assert_eq!(
        (&response["code"], &response["temp"]),
        (&503.into(), &true.into()),
        "unknown, and never an ok: {response}"
    );
    assert_eq!(session.request(json!({"t": "ping"})).await?["t"], "pong");
    cluster.wait_for("status is not ready", HEAL_LIMIT, |status| (!status.ready).then_some(())).await?;
    for gateway in [here, there] {
        cluster.pid(&fixture.gateways[gateway].replica).await?.resume()?;
    }
    cluster.wait_healthy(HEAL_LIMIT).await?;
    let response = send_until_final(&mut session, &send).await?;
    assert_eq!(response["cseq"], 1, "said again with the same mid, it is there once");
    Ok(())
}

pub(crate) async fn acknowledged_messages_survive_a_kill_of_all_replicas(
    cluster: &mut LocalCluster,
    fixture: &Fixture,
) -> anyhow::Result<()> {
    cluster.wait_healthy(HEAL_LIMIT).await?;
    let message = mid();
    let mut before = fixture.open("ada", "phone", 0).await?;
    let send = json!({"t": "send", "to": {"user": "art"}, "mid": message, "body": "kept"});
    let first = before.request(send.clone()).await?;
    before.send_many("art", 50, &json!("more")).await?;
    for gateway in 0..3 {
        kill(cluster, fixture, gateway).await?;
    }
    cluster.wait_healthy(HEAL_LIMIT).await?;
    let mut after = fixture.resume("ada", "phone", 1, &before.ep(), 1).await?;
    assert_eq!((&after.welcome["resumed"], after.live), (&true.into(), 52));
    let again = send_until_final(&mut after, &send).await?;
    assert_eq!((&again["cseq"], &again["ts"], &again["dup"]), (&first["cseq"], &first["ts"], &true.into()));
    Ok(())
}

pub(crate) async fn a_goaway_precedes_a_planned_shutdown(
    mut cluster: LocalCluster,
    fixture: &Fixture,
) -> anyhow::Result<()> {
    cluster.wait_healthy(HEAL_LIMIT).await?;
    let mut sessions = Vec::new();
    for gateway in 0..3 {
        sessions.push(fixture.open("gus", &format!("d{gateway}"), gateway).await?);
    }
    let closing: Vec<_> = sessions
        .into_iter()
        .map(|mut session| {
            tokio::spawn(timeout(GOAWAY_LIMIT, async move {
                let goaway = session.expect_that(|frame| frame["t"] == "goaway").await?;
                anyhow::Ok((goaway, session.wait_closed().await?))
            }))
        })
        .collect();
    cluster.finish().await?;
    for closed in closing {
        let (goaway, code) = closed.await???;
        assert_eq!((&goaway["why"], code), (&"drain".into(), 4001));
        assert!(goaway["after_ms"].is_u64(), "{goaway}");
    }
    Ok(())
}

/// Retries until the response is final, as a client's outbox does.
async fn send_until_final(session: &mut Session, send: &Value) -> anyhow::Result<Value> {
    loop {
        let response = session.request(send.clone()).await?;
        if response["temp"] != true {
            return Ok(response);
        }
        sleep(RETRY_DELAY).await;
    }
}

/// A hung leader closes no connection, like one whose machine has failed.
#[tokio::test(flavor = "multi_thread")]
async fn other_cells_switch_from_a_hung_leader_when_they_learn_of_its_successor() -> anyhow::Result<()> {
    let mut cluster = LocalCluster::of_three().await?;
    cluster.scale(2).await?;
    let fixture = Fixture::of(&mut cluster).await?;
    // Enough pairs to cover every combination of home cells for users and conversations. All connect to the first cell.
    let mut pairs = Vec::new();
    for number in 0..24 {
        let (from, to) = (format!("from{number}"), format!("to{number}"));
        pairs.push((
            fixture.open(&from, "phone", number % 3).await?,
            fixture.open(&to, "phone", number % 3).await?,
            to,
        ));
    }
    let mut all_send = async || {
        let sends = pairs.iter_mut().map(async |(from, to, name)| {
            let send = to_user(name, &mid(), "hello");
            while from.request(send.clone()).await?["temp"] == true {}
            to.event_of("msg").await
        });
        try_join_all(sends).await
    };
    all_send().await?;

    let leader = cluster.leader_of("c1").await?;
    let paused = cluster.pid(&leader.name).await?;
    paused.stop().await?;
    let since = Instant::now();
    let (outcome, took) = (all_send().await, since.elapsed());
    paused.resume()?;
    outcome?;
    println!("all had their message after {took:?}");
    assert!(took < REMOTE_FAILOVER_MAX, "the last message came after {took:?}");
    cluster.finish().await
}
