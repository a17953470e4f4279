//! The setting `notify`, as the push provider sees it.

use e2e_conformance::{ApiCluster, Receiver};
use serde_json::{Value, json};

use super::{apply, conv_of, mention, post, wait_summary};
use crate::groups::{create_group, expect_ok};

pub(super) async fn notify_selects_the_messages_that_cause_a_push(
    t: &ApiCluster,
    provider: &Receiver,
) -> anyhow::Result<()> {
    let mut ann = t.fixture.open("notify-ann", "phone", 0).await?;
    let mut ben = t.fixture.open("notify-ben", "phone", 1).await?;
    expect_ok(&mut ben, json!({"t": "push.reg", "provider": "webhook", "token": "notify-phone"})).await?;
    let mut groups = Vec::new();
    let cases = [("none", mention("notify-ben")), ("mentions", json!("chatter")), ("mentions", mention("notify-ben"))];
    for (notify, body) in cases {
        let group = create_group(&mut ann, &["notify-ben"]).await?;
        apply(&mut ben, &group, "set", json!({"notify": notify})).await?;
        post(&mut ann, &group, body).await?;
        wait_summary(&mut ben, &group, json!({"unread": 1})).await?;
        groups.push(group);
    }
    provider
        .wait("the mention is pushed", |provider| pushed(provider).contains(&json!(groups[2])).then_some(()))
        .await?;

    // A push for the other two groups would precede that of a later message.
    let direct = conv_of(&ann.send_to("notify-ben", "hello").await?)?;
    provider.wait("the message is pushed", |provider| pushed(provider).contains(&json!(direct)).then_some(())).await?;
    assert_eq!(pushed(provider), [json!(groups[2]), json!(direct)]);
    Ok(())
}

/// The conversation of each notification.
fn pushed(provider: &Receiver) -> Vec<Value> {
    provider.received().iter().map(|request| request.json["conversation"].clone()).collect()
}
