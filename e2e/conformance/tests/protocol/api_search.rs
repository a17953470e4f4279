//! Searches through the server API, mentions in muted groups, and the frames of attachments, on a cluster of two cells.

use std::time::Duration;

use anyhow::Context;
use e2e_conformance::session::{Session, mid, to_conversation, to_user};
use e2e_conformance::{Api, ApiCluster, Fixture, Receiver};
use e2e_kit::{Options, await_condition};
use serde_json::{Value, json};
use tokio::time::sleep;

use crate::groups::{about, create_group, create_large_group, expect_ok, refusal};
use crate::searching::{self, field};

/// Longer than the four seconds after which a notification is sent.
const NOT_NOTIFIED_FOR: Duration = Duration::from_secs(6);

#[tokio::test(flavor = "multi_thread")]
async fn searches_and_mentions_hold_over_two_cells() -> anyhow::Result<()> {
    let (pushes, folder) = (Receiver::start().await?, tempfile::tempdir()?);
    let settings = folder.path().join("push.json");
    std::fs::write(&settings, json!({"webhook": {"url": pushes.url, "secret": "a long and random text"}}).to_string())?;
    let arguments = vec!["--push".to_owned(), settings.to_string_lossy().into_owned()];
    let cluster =
        ApiCluster::start(json!({"cells": 2}), Options { replicas: 1, arguments, ..Options::default() }).await?;
    let (api, fixture) = (&cluster.api, &cluster.fixture);
    tokio::try_join!(
        searching::all_filters_must_match(fixture.clone()),
        searching::a_search_finds_only_what_history_shows(fixture.clone()),
        searching::a_search_across_conversations_follows_the_list(fixture.clone()),
        the_backend_finds_what_a_user_has_hidden(api, fixture),
        a_search_continues_beyond_the_limits_of_one_request(api),
        a_mention_notifies_once_in_a_muted_group(fixture, &pushes),
        a_send_with_files_keeps_its_place_among_other_sends(api, fixture),
    )?;
    cluster.finish().await
}

async fn the_backend_finds_what_a_user_has_hidden(api: &Api, fixture: &Fixture) -> anyhow::Result<()> {
    let mut gil = fixture.open("gil", "phone", 0).await?;
    let group = create_group(&mut gil, &[]).await?;
    expect_ok(&mut gil, to_conversation(&group, &mid(), "Größe 1")).await?;
    let system = json!({"from": "shop", "to": {"conv": group}, "system": true, "body": "größe 2", "re": 1});
    api.post("/v1/messages", system).await?.ok()?;
    expect_ok(&mut gil, about(&group, "hide", json!({"cseq": 1}))).await?;
    gil.wait_event(|event| event["cseq"] == 2).await?;

    let (within, q) = (format!("/v1/conversations/{group}/search"), "q=GR%C3%96&limit=1");
    assert_eq!(field(&api.at(1).pages(&format!("{within}?{q}")).await?.concat(), "cseq"), json!([2, 1]));
    assert_eq!(field(&api.pages(&format!("{within}?re=1")).await?.concat(), "cseq"), json!([2]));
    let seen = api.pages(&format!("/v1/users/gil/search?{q}")).await?.concat();
    assert_eq!(field(&seen, "system"), json!([true]));
    assert_eq!(searching::search(&mut gil, json!({"q": "GRÖ"})).await?, seen);

    assert_eq!(api.get("/v1/users/unknown/search?q=x").await?.ok()?, json!({"msgs": [], "next": null}));
    assert_eq!(api.get(&format!("{within}?q=x&cursor=1")).await?.problem(), (400, "bad_request"));
    api.delete(&format!("/v1/conversations/{group}")).await?.ok()?;
    assert_eq!(api.get(&format!("{within}?q=x")).await?.problem(), (404, "not_found"));
    Ok(())
}

async fn a_search_continues_beyond_the_limits_of_one_request(api: &Api) -> anyhow::Result<()> {
    let send = async |to: String, body: String| {
        api.post("/v1/messages", json!({"from": "hal", "to": {"user": to}, "body": body})).await?.ok()
    };
    for peer in 0..70 {
        send(format!("hal-{peer}"), "needle".to_owned()).await?;
    }
    let conv = send("ida".to_owned(), "needle".to_owned()).await?["conv"].clone();
    for _ in 0..70 {
        send("ida".to_owned(), "hay ".repeat(16_000)).await?;
    }
    let within = format!("/v1/conversations/{}/search?limit=100", conv.as_str().context("an ID")?);
    let lens = |pages: Vec<Vec<Value>>| pages.iter().map(Vec::len).collect::<Vec<_>>();
    assert_eq!(lens(api.pages(&format!("{within}&q=needle")).await?), [0, 1], "the work is limited");
    assert_eq!(lens(api.pages(&format!("{within}&q=hay")).await?), [8, 8, 8, 8, 8, 8, 8, 8, 6], "so are the bytes");

    await_condition("the user's list is complete", Duration::from_secs(30), async || {
        let found = api.pages("/v1/users/hal/search?q=needle&limit=100").await.map_err(|error| error.to_string())?;
        let lens = lens(found);
        if lens.iter().sum::<usize>() == 71 && lens.iter().all(|len| *len <= 64) {
            Ok(())
        } else {
            Err(format!("{lens:?}"))
        }
    })
    .await
}

async fn a_mention_notifies_once_in_a_muted_group(fixture: &Fixture, pushes: &Receiver) -> anyhow::Result<()> {
    let (mut owner, mut member) = (fixture.open("joy", "phone", 0).await?, fixture.open("joy-0", "phone", 1).await?);
    let groups =
        [create_group(&mut owner, &["joy-0"]).await?, create_large_group(&mut owner, &mut member, "joy").await?.0];
    for group in &groups {
        expect_ok(&mut member, about(group, "set", json!({"mute_until": 4_000_000_000_000_u64}))).await?;
    }
    expect_ok(&mut member, json!({"t": "push.reg", "provider": "webhook", "token": "joy-0", "text": true})).await?;
    drop(member);
    let mention = |text: &str, user: &str| json!({"text": text, "mentions": [user]});
    let chatter = async |owner: &mut Session| {
        for group in groups.iter().cycle().take(40) {
            expect_ok(owner, to_conversation(group, &mid(), mention("chatter", "joy-1"))).await?;
        }
        anyhow::Ok(())
    };
    for group in &groups {
        expect_ok(&mut owner, to_conversation(group, &mid(), mention("your turn", "joy-0"))).await?;
    }
    chatter(&mut owner).await?;
    pushes.wait("both mentions are pushed", |pushes| (pushes.received().len() >= 2).then_some(())).await?;
    chatter(&mut owner).await?;
    sleep(NOT_NOTIFIED_FOR).await;

    let received: Vec<_> = pushes.received().into_iter().map(|push| push.json).collect();
    assert_eq!(field(&received, "text"), json!(vec![json!({"title": "team", "body": "joy: your turn"}); 2]));
    assert!(groups.iter().all(|group| received.iter().any(|push| push["conversation"] == *group)), "{received:?}");
    Ok(())
}

async fn a_send_with_files_keeps_its_place_among_other_sends(api: &Api, fixture: &Fixture) -> anyhow::Result<()> {
    let (mut kim, bytes) = (fixture.open("kim", "phone", 0).await?, api.with_key(""));
    let reserved = kim.request(json!({"t": "upload", "to": {"user": "lee"}, "name": "a.txt", "size": 5})).await?;
    bytes.request("PUT", reserved["url"].as_str().with_context(|| reserved.to_string())?, "hello").await?.ok()?;
    let (file, key) = (&reserved["file"], mid());
    let with = |mut send: Value, name: &str, value: Value| {
        send[name] = value;
        send
    };
    let attaching = with(to_user("lee", &key, "two"), "files", json!([file]));
    let sends = [to_user("lee", &mid(), "one"), attaching.clone(), to_user("lee", &mid(), "three")];
    let sends: Vec<_> = sends.into_iter().zip(101..).map(|(send, id)| with(send, "id", json!(id))).collect();
    kim.send_all(&sends).await?;
    for (cseq, body) in [(1, "one"), (2, "two"), (3, "three")] {
        let event = kim.event_of("msg").await?;
        assert_eq!([&event["cseq"], &event["body"]], [&json!(cseq), &json!(body)]);
    }

    assert_eq!(kim.request(attaching).await?["dup"], true);
    assert_eq!(refusal(&kim.request(to_user("lee", &key, "two")).await?), (409, "mid_reuse"));
    for files in [json!([file]), json!(["unknown"])] {
        assert_eq!(refusal(&kim.request(with(to_user("lee", &mid(), "x"), "files", files)).await?), (404, "not_found"));
    }
    let download = json!({"t": "download", "conv": reserved["conv"], "file": file});
    let link = fixture.open("lee", "phone", 1).await?.request(download.clone()).await?;
    assert_eq!(
        json!([link["t"], link["name"], link["size"], link["type"]]),
        json!(["file", "a.txt", 5, "application/octet-stream"])
    );
    assert_eq!(bytes.get(link["url"].as_str().context("a URL")?).await?.text, "hello");
    assert_eq!(refusal(&fixture.open("max", "phone", 0).await?.request(download).await?), (404, "not_found"));
    Ok(())
}
