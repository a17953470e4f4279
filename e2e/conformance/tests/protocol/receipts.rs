//! Read receipts (`read`), and the delivery receipts (`dlvd`) that acks produce.

use std::time::Duration;

use e2e_conformance::Fixture;
use e2e_conformance::session::is_event;
use serde_json::{Value, json};
use tokio::time::Instant;

/// The protocol's guarantee.
const DELIVERED_WITHIN: Duration = Duration::from_secs(2);

/// The kind, user and `upto` of each receipt.
fn receipts(events: &[Value]) -> Vec<(Value, Value, Value)> {
    let receipts = events.iter().filter(|event| event["k"] == "read" || event["k"] == "dlvd");
    receipts.map(|event| (event["k"].clone(), event["user"].clone(), event["upto"].clone())).collect()
}

fn receipt(kind: &str, user: &str, upto: u64) -> (Value, Value, Value) {
    (kind.into(), user.into(), upto.into())
}

pub(crate) async fn the_read_watermark_only_rises_and_both_sides_are_notified(fixture: Fixture) -> anyhow::Result<()> {
    let mut sender = fixture.open("ron", "phone", 0).await?;
    let mut reader = fixture.open("rio", "phone", 1).await?;
    let mut laptop = fixture.open("rio", "laptop", 2).await?;
    let conversation = sender.send_many("rio", 5, &json!("hi")).await?;
    let (events, ..) = tokio::try_join!(sender.events(), reader.events(), laptop.events())?;
    assert_eq!(receipts(&events), []);
    for (upto, notified) in [(3, Some(3)), (2, None), (3, None), (u64::MAX, Some(5)), (0, None)] {
        let ok = reader.request(json!({"t": "read", "conv": conversation, "upto": upto})).await?;
        assert_eq!(ok["t"], "ok", "{ok}");
        let expected: Vec<_> = notified.map(|upto| receipt("read", "rio", upto)).into_iter().collect();
        if notified.is_some() {
            for session in [&mut reader, &mut laptop, &mut sender] {
                session.wait_event(|event| event["k"] == "read").await?;
            }
        }
        let (phone, laptop, other) = tokio::try_join!(reader.events(), laptop.events(), sender.events())?;
        for events in [phone, laptop, other] {
            assert_eq!(receipts(&events), expected, "read up to {upto}");
        }
    }
    // Read implies delivered, so acking these messages produces no receipt.
    reader.ack(6).await?;
    assert_eq!(receipts(&sender.events().await?), []);
    let list = reader.request(json!({"t": "convs"})).await?;
    assert_eq!((&list["convs"][0]["read"], &list["convs"][0]["unread"]), (&5.into(), &0.into()));
    Ok(())
}

pub(crate) async fn a_send_raises_the_senders_read_watermark_without_an_event(fixture: Fixture) -> anyhow::Result<()> {
    let mut ruth = fixture.open("ruth", "phone", 0).await?;
    let mut remy = fixture.open("remy", "phone", 1).await?;
    ruth.send_many("remy", 3, &json!("hi")).await?;
    remy.send_to("ruth", "a reply").await?;
    for session in [&mut remy, &mut ruth] {
        session.wait_event(|event| event["cseq"] == 4).await?;
    }
    assert_eq!(receipts(&remy.events().await?), []);
    for (session, read, unread) in [(&mut remy, 4, 0), (&mut ruth, 3, 1)] {
        let list = session.request(json!({"t": "convs"})).await?;
        let fields = ["head", "read", "unread"].map(|field| list["convs"][0][field].clone());
        assert_eq!(fields, [json!(4), json!(read), json!(unread)]);
    }
    Ok(())
}

pub(crate) async fn an_acked_message_counts_as_delivered(fixture: Fixture) -> anyhow::Result<()> {
    let mut sender = fixture.open("dina", "phone", 0).await?;
    let mut phone = fixture.open("doug", "phone", 1).await?;
    let mut laptop = fixture.open("doug", "laptop", 2).await?;
    sender.send_many("doug", 3, &json!("hi")).await?;
    phone.wait_event(|event| event["cseq"] == 3).await?;
    phone.events().await?;
    assert_eq!(receipts(&sender.events().await?), [], "sent is not delivered");

    let acked = Instant::now();
    phone.ack(3).await?;
    let event = sender.event_of("dlvd").await?;
    assert_eq!((&event["user"], &event["upto"]), (&"doug".into(), &2.into()));
    assert!(acked.elapsed() < DELIVERED_WITHIN, "{:?}", acked.elapsed());
    phone.request(json!({"t": "ping", "a": 4})).await?;
    assert_eq!(sender.event_of("dlvd").await?["upto"], 3, "an ack on another frame counts too");
    laptop.events().await?;
    laptop.ack(4).await?;
    assert_eq!(receipts(&sender.events().await?), [], "one device is enough, and says it all");

    sender.send_to("doug", "one more").await?;
    let useq = phone.event_of("msg").await?["u"].as_u64().unwrap_or_default();
    fixture.resume("doug", "phone", 2, &phone.ep(), useq).await?;
    assert_eq!(sender.event_of("dlvd").await?["upto"], 4, "a resume acks");

    let mut early = fixture.open("dolf", "laptop", 2).await?;
    sender.send_to("dolf", "hi").await?;
    early.event_of("msg").await?;
    assert_eq!(receipts(&sender.events().await?), []);
    let mut fresh = fixture.open("dolf", "phone", 1).await?;
    assert_eq!(sender.event_of("dlvd").await?["user"], "dolf", "a snapshot acks");

    let head = fixture.open("dina", "laptop", 2).await?.live;
    sender.ack(head).await?;
    assert_eq!(fresh.drain().await?.into_iter().filter(is_event).count(), 0, "the ack of a receipt produces nothing");
    Ok(())
}

/// One log entry notifies the senders of 1,024 events.
pub(crate) async fn every_sender_is_notified_however_much_is_acked_at_once(fixture: Fixture) -> anyhow::Result<()> {
    fixture.open("manny", "phone", 0).await?.send_many("marta", 1_030, &json!("hi")).await?;
    let mut last = fixture.open("milo", "phone", 1).await?;
    last.send_to("marta", "hi").await?;
    // The snapshot acks everything, and no further ack follows.
    let _recipient = fixture.open("marta", "phone", 2).await?;
    assert_eq!(last.event_of("dlvd").await?["user"], "marta");
    Ok(())
}

/// Runs long enough that, while ranges move, some ack is still in a leader's memory when its range moves away.
pub(crate) async fn an_ack_counts_though_its_device_leaves_at_once(fixture: Fixture) -> anyhow::Result<()> {
    let mut sender = fixture.open("leonie", "phone", 0).await?;
    for cseq in 1..=40 {
        sender.send_to("lutz", "hi").await?;
        let mut phone = fixture.open("lutz", "phone", 1).await?;
        // The snapshot acks the message if it includes it.
        if phone.snapshot()["convs"][0]["head"] != cseq {
            if !phone.initial_frames.iter().any(|frame| frame["k"] == "msg") {
                phone.event_of("msg").await?;
            }
            // The `useq` is one higher, because the first event introduces the conversation.
            phone.request(json!({"t": "ping", "a": cseq + 1})).await?;
        }
        drop(phone);
        assert_eq!(sender.event_of("dlvd").await?["upto"], cseq);
    }
    Ok(())
}
