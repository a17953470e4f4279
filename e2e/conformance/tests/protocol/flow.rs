//! The flow-control window: how many events are sent without an ack.

use e2e_conformance::session::{is_event, mid, useqs};
use e2e_conformance::{Fixture, Session};
use serde_json::{Value, json};

const WINDOW: u64 = 512;

/// Sends `count` messages to a user, whose mailbox then has `count + 1` entries.
async fn flood(fixture: &Fixture, from: &str, to: &str, count: usize, body: &Value) -> anyhow::Result<String> {
    fixture.open(from, "phone", 0).await?.send_many(to, count, body).await
}

pub(crate) async fn a_window_is_512_events_and_acks_open_it(fixture: Fixture) -> anyhow::Result<()> {
    let mut slow = fixture.open("walt", "phone", 1).await?;
    let conversation = flood(&fixture, "wendy", "walt", 1_199, &json!("hi")).await?;
    assert_eq!(useqs(&slow.events().await?), (1..=WINDOW).collect::<Vec<_>>(), "and not one more");
    slow.ack(1).await?;
    assert_eq!(useqs(&slow.events().await?), [513]);
    slow.ack(0).await?;
    slow.ack(1).await?;
    assert_eq!(useqs(&slow.events().await?), [0; 0], "acks are cumulative");

    slow.ack(514).await?;
    let refused = slow.expect().await?;
    assert_eq!((&refused["t"], &refused["code"]), (&"err".into(), &400.into()), "514 was not sent yet");
    let send = json!({"t": "send", "to": {"conv": conversation}, "mid": mid(), "body": "no", "a": 9_999});
    assert_eq!(slow.request(send).await?["code"], 400);
    let newest = slow.request(json!({"t": "hist", "conv": conversation, "limit": 1})).await?;
    assert_eq!(newest["msgs"][0]["cseq"], 1_199, "the command that carried the bad ack was ignored");

    slow.request(json!({"t": "ping", "a": 513})).await?;
    assert_eq!(useqs(&slow.events().await?), (514..=1_025).collect::<Vec<_>>());
    slow.send(&json!({"a": 1_025})).await?;
    assert_eq!(useqs(&slow.events().await?), (1_026..=1_200).collect::<Vec<_>>());
    Ok(())
}

pub(crate) async fn a_window_is_a_mebibyte(fixture: Fixture) -> anyhow::Result<()> {
    let mut slow = fixture.open("wolf", "phone", 2).await?;
    flood(&fixture, "wilma", "wolf", 40, &"y".repeat(60_000).into()).await?;
    let first = useqs(&slow.events().await?);
    assert!((16..=20).contains(&first.len()), "{} events of 60 kB", first.len());
    let mut seen = first;
    while seen.len() < 41 {
        slow.ack(seen[seen.len() - 1]).await?;
        seen.push(slow.event().await?["u"].as_u64().unwrap_or_default());
        seen.extend(useqs(&slow.events().await?));
    }
    assert_eq!(seen, (1..=41).collect::<Vec<_>>());
    Ok(())
}

pub(crate) async fn the_window_holds_during_replay(fixture: Fixture) -> anyhow::Result<()> {
    let before = fixture.open("xena", "phone", 1).await?;
    let conversation = flood(&fixture, "xavi", "xena", 1_199, &json!("hi")).await?;
    let cursor = json!({"ep": before.ep(), "useq": 0});
    let mut session =
        Session::handshake(fixture.connect(2).await?, &fixture.token("xena")?, "laptop", Some(cursor)).await?;
    let replayed = session.drain().await?;
    assert!(replayed.iter().all(is_event), "not live yet");
    assert_eq!(useqs(&replayed), (1..=WINDOW).collect::<Vec<_>>());
    for command in [json!({"t": "ping"}), json!({"t": "hist", "conv": conversation}), json!({"t": "convs"})] {
        let response = session.request(command).await?;
        assert_ne!(response["t"], "err", "commands may be sent before live");
    }
    session.ack(WINDOW).await?;
    let replayed = session.drain().await?;
    assert_eq!((replayed.len(), replayed.iter().all(is_event)), (512, true));
    session.ack(2 * WINDOW).await?;
    let rest = session.drain().await?;
    let live = json!({"t": "live", "u": 1_200});
    assert_eq!(rest.last(), Some(&live), "live is said where the replay has reached the present");
    assert_eq!(useqs(&rest[..rest.len() - 1]), (1_025..=1_200).collect::<Vec<_>>());
    Ok(())
}

/// Runs long enough that, while ranges move, a new home cell has to know how full the window is.
pub(crate) async fn small_messages_that_were_deleted_fill_no_window(fixture: Fixture) -> anyhow::Result<()> {
    let mut writer = fixture.open("wanda", "phone", 0).await?;
    let mut reader = fixture.open("walter", "phone", 1).await?;
    for cseq in 1..=40 {
        let conversation = writer.send_to("walter", "oops").await?["conv"].clone();
        reader.event_of("msg").await?;
        writer.request(json!({"t": "del", "conv": conversation, "cseq": cseq})).await?;
        assert_eq!(reader.event_of("del").await?["cseq"], cseq);
    }
    Ok(())
}
