//! Changes to messages after they were sent: edits, deletions, reactions and replies.

use e2e_conformance::Fixture;
use e2e_conformance::session::{Session, mid, to_conversation, to_user};
use serde_json::{Value, json};

fn refusal(response: &Value) -> (u64, &str) {
    (response["code"].as_u64().unwrap_or_default(), response["name"].as_str().unwrap_or_default())
}

/// A command about a message, without the command's id.
fn about(sent: &Value, command: &str, mut fields: Value) -> Value {
    (fields["t"], fields["conv"], fields["cseq"]) = (command.into(), sent["conv"].clone(), sent["cseq"].clone());
    fields
}

fn edit(sent: &Value, mid: &str, body: &str) -> Value {
    about(sent, "edit", json!({"mid": mid, "body": body}))
}

/// The fields of the next event of this kind.
async fn event_fields(session: &mut Session, kind: &str, fields: &[&str]) -> anyhow::Result<Vec<Value>> {
    let event = session.event_of(kind).await?;
    Ok(fields.iter().map(|field| event[*field].clone()).collect())
}

/// The messages of a conversation, as history has them.
async fn history(session: &mut Session, sent: &Value) -> anyhow::Result<Vec<Value>> {
    let page = session.request(json!({"t": "hist", "conv": sent["conv"]})).await?;
    Ok(page["msgs"].as_array().cloned().unwrap_or_default())
}

pub(crate) async fn an_edit_reaches_every_device_and_a_late_repeat_undoes_nothing(
    fixture: Fixture,
) -> anyhow::Result<()> {
    let mut ed = fixture.open("edgar", "phone", 0).await?;
    let mut others = [fixture.open("edgar", "laptop", 1).await?, fixture.open("elvira", "phone", 2).await?];
    let sent = ed.send_to("elvira", "helo").await?;
    let first = mid();
    assert_eq!(ed.request(edit(&sent, &first, "hello")).await?["rev"], 1);
    for other in &mut others {
        assert_eq!(event_fields(other, "edit", &["cseq", "rev", "body"]).await?, [json!(1), json!(1), json!("hello")]);
    }
    assert_eq!(ed.request(edit(&sent, &mid(), "hello!")).await?["rev"], 2);
    assert_eq!(ed.request(edit(&sent, &first, "hello")).await?["rev"], 1);
    assert_eq!(ed.request(edit(&sent, &mid(), "hello!")).await?["rev"], 2, "it says so already");
    let [message] = &history(&mut others[1], &sent).await?[..] else { panic!("one message") };
    assert_eq!((&message["body"], &message["rev"]), (&json!("hello!"), &json!(2)));
    assert_eq!(refusal(&others[1].request(edit(&sent, &mid(), "mine")).await?), (403, "denied"));
    assert_eq!(event_fields(&mut others[1], "edit", &["rev"]).await?, [2]);
    let late = fixture.open("elvira", "laptop", 0).await?;
    assert_eq!(late.snapshot()["convs"][0]["last"][0]["body"], "hello!");
    Ok(())
}

pub(crate) async fn a_deleted_body_is_never_shown_again(fixture: Fixture) -> anyhow::Result<()> {
    let mut dan = fixture.open("delia", "phone", 0).await?;
    let mut dee = fixture.open("dorothea", "phone", 1).await?;
    let message = mid();
    let sent = dan.request(to_user("dorothea", &message, "secret")).await?;
    dan.send_to("dorothea", "another").await?;
    assert_eq!(refusal(&dee.request(about(&sent, "del", json!({}))).await?), (403, "denied"));
    assert_eq!(dan.request(about(&sent, "del", json!({}))).await?["rev"], 1);
    assert_eq!(event_fields(&mut dee, "del", &["cseq", "rev"]).await?, [1, 1]);
    assert_eq!(dan.request(about(&sent, "del", json!({}))).await?["rev"], 1);
    assert_eq!(refusal(&dan.request(edit(&sent, &mid(), "back")).await?), (404, "not_found"));
    // The `cseq` remains, and the message ID is remembered permanently.
    assert_eq!(dan.request(to_user("dorothea", &message, "secret")).await?["dup"], true);
    let messages = history(&mut dee, &sent).await?;
    assert_eq!(messages.iter().map(|message| &message["cseq"]).collect::<Vec<_>>(), [1, 2]);
    let replayed = fixture.resume("dorothea", "laptop", 2, &dee.ep(), 0).await?;
    let fresh = fixture.open("dorothea", "tablet", 0).await?;
    let shown = json!([messages, replayed.initial_frames, fresh.initial_frames]).to_string();
    assert!(shown.contains("deleted") && !shown.contains("secret"), "{shown}");
    Ok(())
}

pub(crate) async fn a_reaction_counts_once_until_it_is_removed(fixture: Fixture) -> anyhow::Result<()> {
    let mut ray = fixture.open("ray", "phone", 0).await?;
    let mut rosa = fixture.open("rosa", "phone", 1).await?;
    let sent = ray.send_to("rosa", "done").await?;
    let react = |on: bool| about(&sent, "react", json!({"key": "👍", "on": on}));
    for _ in 0..2 {
        assert_eq!(rosa.request(react(true)).await?["t"], "ok");
    }
    let fields = ["cseq", "user", "key", "on"];
    assert_eq!(event_fields(&mut ray, "react", &fields).await?, [json!(1), json!("rosa"), json!("👍"), json!(true)]);
    assert_eq!(history(&mut ray, &sent).await?[0]["reacts"], json!({"👍": ["rosa"]}));
    rosa.request(react(false)).await?;
    assert_eq!(event_fields(&mut ray, "react", &fields).await?[3], false, "the repeat was no event");
    assert_eq!(history(&mut ray, &sent).await?[0]["reacts"], Value::Null);
    Ok(())
}

pub(crate) async fn a_reply_references_its_parent_message(fixture: Fixture) -> anyhow::Result<()> {
    let mut ann = fixture.open("annika", "phone", 0).await?;
    let mut art = fixture.open("arthur", "phone", 1).await?;
    let sent = ann.send_to("arthur", "coming?").await?;
    let conversation = sent["conv"].as_str().unwrap_or_default();
    let reply = |re: u64, mid: &str| {
        let mut send = to_conversation(conversation, mid, "yes");
        send["re"] = re.into();
        send
    };
    let message = mid();
    assert_eq!(art.request(reply(1, &message)).await?["cseq"], 2);
    ann.event_of("msg").await?;
    assert_eq!(event_fields(&mut ann, "msg", &["body", "re"]).await?, [json!("yes"), json!(1)]);
    assert_eq!(refusal(&art.request(reply(2, &message)).await?), (409, "mid_reuse"));
    assert_eq!(refusal(&art.request(reply(9, &mid())).await?), (404, "not_found"));
    Ok(())
}
