//! Push notifications for several apps, and what the backend chooses for them.

use e2e_conformance::{ApiCluster, Receiver};
use serde_json::{Value, json};

use super::super::{apply, path, post, post_group};
use super::{announce, keyed};
use crate::groups::expect_ok;

pub(super) async fn check(t: &ApiCluster, provider: &Receiver, other: &Receiver) -> anyhow::Result<()> {
    tokio::try_join!(
        the_backend_chooses_what_another_app_gets(t, other),
        a_stream_is_pushed_when_it_ends(t, provider, "pushed-small", 1),
        a_stream_is_pushed_when_it_ends(t, provider, "pushed-large", 300),
    )?;
    Ok(())
}

async fn register(t: &ApiCluster, user: &str, mut fields: Value) -> anyhow::Result<Value> {
    (fields["t"], fields["provider"], fields["token"]) = ("push.reg".into(), "webhook".into(), user.into());
    t.fixture.open(user, "phone", 0).await?.request(fields).await
}

/// The notification with this index among those of a user.
async fn pushed(provider: &Receiver, user: &str, index: usize) -> anyhow::Result<Value> {
    let find = |provider: &Receiver| {
        provider.received().into_iter().map(|push| push.json).filter(|push| push["user"] == user).nth(index)
    };
    provider.wait(&format!("push {index} of {user}"), find).await
}

async fn the_backend_chooses_what_another_app_gets(t: &ApiCluster, provider: &Receiver) -> anyhow::Result<()> {
    for wrong in [json!({"app": "buyer"}), json!({"tz": "Mars/Olympus"})] {
        assert_eq!(register(t, "app-ann", wrong).await?["code"], 400);
    }
    assert_eq!(register(t, "app-ann", json!({"app": "seller", "tz": "Europe/Berlin", "text": true})).await?["t"], "ok");
    assert_eq!(register(t, "app-ben", json!({"app": "seller"})).await?["t"], "ok");
    let (users, quiet) = (json!(["app-ann", "app-ben"]), json!(["app-ann", "app-cat"]));
    let (conv, quiet) =
        (keyed(t, json!({"users": users, "key": "bike"})).await?, keyed(t, json!({"users": quiet})).await?);
    announce(t, &quiet, json!({"body": "no push", "push": false})).await?;
    let mut cat = t.fixture.open("app-cat", "phone", 0).await?;
    post(&mut cat, &quiet, "hush").await?;
    announce(t, &conv, json!({"body": "sold", "push": {"title": "Bike", "data": {"order": 7}}})).await?;
    let push = pushed(provider, "app-ann", 0).await?;
    assert_eq!(
        json!([push["key"], push["data"], push["text"]]),
        json!(["bike", {"order": 7}, {"title": "Bike", "body": "sold"}])
    );
    let push = pushed(provider, "app-ben", 0).await?;
    assert_eq!(json!([push["key"], push["data"], push["text"]]), json!([null, null, null]));

    let file = cat.request(json!({"t": "upload", "to": {"conv": quiet}, "name": "a.gif", "size": 16})).await?;
    t.api.with_key("").request("PUT", file["url"].as_str().unwrap_or_default(), "GIF89a0123456789").await?.ok()?;
    apply(&mut cat, &quiet, "send", json!({"to": {"conv": quiet}, "body": {}, "files": [file["file"]]})).await?;
    assert_eq!(pushed(provider, "app-ann", 1).await?["text"]["body"], "Photo");
    Ok(())
}

async fn a_stream_is_pushed_when_it_ends(
    t: &ApiCluster,
    provider: &Receiver,
    user: &str,
    others: usize,
) -> anyhow::Result<()> {
    let conv = post_group(t, json!({"name": "ask", "users": [user]})).await?;
    for part in (0..others).map(|number| format!("{user}-{number}")).collect::<Vec<_>>().chunks(200) {
        t.api.post(&format!("{}/members", path(&conv)), json!({"op": "add", "users": part})).await?.ok()?;
    }
    let mut phone = t.fixture.open(user, "phone", 0).await?;
    expect_ok(&mut phone, json!({"t": "push.reg", "provider": "webhook", "token": user, "text": true})).await?;
    let message = announce(t, &conv, json!({"body": "…", "stream": true})).await?;
    let placeholder = loop {
        let event = phone.event().await?;
        phone.ack(event["u"].as_u64().unwrap_or_default()).await?;
        if event["cseq"] == 1 {
            break event;
        }
    };
    phone.request(json!({"t": "ping", "a": placeholder["u"]})).await?;
    drop(phone);
    t.api.patch(&message, json!({"body": "the answer"})).await?.ok()?;
    assert_eq!(pushed(provider, user, 0).await?["text"]["body"], "the answer");
    let sender = format!("{user}-0");
    post(&mut t.fixture.open(&sender, "phone", 0).await?, &conv, "thanks").await?;
    assert_eq!(pushed(provider, user, 1).await?["text"]["body"], format!("{sender}: thanks"));
    Ok(())
}
