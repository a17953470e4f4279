//! Streamed messages and annotations.

use e2e_conformance::ApiCluster;
use serde_json::json;

use super::super::{event_like, post_group, wait_summary};
use super::{announce, crowd, frame_of};
use crate::groups::{about, expect_ok};

pub(super) async fn check(t: &ApiCluster) -> anyhow::Result<()> {
    tokio::try_join!(deltas_reach_those_who_are_connected(t), an_annotation_goes_where_the_body_goes(t))?;
    Ok(())
}

async fn deltas_reach_those_who_are_connected(t: &ApiCluster) -> anyhow::Result<()> {
    let users = crowd("stream");
    let conv =
        post_group(t, json!({"name": "ask", "users": users, "rules": {"join": "open", "history": "all"}})).await?;
    let mut away = t.fixture.open(&users[0], "phone", 0).await?;
    wait_summary(&mut away, &conv, json!({"head": 0})).await?;
    let cursor = (away.ep(), away.live);
    drop(away);
    let mut sessions = Vec::new();
    for (gateway, user) in users[1..].iter().enumerate() {
        sessions.push(t.fixture.open(user, "phone", gateway).await?);
    }
    let message = announce(t, &conv, json!({"body": {"text": ""}, "stream": true})).await?;
    let delta =
        async |at: usize, text: &str| t.api.post(&format!("{message}/deltas"), json!({"at": at, "text": text})).await;
    event_like(&mut sessions[0], "msg", json!({"streaming": true})).await?;
    assert_eq!(delta(0, "héll").await?.ok()?["at"], 5);
    assert_eq!(delta(0, "héll").await?.ok()?["at"], 5);
    let gap = delta(6, "x").await?;
    assert_eq!((gap.problem(), &gap.json["at"]), ((409, "conflict"), &json!(5)));
    delta(5, "o wor").await?.ok()?;
    for session in &mut sessions {
        let mut text = String::new();
        while text != "héllo wor" {
            let frame = frame_of(session, "delta").await?;
            assert_eq!(frame["at"], text.len());
            text += frame["text"].as_str().unwrap_or_default();
        }
    }

    let (mut late, mut viewer) =
        (t.fixture.open(&users[1], "laptop", 1).await?, t.fixture.open("stream-viewer", "phone", 0).await?);
    expect_ok(&mut viewer, about(&conv, "view", json!({"on": true}))).await?;
    for session in [&mut late, &mut viewer] {
        assert_eq!(
            frame_of(session, "delta").await?,
            json!({"t": "delta", "conv": conv, "cseq": 1, "at": 0, "text": "héllo wor"})
        );
    }
    drop((sessions, late, viewer));
    for piece in 2..1_000 {
        delta(5 * piece, "word ").await?.ok()?;
    }
    t.api.patch(&message, json!({"body": {"text": "word ".repeat(1_000)}})).await?.ok()?;
    assert_eq!(delta(5_000, "late").await?.problem(), (409, "conflict"));
    let stored = t.api.get(&message).await?.ok()?;
    assert_eq!((&stored["streaming"], &stored["streamed"]), (&json!(null), &json!(true)));

    let mut back = t.fixture.resume(&users[0], "phone", 0, &cursor.0, cursor.1).await?;
    let mut frames = std::mem::take(&mut back.initial_frames);
    frames.extend(back.events().await?);
    let bytes = json!(frames).to_string().len();
    println!("an offline device got {bytes} bytes for a 5 KB answer in 1,000 deltas");
    assert!((5_000..=8_000).contains(&bytes), "{bytes}");
    Ok(())
}

async fn an_annotation_goes_where_the_body_goes(t: &ApiCluster) -> anyhow::Result<()> {
    let users = crowd("meta");
    let conv = post_group(t, json!({"name": "links", "users": users})).await?;
    let message = announce(t, &conv, json!({"body": "https://example.com"})).await?;
    let annotate = async |request| t.api.put(&format!("{message}/meta"), request).await;
    let mut session = t.fixture.open(&users[0], "phone", 0).await?;
    assert_eq!(annotate(json!({"meta": {"title": "secret"}, "rev": 1})).await?.problem(), (409, "conflict"));
    assert_eq!(annotate(json!({"meta": {"title": "secret"}, "rev": 0})).await?.ok()?["rev"], 0);
    event_like(&mut session, "meta", json!({"cseq": 1, "meta": {"title": "secret"}})).await?;
    assert_eq!(
        t.fixture.open(&users[0], "laptop", 0).await?.snapshot()["convs"][0]["last"][0]["meta"]["title"],
        "secret"
    );
    t.api.patch(&message, json!({"body": "other"})).await?.ok()?;
    assert_eq!(t.api.get(&message).await?.ok()?["meta"], json!(null));
    annotate(json!({"meta": "secret"})).await?.ok()?;
    t.api.delete(&message).await?.ok()?;
    assert_eq!(annotate(json!({"meta": 1})).await?.status, 404);
    session.event_of("del").await?;
    let replay = t.fixture.resume(&users[0], "tablet", 0, &session.ep(), 0).await?.initial_frames;
    assert!(replay.len() > 3 && !json!(replay).to_string().contains("secret"), "{replay:?}");
    Ok(())
}
