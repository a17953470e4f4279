//! Messages of large groups along with their `head`.

use anyhow::Context;
use e2e_conformance::Fixture;
use e2e_conformance::session::{Session, mid, to_conversation};
use serde_json::{Value, json};

use crate::groups::{about, create_large_group, expect_ok};

/// A busy machine may make the server fall back to a plain `head`, but not this often in a row.
const ATTEMPTS_MAX: u64 = 20;

async fn head_of(session: &mut Session, eseq: u64) -> anyhow::Result<Value> {
    loop {
        let head = session.event_of("head").await?;
        if head["eseq"] == eseq {
            return Ok(head);
        }
    }
}

pub(crate) async fn only_a_connection_that_asks_gets_messages_with_the_head(fixture: Fixture) -> anyhow::Result<()> {
    let mut owner = fixture.open("inline", "phone", 0).await?;
    let mut plain = fixture.open("inline-0", "phone", 1).await?;
    let mut asking = fixture.open("inline-0", "laptop", 2).await?;
    let (group, first) = create_large_group(&mut owner, &mut plain, "inline").await?;
    expect_ok(&mut asking, json!({"t": "inline"})).await?;

    let mut inlined = None;
    for eseq in first + 1..=first + ATTEMPTS_MAX {
        let sent = expect_ok(&mut owner, to_conversation(&group, &mid(), "news")).await?;
        assert_eq!(head_of(&mut plain, eseq).await?.get("msgs"), None);
        let head = head_of(&mut asking, eseq).await?;
        if head.get("msgs").is_some() {
            inlined = Some((eseq, sent["cseq"].clone(), head));
            break;
        }
    }
    let (eseq, cseq, head) = inlined.context("no head had messages")?;
    let page = asking.request(about(&group, "hist", json!({"since": eseq - 1}))).await?;
    assert_eq!((&head["since"], &head["msgs"]), (&json!(eseq - 1), &page["msgs"]));
    assert_eq!(head["msgs"][0]["body"], "news");

    expect_ok(&mut owner, about(&group, "del", json!({"cseq": cseq}))).await?;
    assert_eq!(head_of(&mut asking, eseq + 1).await?.get("msgs"), None, "a deletion has to be fetched");
    Ok(())
}
