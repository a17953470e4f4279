//! Groups: membership, permissions, and the events that members receive.

use std::time::Duration;

use anyhow::Context;
use e2e_conformance::Fixture;
use e2e_conformance::client::LIMIT;
use e2e_conformance::session::{Session, mid, to_conversation};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

/// The delay between polls, because acks take effect asynchronously.
pub(crate) const RETRY_DELAY: Duration = Duration::from_millis(100);

/// Users that one command may name.
const USERS_MAX: usize = 256;

pub(crate) fn refusal(response: &Value) -> (u64, &str) {
    (response["code"].as_u64().unwrap_or_default(), response["name"].as_str().unwrap_or_default())
}

/// A command about a group, without the command's id.
pub(crate) fn about(group: &str, command: &str, mut fields: Value) -> Value {
    (fields["t"], fields["conv"]) = (command.into(), group.into());
    fields
}

/// Sends a command that must be answered with `ok`.
pub(crate) async fn expect_ok(session: &mut Session, command: Value) -> anyhow::Result<Value> {
    let response = session.request(command.clone()).await?;
    anyhow::ensure!(response["t"] == "ok", "{command} was answered {response}");
    Ok(response)
}

pub(crate) async fn create_group(session: &mut Session, users: &[&str]) -> anyhow::Result<String> {
    let created = expect_ok(session, json!({"t": "mk", "mid": mid(), "name": "team", "users": users})).await?;
    Ok(created["conv"].as_str().context("a made group has an id")?.to_owned())
}

/// Creates a large group with one message. `member` must be the user `PREFIX-0`. Returns the group's ID and last `eseq`.
pub(crate) async fn create_large_group(
    owner: &mut Session,
    member: &mut Session,
    prefix: &str,
) -> anyhow::Result<(String, u64)> {
    let users: Vec<String> = (0..USERS_MAX).map(|number| format!("{prefix}-{number}")).collect();
    let users: Vec<&str> = users.iter().map(String::as_str).collect();
    let group = create_group(owner, &users).await?;
    expect_ok(owner, to_conversation(&group, &mid(), "hello")).await?;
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
    session.request(about(group, command, json!({"mid": mid(), "users": [user]}))).await
}

pub(crate) async fn set_role(session: &mut Session, group: &str, user: &str, role: &str) -> anyhow::Result<Value> {
    session.request(about(group, "role", json!({"user": user, "role": role}))).await
}

/// Every member and their role, sorted by name.
pub(crate) async fn members(session: &mut Session, group: &str) -> anyhow::Result<Vec<(String, String)>> {
    let (mut members, mut cursor) = (Vec::new(), Value::Null);
    loop {
        let page = session.request(about(group, "members", json!({"cursor": cursor}))).await?;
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
    let page = session.request(about(group, "hist", json!({}))).await?;
    let messages = page["msgs"].as_array().with_context(|| format!("no page: {page}"))?;
    Ok(messages.iter().filter_map(|message| message["cseq"].as_u64()).collect())
}

pub(crate) async fn a_group_is_created_once(fixture: Fixture) -> anyhow::Result<()> {
    let mut creator = fixture.open("aggie", "phone", 0).await?;
    let mut others = [fixture.open("bart", "phone", 1).await?, fixture.open("cora", "phone", 2).await?];
    let group = json!({"t": "mk", "mid": mid(), "name": "the team", "users": ["bart", "cora"]});
    let created = expect_ok(&mut creator, group.clone()).await?;
    let mut laptop = fixture.open("aggie", "laptop", 2).await?;
    assert_eq!(
        expect_ok(&mut laptop, group.clone()).await?["conv"],
        created["conv"],
        "a repeat is answered as the first time"
    );
    for (field, other) in [("name", json!("another")), ("users", json!(["bart"])), ("history", json!("all"))] {
        let mut reused = group.clone();
        reused[field] = other;
        assert_eq!(refusal(&laptop.request(reused).await?), (409, "mid_reuse"), "{field}");
    }
    let of_another = json!({"t": "mk", "mid": group["mid"], "name": "the team", "users": ["cora"]});
    assert_ne!(expect_ok(&mut others[0], of_another).await?["conv"], created["conv"], "a mid is its maker's");

    let conversation = created["conv"].as_str().unwrap_or_default();
    expect_ok(&mut creator, to_conversation(conversation, &mid(), "hi")).await?;
    for session in [&mut creator].into_iter().chain(&mut others) {
        let mut kinds = Vec::new();
        while kinds.last() != Some(&json!("msg")) {
            let event = session.event().await?;
            if event["conv"] == created["conv"] {
                let observed = (&event["kind"], &event["name"]);
                assert!(event["k"] != "conv" || observed == (&json!("group"), &json!("the team")), "{event}");
                kinds.push(event["k"].clone());
            }
        }
        assert_eq!(kinds[0], "conv", "it precedes the first message: {kinds:?}");
    }
    let list = creator.request(json!({"t": "convs"})).await?;
    let observed = ["conv", "kind", "name", "members", "head"].map(|field| list["convs"][0][field].clone());
    assert_eq!(observed, [created["conv"].clone(), "group".into(), "the team".into(), 3.into(), json!(1)]);
    Ok(())
}

pub(crate) async fn all_members_see_one_order(fixture: Fixture) -> anyhow::Result<()> {
    const EACH: usize = 20;
    let names = ["dean", "edna", "finn"];
    let mut sessions = Vec::new();
    for (gateway, name) in names.into_iter().enumerate() {
        sessions.push(fixture.open(name, "phone", gateway).await?);
    }
    let group = create_group(&mut sessions[0], &names[1..]).await?;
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

pub(crate) async fn membership_changes_are_ordered_with_messages(fixture: Fixture) -> anyhow::Result<()> {
    let mut owner = fixture.open("gwen", "phone", 0).await?;
    let mut member = fixture.open("hank", "phone", 1).await?;
    let group = create_group(&mut owner, &["hank"]).await?;
    let before = to_conversation(&group, &mid(), "before");
    assert_eq!(expect_ok(&mut member, before.clone()).await?["cseq"], 1);

    let add = about(&group, "add", json!({"mid": mid(), "users": ["iris"]}));
    expect_ok(&mut owner, add.clone()).await?;
    expect_ok(&mut owner, add.clone()).await?;
    let mut reused = add;
    reused["users"] = json!(["jack"]);
    assert_eq!(refusal(&owner.request(reused).await?), (409, "mid_reuse"));
    expect_ok(&mut owner, to_conversation(&group, &mid(), "between")).await?;
    expect_ok(&mut owner, about(&group, "remove", json!({"mid": mid(), "users": ["iris"]}))).await?;
    expect_ok(&mut member, about(&group, "leave", json!({}))).await?;
    assert_eq!(members(&mut owner, &group).await?, roles(&[("gwen", "owner")]));

    let mut observed = Vec::new();
    while observed.len() < 5 {
        let event = owner.event().await?;
        let is_from_creation = event["k"] == "member" && event["op"] == "add" && event["user"] != "iris";
        if event["conv"] == *group && event["k"] != "conv" && !is_from_creation {
            assert!(event["k"] == "msg" || event["ts"].is_u64(), "{event}");
            observed.push(["k", "op", "user", "by"].map(|field| event[field].clone()));
        }
    }
    let message = || [json!("msg"), Value::Null, Value::Null, Value::Null];
    assert_eq!(
        observed,
        [
            message(),
            ["member", "add", "iris", "gwen"].map(Value::from),
            message(),
            ["member", "remove", "iris", "gwen"].map(Value::from),
            ["member", "leave", "hank", "hank"].map(Value::from),
        ]
    );
    assert_eq!(member.request(before).await?["dup"], true, "a repeat is answered whatever has changed since");
    let late = member.request(to_conversation(&group, &mid(), "after")).await?;
    assert_eq!(refusal(&late), (404, "not_found"));
    Ok(())
}

pub(crate) async fn a_role_determines_what_a_member_may_do(fixture: Fixture) -> anyhow::Result<()> {
    let mut owner = fixture.open("kate", "phone", 0).await?;
    let mut lars = fixture.open("lars", "phone", 1).await?;
    let group = create_group(&mut owner, &["lars", "mona"]).await?;
    let initial = roles(&[("kate", "owner"), ("lars", "member"), ("mona", "member")]);
    assert_eq!(members(&mut lars, &group).await?, initial);
    for response in [
        change(&mut lars, &group, "add", "nora").await?,
        change(&mut lars, &group, "remove", "mona").await?,
        set_role(&mut lars, &group, "lars", "admin").await?,
    ] {
        assert_eq!(refusal(&response), (403, "denied"), "a member may not: {response}");
    }
    assert_eq!(members(&mut lars, &group).await?, initial);

    assert_eq!(set_role(&mut owner, &group, "lars", "admin").await?["t"], "ok");
    let event = loop {
        let event = lars.event_of("member").await?;
        if event["op"] == "role" {
            break event;
        }
    };
    let observed = ["user", "role", "by"].map(|field| event[field].clone());
    assert_eq!(observed, ["lars", "admin", "kate"]);
    assert_eq!(change(&mut lars, &group, "add", "nora").await?["t"], "ok");
    assert_eq!(change(&mut lars, &group, "remove", "mona").await?["t"], "ok");
    for response in
        [change(&mut lars, &group, "remove", "kate").await?, set_role(&mut lars, &group, "kate", "member").await?]
    {
        assert_eq!(refusal(&response), (403, "denied"), "nobody else removes or demotes an owner: {response}");
    }
    Ok(())
}

pub(crate) async fn ownership_is_transferred_when_the_owner_leaves(fixture: Fixture) -> anyhow::Result<()> {
    let mut owner = fixture.open("otis", "phone", 0).await?;
    let mut pam = fixture.open("pam", "phone", 1).await?;
    let group = create_group(&mut owner, &["pam"]).await?;
    for user in ["rex", "sid", "tess"] {
        assert_eq!(change(&mut owner, &group, "add", user).await?["t"], "ok");
    }
    for user in ["rex", "sid"] {
        assert_eq!(set_role(&mut owner, &group, user, "admin").await?["t"], "ok");
    }
    expect_ok(&mut owner, about(&group, "leave", json!({}))).await?;
    let left = roles(&[("pam", "member"), ("rex", "owner"), ("sid", "admin"), ("tess", "member")]);
    assert_eq!(members(&mut pam, &group).await?, left, "to the longest-standing admin");

    let group = create_group(&mut owner, &["pam"]).await?;
    assert_eq!(change(&mut owner, &group, "add", "tess").await?["t"], "ok");
    expect_ok(&mut owner, about(&group, "leave", json!({}))).await?;
    let left = roles(&[("pam", "owner"), ("tess", "member")]);
    assert_eq!(members(&mut pam, &group).await?, left, "without one, to the longest-standing member");
    Ok(())
}

pub(crate) async fn a_group_chooses_what_new_members_see(fixture: Fixture) -> anyhow::Result<()> {
    let mut creator = fixture.open("ugo", "phone", 0).await?;
    let mut late = fixture.open("vito", "phone", 1).await?;
    for (choice, seen) in [(None, vec![3]), (Some("join"), vec![3]), (Some("all"), vec![1, 2, 3])] {
        let mut command = json!({"t": "mk", "mid": mid(), "name": "team", "users": []});
        if let Some(choice) = choice {
            command["history"] = choice.into();
        }
        let created = expect_ok(&mut creator, command).await?;
        let group = created["conv"].as_str().unwrap_or_default();
        for text in ["one", "two"] {
            expect_ok(&mut creator, to_conversation(group, &mid(), text)).await?;
        }
        assert_eq!(change(&mut creator, group, "add", "vito").await?["t"], "ok");
        expect_ok(&mut creator, to_conversation(group, &mid(), "three")).await?;
        assert_eq!(history(&mut late, group).await?, seen, "{choice:?}");
        assert_eq!(history(&mut creator, group).await?, [1, 2, 3]);
    }
    Ok(())
}

pub(crate) async fn receipts_of_a_group_are_a_page_and_no_events(fixture: Fixture) -> anyhow::Result<()> {
    let mut sender = fixture.open("wes", "phone", 0).await?;
    let mut reader = fixture.open("yves", "phone", 1).await?;
    let mut laptop = fixture.open("yves", "laptop", 2).await?;
    let group = create_group(&mut sender, &["yves", "zack"]).await?;
    for text in ["one", "two"] {
        expect_ok(&mut sender, to_conversation(&group, &mid(), text)).await?;
    }
    let mut last = json!(0);
    for _ in 0..2 {
        last = reader.event_of("msg").await?["u"].clone();
    }
    reader.ack(last.as_u64().unwrap_or_default()).await?;
    expect_ok(&mut reader, about(&group, "read", json!({"upto": 1}))).await?;
    let own = laptop.event_of("read").await?;
    assert_eq!((&own["user"], &own["upto"]), (&json!("yves"), &json!(1)), "one's own read always is an event");

    let events = sender.events().await?;
    let foreign = |event: &&Value| event["k"] == "dlvd" || (event["k"] == "read" && event["user"] != "wes");
    assert_eq!(events.iter().find(foreign), None);
    let deadline = Instant::now() + LIMIT;
    loop {
        let page = sender.request(about(&group, "receipts", json!({"cseq": 1}))).await?;
        assert_eq!((&page["t"], &page["conv"], &page["next"]), (&json!("receipts"), &json!(group), &Value::Null));
        let receipts = page["receipts"].as_array().context("a page of receipts")?;
        let of = |user: &str| receipts.iter().find(|receipt| receipt["user"] == user).cloned().unwrap_or_default();
        assert_eq!(of("zack"), Value::Null, "this user has read nothing");
        if of("yves") == json!({"user": "yves", "read": 1, "dlvd": 1}) {
            let later = sender.request(about(&group, "receipts", json!({"cseq": 2}))).await?;
            assert_eq!(later["receipts"], json!([{"user": "wes", "read": 2, "dlvd": 2}]), "only who has got that far");
            return Ok(());
        }
        assert!(Instant::now() < deadline, "{page}");
        sleep(RETRY_DELAY).await;
    }
}

pub(crate) async fn members_of_a_large_group_receive_heads_and_fetch_messages(fixture: Fixture) -> anyhow::Result<()> {
    let mut creator = fixture.open("abel", "phone", 0).await?;
    let mut member = fixture.open("abel-0", "phone", 1).await?;
    let users: Vec<String> = (0..=USERS_MAX).map(|number| format!("abel-{number}")).collect();
    let create = |users: &[String]| json!({"t": "mk", "mid": mid(), "name": "all", "users": users});
    assert_eq!(refusal(&creator.request(create(&users)).await?), (413, "too_large"));
    let group =
        expect_ok(&mut creator, create(&users[..USERS_MAX])).await?["conv"].as_str().unwrap_or_default().to_owned();
    let add = about(&group, "add", json!({"mid": mid(), "users": users}));
    assert_eq!(refusal(&creator.request(add).await?), (413, "too_large"));
    assert_eq!(change(&mut creator, &group, "add", &users[USERS_MAX]).await?["t"], "ok");
    assert_eq!(members(&mut member, &group).await?.len(), USERS_MAX + 2);

    let mut since = 0;
    for number in 1..=3 {
        let text = format!("message {number}");
        assert_eq!(expect_ok(&mut creator, to_conversation(&group, &mid(), text.as_str())).await?["cseq"], number);
        let head = loop {
            let event = member.event().await?;
            assert_ne!(event["k"], "msg", "a large group's messages are not in the mailboxes");
            // A head with the previous `cseq` announces membership changes.
            if event["k"] == "head" && event["cseq"] == number {
                break event;
            }
        };
        assert_eq!(head["conv"], json!(group));
        let page = member.request(about(&group, "hist", json!({"since": since}))).await?;
        let last = page["msgs"].as_array().and_then(|messages| messages.last()).context("the message is there")?;
        assert_eq!((&last["cseq"], &last["body"]), (&json!(number), &json!(text)));
        since = page["eseq"].as_u64().context("where to go on from")?;
        assert!(Some(since) >= head["eseq"].as_u64(), "a page never shows less than was told: {page}");
        member.ack(head["u"].as_u64().unwrap_or_default()).await?;
    }

    expect_ok(&mut creator, to_conversation(&group, &mid(), "goodbye")).await?;
    assert_eq!(change(&mut creator, &group, "remove", "abel-0").await?["t"], "ok");
    expect_ok(&mut creator, to_conversation(&group, &mid(), "behind their back")).await?;
    let mut observed = json!(null);
    loop {
        match member.event().await? {
            event if event["k"] == "head" => observed = event["cseq"].clone(),
            event if event["k"] == "member" => break,
            _ => {}
        }
    }
    assert_eq!(observed, 4, "who goes is told first how far the group had got");
    let page = member.request(about(&group, "hist", json!({"since": since}))).await?;
    assert_eq!(
        (&page["msgs"][0]["body"], &page["msgs"][1], &page["more"]),
        (&json!("goodbye"), &json!(null), &json!(false))
    );
    assert_eq!(refusal(&member.request(about(&group, "hist", json!({}))).await?), (404, "not_found"));
    Ok(())
}

pub(crate) async fn a_non_member_cannot_find_a_group(fixture: Fixture) -> anyhow::Result<()> {
    let mut creator = fixture.open("blake", "phone", 0).await?;
    let mut stranger = fixture.open("clyde", "phone", 1).await?;
    let group = create_group(&mut creator, &["doris"]).await?;
    expect_ok(&mut creator, to_conversation(&group, &mid(), "secret")).await?;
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
            let response = stranger.request(command.clone()).await?;
            assert_eq!(refusal(&response), (404, "not_found"), "{command}: {response}");
        }
    }
    assert_eq!(members(&mut creator, &group).await?, roles(&[("blake", "owner"), ("doris", "member")]));
    Ok(())
}

pub(crate) async fn a_former_member_is_not_shown_messages_deleted_later(fixture: Fixture) -> anyhow::Result<()> {
    let mut owner = fixture.open("olga", "phone", 0).await?;
    let names = ["oskar", "otto", "odile"];
    let mut removed = Vec::new();
    for name in names {
        removed.push(fixture.open(name, "phone", 1).await?);
    }
    let group = create_group(&mut owner, &names).await?;
    for text in ["secret", "stays"] {
        expect_ok(&mut owner, to_conversation(&group, &mid(), text)).await?;
    }
    expect_ok(&mut owner, about(&group, "remove", json!({"mid": mid(), "users": names}))).await?;
    for (name, session) in names.into_iter().zip(&mut removed) {
        while session.event_of("member").await?["user"] != name {}
    }
    expect_ok(&mut owner, about(&group, "del", json!({"cseq": 1}))).await?;
    // No event signals that the deletion has reached their home cells.
    let deadline = Instant::now() + LIMIT;
    for (name, session) in names.into_iter().zip(&mut removed) {
        let replay = async || {
            let replayed = fixture.resume(name, "laptop", 2, &session.ep(), 0).await?;
            anyhow::Ok(json!(replayed.initial_frames).to_string())
        };
        while replay().await?.contains("secret") {
            anyhow::ensure!(Instant::now() < deadline, "{name} is still shown the deleted body");
            sleep(RETRY_DELAY).await;
        }
        let shown = replay().await?;
        assert!(shown.contains("stays") && shown.contains(r#""deleted":true"#), "{shown}");
        assert_eq!(session.events().await?, [Value::Null; 0], "{name} hears nothing more");
    }
    Ok(())
}
