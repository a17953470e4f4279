//! Changes to messages after they were sent: edits, deletions, reactions and replies.

use e2e_conformance::World;
use e2e_conformance::session::{Session, mid, to_conversation, to_user};
use serde_json::{Value, json};

fn refusal(answer: &Value) -> (u64, &str) {
    (answer["code"].as_u64().unwrap_or_default(), answer["name"].as_str().unwrap_or_default())
}

/// A command about a message, without the command's id.
fn about(said: &Value, command: &str, mut fields: Value) -> Value {
    (fields["t"], fields["conv"], fields["cseq"]) = (command.into(), said["conv"].clone(), said["cseq"].clone());
    fields
}

fn edit(said: &Value, mid: &str, body: &str) -> Value {
    about(said, "edit", json!({"mid": mid, "body": body}))
}

/// The fields of the next event of this kind.
async fn told(session: &mut Session, kind: &str, fields: &[&str]) -> anyhow::Result<Vec<Value>> {
    let event = session.event_of(kind).await?;
    Ok(fields.iter().map(|field| event[*field].clone()).collect())
}

/// The messages of a conversation, as history has them.
async fn history(session: &mut Session, said: &Value) -> anyhow::Result<Vec<Value>> {
    let page = session.ask(json!({"t": "hist", "conv": said["conv"]})).await?;
    Ok(page["msgs"].as_array().cloned().unwrap_or_default())
}

pub(crate) async fn an_edit_reaches_every_device_and_a_late_repeat_undoes_nothing(world: World) -> anyhow::Result<()> {
    let mut ed = world.open("edgar", "phone", 0).await?;
    let mut others = [world.open("edgar", "laptop", 1).await?, world.open("elvira", "phone", 2).await?];
    let said = ed.say("elvira", "helo").await?;
    let first = mid();
    assert_eq!(ed.ask(edit(&said, &first, "hello")).await?["rev"], 1);
    for other in &mut others {
        assert_eq!(told(other, "edit", &["cseq", "rev", "body"]).await?, [json!(1), json!(1), json!("hello")]);
    }
    assert_eq!(ed.ask(edit(&said, &mid(), "hello!")).await?["rev"], 2);
    assert_eq!(ed.ask(edit(&said, &first, "hello")).await?["rev"], 1);
    assert_eq!(ed.ask(edit(&said, &mid(), "hello!")).await?["rev"], 2, "it says so already");
    let [message] = &history(&mut others[1], &said).await?[..] else { panic!("one message") };
    assert_eq!((&message["body"], &message["rev"]), (&json!("hello!"), &json!(2)));
    assert_eq!(refusal(&others[1].ask(edit(&said, &mid(), "mine")).await?), (403, "denied"));
    assert_eq!(told(&mut others[1], "edit", &["rev"]).await?, [2]);
    let late = world.open("elvira", "laptop", 0).await?;
    assert_eq!(late.snapshot()["convs"][0]["last"][0]["body"], "hello!");
    Ok(())
}

pub(crate) async fn a_deleted_body_is_never_shown_again(world: World) -> anyhow::Result<()> {
    let mut dan = world.open("delia", "phone", 0).await?;
    let mut dee = world.open("dorothea", "phone", 1).await?;
    let message = mid();
    let said = dan.ask(to_user("dorothea", &message, "secret")).await?;
    dan.say("dorothea", "another").await?;
    assert_eq!(refusal(&dee.ask(about(&said, "del", json!({}))).await?), (403, "denied"));
    assert_eq!(dan.ask(about(&said, "del", json!({}))).await?["rev"], 1);
    assert_eq!(told(&mut dee, "del", &["cseq", "rev"]).await?, [1, 1]);
    assert_eq!(dan.ask(about(&said, "del", json!({}))).await?["rev"], 1);
    assert_eq!(refusal(&dan.ask(edit(&said, &mid(), "back")).await?), (404, "not_found"));
    // The `cseq` remains, and the message ID is remembered permanently.
    assert_eq!(dan.ask(to_user("dorothea", &message, "secret")).await?["dup"], true);
    let messages = history(&mut dee, &said).await?;
    assert_eq!(messages.iter().map(|message| &message["cseq"]).collect::<Vec<_>>(), [1, 2]);
    let replayed = world.resume("dorothea", "laptop", 2, &dee.ep(), 0).await?;
    let fresh = world.open("dorothea", "tablet", 0).await?;
    let shown = json!([messages, replayed.opening, fresh.opening]).to_string();
    assert!(shown.contains("deleted") && !shown.contains("secret"), "{shown}");
    Ok(())
}

pub(crate) async fn a_reaction_is_there_once_until_it_is_taken_back(world: World) -> anyhow::Result<()> {
    let mut ray = world.open("ray", "phone", 0).await?;
    let mut rosa = world.open("rosa", "phone", 1).await?;
    let said = ray.say("rosa", "done").await?;
    let react = |on: bool| about(&said, "react", json!({"key": "👍", "on": on}));
    for _ in 0..2 {
        assert_eq!(rosa.ask(react(true)).await?["t"], "ok");
    }
    let fields = ["cseq", "user", "key", "on"];
    assert_eq!(told(&mut ray, "react", &fields).await?, [json!(1), json!("rosa"), json!("👍"), json!(true)]);
    assert_eq!(history(&mut ray, &said).await?[0]["reacts"], json!({"👍": ["rosa"]}));
    rosa.ask(react(false)).await?;
    assert_eq!(told(&mut ray, "react", &fields).await?[3], false, "the repeat was no event");
    assert_eq!(history(&mut ray, &said).await?[0]["reacts"], Value::Null);
    Ok(())
}

pub(crate) async fn an_answer_names_the_message_that_it_answers(world: World) -> anyhow::Result<()> {
    let mut ann = world.open("annika", "phone", 0).await?;
    let mut art = world.open("arthur", "phone", 1).await?;
    let said = ann.say("arthur", "coming?").await?;
    let conversation = said["conv"].as_str().unwrap_or_default();
    let answer = |re: u64, mid: &str| {
        let mut send = to_conversation(conversation, mid, "yes");
        send["re"] = re.into();
        send
    };
    let message = mid();
    assert_eq!(art.ask(answer(1, &message)).await?["cseq"], 2);
    ann.event_of("msg").await?;
    assert_eq!(told(&mut ann, "msg", &["body", "re"]).await?, [json!("yes"), json!(1)]);
    assert_eq!(refusal(&art.ask(answer(2, &message)).await?), (409, "mid_reuse"));
    assert_eq!(refusal(&art.ask(answer(9, &mid())).await?), (404, "not_found"));
    Ok(())
}
