//! Groups: membership, permissions, and the events that members receive.

use std::time::Duration;

use anyhow::Context;
use e2e_conformance::World;
use e2e_conformance::client::LIMIT;
use e2e_conformance::session::{Session, mid, to_conversation};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

/// The delay between polls, because acks take effect asynchronously.
pub(crate) const AGAIN_AFTER: Duration = Duration::from_millis(100);

/// Users that one command may name.
const USERS_MAX: usize = 256;

pub(crate) fn refusal(answer: &Value) -> (u64, &str) {
    (answer["code"].as_u64().unwrap_or_default(), answer["name"].as_str().unwrap_or_default())
}

/// A command about a group, without the command's id.
pub(crate) fn about(group: &str, command: &str, mut fields: Value) -> Value {
    (fields["t"], fields["conv"]) = (command.into(), group.into());
    fields
}

/// Sends a command that must be answered with `ok`.
pub(crate) async fn done(session: &mut Session, command: Value) -> anyhow::Result<Value> {
    let answer = session.ask(command.clone()).await?;
    anyhow::ensure!(answer["t"] == "ok", "{command} was answered {answer}");
    Ok(answer)
}

pub(crate) async fn make(session: &mut Session, users: &[&str]) -> anyhow::Result<String> {
    let made = done(session, json!({"t": "mk", "mid": mid(), "name": "team", "users": users})).await?;
    Ok(made["conv"].as_str().context("a made group has an id")?.to_owned())
}

/// Creates a large group with one message. `member` must be the user `PREFIX-0`. Returns the group's ID and last `eseq`.
pub(crate) async fn make_large(
    owner: &mut Session,
    member: &mut Session,
    prefix: &str,
) -> anyhow::Result<(String, u64)> {
    let users: Vec<String> = (0..USERS_MAX).map(|number| format!("{prefix}-{number}")).collect();
    let users: Vec<&str> = users.iter().map(String::as_str).collect();
    let group = make(owner, &users).await?;
    done(owner, to_conversation(&group, &mid(), "hello")).await?;
    loop {
        let head = member.event_of("head").await?;
        if head["cseq"] == 1 {
            return Ok((group, head["eseq"].as_u64().context("a head has an eseq")?));
        }
    }
}

/// The events of one kind that precede the message with this body.
pub(crate) async fn events_before(session: &mut Session, kind: &str, body: &str) -> anyhow::Result<Vec<Value>> {
    let mut events = Vec::new();
    loop {
        match session.event().await? {
            event if event["body"] == body => return Ok(events),
            event if event["k"] == kind => events.push(event),
            _ => {}
        }
    }
}

pub(crate) async fn change(session: &mut Session, group: &str, command: &str, user: &str) -> anyhow::Result<Value> {
    session.ask(about(group, command, json!({"mid": mid(), "users": [user]}))).await
}

pub(crate) async fn give_role(session: &mut Session, group: &str, user: &str, role: &str) -> anyhow::Result<Value> {
    session.ask(about(group, "role", json!({"user": user, "role": role}))).await
}

/// Every member and their role, sorted by name.
pub(crate) async fn members(session: &mut Session, group: &str) -> anyhow::Result<Vec<(String, String)>> {
    let (mut members, mut cursor) = (Vec::new(), Value::Null);
    loop {
        let page = session.ask(about(group, "members", json!({"cursor": cursor}))).await?;
        let listed = page["members"].as_array().with_context(|| format!("no members: {page}"))?;
        let text = |member: &Value, field: &str| member[field].as_str().unwrap_or_default().to_owned();
        members.extend(listed.iter().map(|member| (text(member, "user"), text(member, "role"))));
        cursor = page["next"].clone();
        if cursor.is_null() {
            members.sort();
            return Ok(members);
        }
    }
}

pub(crate) fn roles(expected: &[(&str, &str)]) -> Vec<(String, String)> {
    expected.iter().map(|(user, role)| ((*user).to_owned(), (*role).to_owned())).collect()
}

/// The `cseq` of each message that this member can see.
async fn history(session: &mut Session, group: &str) -> anyhow::Result<Vec<u64>> {
    let page = session.ask(about(group, "hist", json!({}))).await?;
    let messages = page["msgs"].as_array().with_context(|| format!("no page: {page}"))?;
    Ok(messages.iter().filter_map(|message| message["cseq"].as_u64()).collect())
}

pub(crate) async fn a_group_is_made_once(world: World) -> anyhow::Result<()> {
    let mut maker = world.open("aggie", "phone", 0).await?;
    let mut others = [world.open("bart", "phone", 1).await?, world.open("cora", "phone", 2).await?];
    let group = json!({"t": "mk", "mid": mid(), "name": "the team", "users": ["bart", "cora"]});
    let made = done(&mut maker, group.clone()).await?;
    let mut laptop = world.open("aggie", "laptop", 2).await?;
    assert_eq!(done(&mut laptop, group.clone()).await?["conv"], made["conv"], "a repeat is answered as the first time");
    for (field, other) in [("name", json!("another")), ("users", json!(["bart"])), ("history", json!("all"))] {
        let mut reused = group.clone();
        reused[field] = other;
        assert_eq!(refusal(&laptop.ask(reused).await?), (409, "mid_reuse"), "{field}");
    }
    let of_another = json!({"t": "mk", "mid": group["mid"], "name": "the team", "users": ["cora"]});
    assert_ne!(done(&mut others[0], of_another).await?["conv"], made["conv"], "a mid is its maker's");

    let conversation = made["conv"].as_str().unwrap_or_default();
    done(&mut maker, to_conversation(conversation, &mid(), "hi")).await?;
    for session in [&mut maker].into_iter().chain(&mut others) {
        let mut kinds = Vec::new();
        while kinds.last() != Some(&json!("msg")) {
            let event = session.event().await?;
            if event["conv"] == made["conv"] {
                let told = (&event["kind"], &event["name"]);
                assert!(event["k"] != "conv" || told == (&json!("group"), &json!("the team")), "{event}");
                kinds.push(event["k"].clone());
            }
        }
        assert_eq!(kinds[0], "conv", "it precedes the first message: {kinds:?}");
    }
    let list = maker.ask(json!({"t": "convs"})).await?;
    let told = ["conv", "kind", "name", "members", "head"].map(|field| list["convs"][0][field].clone());
    assert_eq!(told, [made["conv"].clone(), "group".into(), "the team".into(), 3.into(), json!(1)]);
    Ok(())
}

pub(crate) async fn all_members_see_one_order(world: World) -> anyhow::Result<()> {
    const EACH: usize = 20;
    let names = ["dean", "edna", "finn"];
    let mut sessions = Vec::new();
    for (gateway, name) in names.into_iter().enumerate() {
        sessions.push(world.open(name, "phone", gateway).await?);
    }
    let group = make(&mut sessions[0], &names[1..]).await?;
    for session in &mut sessions {
        let sends = (0..EACH).map(|number| {
            let mut send = to_conversation(&group, &mid(), number);
            send["id"] = (1_000 + number).into();
            send
        });
        session.send_all(&sends.collect::<Vec<_>>()).await?;
    }
    let mut orders = Vec::new();
    for session in &mut sessions {
        let mut order = Vec::new();
        while order.len() < names.len() * EACH {
            let message = session.event_of("msg").await?;
            order.push((
                message["cseq"].as_u64(),
                message["from"].clone(),
                message["mid"].clone(),
                message["body"].clone(),
            ));
        }
        assert!(order.iter().map(|message| message.0).eq((1..=order.len() as u64).map(Some)), "dense: {order:?}");
        orders.push(order);
    }
    assert!(orders.iter().all(|order| *order == orders[0]), "the same for everybody");
    for name in names {
        let own = orders[0].iter().filter(|message| message.1 == name).map(|message| message.3.as_u64());
        assert!(own.eq((0..EACH as u64).map(Some)), "{name}'s messages keep their order");
    }
    Ok(())
}

pub(crate) async fn members_come_and_go_in_the_conversations_order(world: World) -> anyhow::Result<()> {
    let mut owner = world.open("gwen", "phone", 0).await?;
    let mut member = world.open("hank", "phone", 1).await?;
    let group = make(&mut owner, &["hank"]).await?;
    let before = to_conversation(&group, &mid(), "before");
    assert_eq!(done(&mut member, before.clone()).await?["cseq"], 1);

    let add = about(&group, "add", json!({"mid": mid(), "users": ["iris"]}));
    done(&mut owner, add.clone()).await?;
    done(&mut owner, add.clone()).await?;
    let mut reused = add;
    reused["users"] = json!(["jack"]);
    assert_eq!(refusal(&owner.ask(reused).await?), (409, "mid_reuse"));
    done(&mut owner, to_conversation(&group, &mid(), "between")).await?;
    done(&mut owner, about(&group, "remove", json!({"mid": mid(), "users": ["iris"]}))).await?;
    done(&mut member, about(&group, "leave", json!({}))).await?;
    assert_eq!(members(&mut owner, &group).await?, roles(&[("gwen", "owner")]));

    let mut told = Vec::new();
    while told.len() < 5 {
        let event = owner.event().await?;
        let is_of_making = event["k"] == "member" && event["op"] == "add" && event["user"] != "iris";
        if event["conv"] == *group && event["k"] != "conv" && !is_of_making {
            assert!(event["k"] == "msg" || event["ts"].is_u64(), "{event}");
            told.push(["k", "op", "user", "by"].map(|field| event[field].clone()));
        }
    }
    let message = || [json!("msg"), Value::Null, Value::Null, Value::Null];
    assert_eq!(
        told,
        [
            message(),
            ["member", "add", "iris", "gwen"].map(Value::from),
            message(),
            ["member", "remove", "iris", "gwen"].map(Value::from),
            ["member", "leave", "hank", "hank"].map(Value::from),
        ]
    );
    assert_eq!(member.ask(before).await?["dup"], true, "a repeat is answered whatever has changed since");
    let late = member.ask(to_conversation(&group, &mid(), "after")).await?;
    assert_eq!(refusal(&late), (404, "not_found"));
    Ok(())
}

pub(crate) async fn a_role_says_what_a_member_may_do(world: World) -> anyhow::Result<()> {
    let mut owner = world.open("kate", "phone", 0).await?;
    let mut lars = world.open("lars", "phone", 1).await?;
    let group = make(&mut owner, &["lars", "mona"]).await?;
    let made = roles(&[("kate", "owner"), ("lars", "member"), ("mona", "member")]);
    assert_eq!(members(&mut lars, &group).await?, made);
    for answer in [
        change(&mut lars, &group, "add", "nora").await?,
        change(&mut lars, &group, "remove", "mona").await?,
        give_role(&mut lars, &group, "lars", "admin").await?,
    ] {
        assert_eq!(refusal(&answer), (403, "denied"), "a member may not: {answer}");
    }
    assert_eq!(members(&mut lars, &group).await?, made);

    assert_eq!(give_role(&mut owner, &group, "lars", "admin").await?["t"], "ok");
    let event = loop {
        let event = lars.event_of("member").await?;
        if event["op"] == "role" {
            break event;
        }
    };
    let told = ["user", "role", "by"].map(|field| event[field].clone());
    assert_eq!(told, ["lars", "admin", "kate"]);
    assert_eq!(change(&mut lars, &group, "add", "nora").await?["t"], "ok");
    assert_eq!(change(&mut lars, &group, "remove", "mona").await?["t"], "ok");
    for answer in
        [change(&mut lars, &group, "remove", "kate").await?, give_role(&mut lars, &group, "kate", "member").await?]
    {
        assert_eq!(refusal(&answer), (403, "denied"), "nobody else removes or demotes an owner: {answer}");
    }
    Ok(())
}

pub(crate) async fn an_owner_who_leaves_hands_the_role_over(world: World) -> anyhow::Result<()> {
    let mut owner = world.open("otis", "phone", 0).await?;
    let mut pam = world.open("pam", "phone", 1).await?;
    let group = make(&mut owner, &["pam"]).await?;
    for user in ["rex", "sid", "tess"] {
        assert_eq!(change(&mut owner, &group, "add", user).await?["t"], "ok");
    }
    for user in ["rex", "sid"] {
        assert_eq!(give_role(&mut owner, &group, user, "admin").await?["t"], "ok");
    }
    done(&mut owner, about(&group, "leave", json!({}))).await?;
    let left = roles(&[("pam", "member"), ("rex", "owner"), ("sid", "admin"), ("tess", "member")]);
    assert_eq!(members(&mut pam, &group).await?, left, "to the longest-standing admin");

    let group = make(&mut owner, &["pam"]).await?;
    assert_eq!(change(&mut owner, &group, "add", "tess").await?["t"], "ok");
    done(&mut owner, about(&group, "leave", json!({}))).await?;
    let left = roles(&[("pam", "owner"), ("tess", "member")]);
    assert_eq!(members(&mut pam, &group).await?, left, "without one, to the longest-standing member");
    Ok(())
}

pub(crate) async fn a_group_chooses_what_new_members_see(world: World) -> anyhow::Result<()> {
    let mut maker = world.open("ugo", "phone", 0).await?;
    let mut late = world.open("vito", "phone", 1).await?;
    for (choice, seen) in [(None, vec![3]), (Some("join"), vec![3]), (Some("all"), vec![1, 2, 3])] {
        let mut command = json!({"t": "mk", "mid": mid(), "name": "team", "users": []});
        if let Some(choice) = choice {
            command["history"] = choice.into();
        }
        let made = done(&mut maker, command).await?;
        let group = made["conv"].as_str().unwrap_or_default();
        for text in ["one", "two"] {
            done(&mut maker, to_conversation(group, &mid(), text)).await?;
        }
        assert_eq!(change(&mut maker, group, "add", "vito").await?["t"], "ok");
        done(&mut maker, to_conversation(group, &mid(), "three")).await?;
        assert_eq!(history(&mut late, group).await?, seen, "{choice:?}");
        assert_eq!(history(&mut maker, group).await?, [1, 2, 3]);
    }
    Ok(())
}

pub(crate) async fn receipts_of_a_group_are_a_page_and_no_events(world: World) -> anyhow::Result<()> {
    let mut sender = world.open("wes", "phone", 0).await?;
    let mut reader = world.open("yves", "phone", 1).await?;
    let mut laptop = world.open("yves", "laptop", 2).await?;
    let group = make(&mut sender, &["yves", "zack"]).await?;
    for text in ["one", "two"] {
        done(&mut sender, to_conversation(&group, &mid(), text)).await?;
    }
    let mut last = json!(0);
    for _ in 0..2 {
        last = reader.event_of("msg").await?["u"].clone();
    }
    reader.ack(last.as_u64().unwrap_or_default()).await?;
    done(&mut reader, about(&group, "read", json!({"upto": 1}))).await?;
    let own = laptop.event_of("read").await?;
    assert_eq!((&own["user"], &own["upto"]), (&json!("yves"), &json!(1)), "one's own read always is an event");

    let events = sender.events().await?;
    let foreign = |event: &&Value| event["k"] == "dlvd" || (event["k"] == "read" && event["user"] != "wes");
    assert_eq!(events.iter().find(foreign), None);
    let give_up_at = Instant::now() + LIMIT;
    loop {
        let page = sender.ask(about(&group, "receipts", json!({"cseq": 1}))).await?;
        assert_eq!((&page["t"], &page["conv"], &page["next"]), (&json!("receipts"), &json!(group), &Value::Null));
        let receipts = page["receipts"].as_array().context("a page of receipts")?;
        let of = |user: &str| receipts.iter().find(|receipt| receipt["user"] == user).cloned().unwrap_or_default();
        assert_eq!(of("zack"), Value::Null, "this user has read nothing");
        if of("yves") == json!({"user": "yves", "read": 1, "dlvd": 1}) {
            let later = sender.ask(about(&group, "receipts", json!({"cseq": 2}))).await?;
            assert_eq!(later["receipts"], json!([{"user": "wes", "read": 2, "dlvd": 2}]), "only who has got that far");
            return Ok(());
        }
        assert!(Instant::now() < give_up_at, "{page}");
        sleep(AGAIN_AFTER).await;
    }
}

pub(crate) async fn a_large_group_is_told_of_its_head_and_asks(world: World) -> anyhow::Result<()> {
    let mut maker = world.open("abel", "phone", 0).await?;
    let mut member = world.open("abel-0", "phone", 1).await?;
    let users: Vec<String> = (0..=USERS_MAX).map(|number| format!("abel-{number}")).collect();
    let made = |users: &[String]| json!({"t": "mk", "mid": mid(), "name": "all", "users": users});
    assert_eq!(refusal(&maker.ask(made(&users)).await?), (413, "too_large"));
    let group = done(&mut maker, made(&users[..USERS_MAX])).await?["conv"].as_str().unwrap_or_default().to_owned();
    let add = about(&group, "add", json!({"mid": mid(), "users": users}));
    assert_eq!(refusal(&maker.ask(add).await?), (413, "too_large"));
    assert_eq!(change(&mut maker, &group, "add", &users[USERS_MAX]).await?["t"], "ok");
    assert_eq!(members(&mut member, &group).await?.len(), USERS_MAX + 2);

    let mut since = 0;
    for number in 1..=3 {
        let text = format!("message {number}");
        assert_eq!(done(&mut maker, to_conversation(&group, &mid(), text.as_str())).await?["cseq"], number);
        let head = loop {
            let event = member.event().await?;
            assert_ne!(event["k"], "msg", "a large group's messages are not in the mailboxes");
            // A head with the previous `cseq` announces membership changes.
            if event["k"] == "head" && event["cseq"] == number {
                break event;
            }
        };
        assert_eq!(head["conv"], json!(group));
        let page = member.ask(about(&group, "hist", json!({"since": since}))).await?;
        let last = page["msgs"].as_array().and_then(|messages| messages.last()).context("the message is there")?;
        assert_eq!((&last["cseq"], &last["body"]), (&json!(number), &json!(text)));
        since = page["eseq"].as_u64().context("where to go on from")?;
        assert!(Some(since) >= head["eseq"].as_u64(), "a page never shows less than was told: {page}");
        member.ack(head["u"].as_u64().unwrap_or_default()).await?;
    }

    done(&mut maker, to_conversation(&group, &mid(), "goodbye")).await?;
    assert_eq!(change(&mut maker, &group, "remove", "abel-0").await?["t"], "ok");
    done(&mut maker, to_conversation(&group, &mid(), "behind their back")).await?;
    let mut told = json!(null);
    loop {
        match member.event().await? {
            event if event["k"] == "head" => told = event["cseq"].clone(),
            event if event["k"] == "member" => break,
            _ => {}
        }
    }
    assert_eq!(told, 4, "who goes is told first how far the group had got");
    let page = member.ask(about(&group, "hist", json!({"since": since}))).await?;
    assert_eq!(
        (&page["msgs"][0]["body"], &page["msgs"][1], &page["more"]),
        (&json!("goodbye"), &json!(null), &json!(false))
    );
    assert_eq!(refusal(&member.ask(about(&group, "hist", json!({}))).await?), (404, "not_found"));
    Ok(())
}

pub(crate) async fn who_is_no_member_finds_no_group(world: World) -> anyhow::Result<()> {
    let mut maker = world.open("blake", "phone", 0).await?;
    let mut stranger = world.open("clyde", "phone", 1).await?;
    let group = make(&mut maker, &["doris"]).await?;
    done(&mut maker, to_conversation(&group, &mid(), "secret")).await?;
    for conversation in [group.as_str(), "nobody-made-this"] {
        for command in [
            to_conversation(conversation, &mid(), "let me in"),
            about(conversation, "hist", json!({})),
            about(conversation, "hist", json!({"since": 0})),
            about(conversation, "read", json!({"upto": 1})),
            about(conversation, "add", json!({"mid": mid(), "users": ["clyde"]})),
            about(conversation, "remove", json!({"mid": mid(), "users": ["doris"]})),
            about(conversation, "leave", json!({})),
            about(conversation, "role", json!({"user": "clyde", "role": "admin"})),
            about(conversation, "role", json!({"user": "clyde", "role": "owner"})),
            about(conversation, "rename", json!({"mid": mid(), "name": "mine"})),
            about(conversation, "pin", json!({"cseq": 1, "on": true})),
            about(conversation, "pins", json!({})),
            about(conversation, "clear", json!({"upto": 1})),
            about(conversation, "members", json!({})),
            about(conversation, "receipts", json!({"cseq": 1})),
        ] {
            let answer = stranger.ask(command.clone()).await?;
            assert_eq!(refusal(&answer), (404, "not_found"), "{command}: {answer}");
        }
    }
    assert_eq!(members(&mut maker, &group).await?, roles(&[("blake", "owner"), ("doris", "member")]));
    Ok(())
}

pub(crate) async fn who_has_left_is_not_shown_what_was_deleted_since(world: World) -> anyhow::Result<()> {
    let mut owner = world.open("olga", "phone", 0).await?;
    let names = ["oskar", "otto", "odile"];
    let mut gone = Vec::new();
    for name in names {
        gone.push(world.open(name, "phone", 1).await?);
    }
    let group = make(&mut owner, &names).await?;
    for text in ["secret", "stays"] {
        done(&mut owner, to_conversation(&group, &mid(), text)).await?;
    }
    done(&mut owner, about(&group, "remove", json!({"mid": mid(), "users": names}))).await?;
    for (name, session) in names.into_iter().zip(&mut gone) {
        while session.event_of("member").await?["user"] != name {}
    }
    done(&mut owner, about(&group, "del", json!({"cseq": 1}))).await?;
    // No event signals that the deletion has reached their home cells.
    let until = Instant::now() + LIMIT;
    for (name, session) in names.into_iter().zip(&mut gone) {
        let replay = async || {
            let replayed = world.resume(name, "laptop", 2, &session.ep(), 0).await?;
            anyhow::Ok(json!(replayed.opening).to_string())
        };
        while replay().await?.contains("secret") {
            anyhow::ensure!(Instant::now() < until, "{name} is still shown the deleted body");
            sleep(AGAIN_AFTER).await;
        }
        let shown = replay().await?;
        assert!(shown.contains("stays") && shown.contains(r#""deleted":true"#), "{shown}");
        assert_eq!(session.events().await?, [Value::Null; 0], "{name} hears nothing more");
    }
    Ok(())
}
