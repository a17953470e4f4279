//! `send`: who receives a message, and the response to a retry.

use std::collections::BTreeMap;

use e2e_conformance::Fixture;
use e2e_conformance::session::{mid, to_conversation, to_user};
use serde_json::{Value, json};

fn text<'a>(value: &'a Value, field: &str) -> &'a str {
    value[field].as_str().unwrap_or_default()
}

fn refusal(response: &Value) -> (u64, &str) {
    (response["code"].as_u64().unwrap_or_default(), text(response, "name"))
}

pub(crate) async fn every_device_gets_the_conversation_and_then_the_message(fixture: Fixture) -> anyhow::Result<()> {
    let mut alice = fixture.open("amy", "phone", 0).await?;
    let mut devices = vec![
        (fixture.open("amy", "laptop", 1).await?, "abe"),
        (fixture.open("abe", "phone", 1).await?, "amy"),
        (fixture.open("abe", "laptop", 2).await?, "amy"),
    ];
    let upper = "ABCDEF01-2345-4789-ABCD-0123456789AB";
    let ok = alice.request(to_user("abe", upper, json!({"x": 1}))).await?;
    assert_eq!(ok["cseq"], 1);
    devices.push((alice, "abe"));
    for (device, with) in &mut devices {
        let conversation = device.event().await?;
        let fields = ["u", "k", "conv", "kind", "with"].map(|field| conversation[field].clone());
        assert_eq!(fields, [1.into(), "conv".into(), ok["conv"].clone(), "direct".into(), json!(*with)]);
        let message = device.event().await?;
        let expected = json!({"t": "ev", "u": 2, "k": "msg", "conv": ok["conv"], "cseq": 1, "from": "amy",
            "mid": upper.to_lowercase(), "ts": ok["ts"], "body": {"x": 1}});
        assert_eq!(message, expected);
    }
    Ok(())
}

pub(crate) async fn a_retry_gets_the_original_response(fixture: Fixture) -> anyhow::Result<()> {
    let mut session = fixture.open("dan", "phone", 0).await?;
    let message = mid();
    let first = session.request(to_user("dee", &message, "hello")).await?;
    let conversation = text(&first, "conv").to_owned();
    session.send_to("dee", "another").await?;
    let mut elsewhere = fixture.open("dan", "laptop", 1).await?;
    for repeat in [
        to_user("dee", &message, "hello"),
        to_user("dee", &message.to_uppercase(), "hello"),
        to_conversation(&conversation, &message, "hello"),
    ] {
        let again = elsewhere.request(repeat).await?;
        let fields = ["t", "conv", "cseq", "ts", "dup"].map(|field| again[field].clone());
        assert_eq!(fields, ["ok".into(), json!(conversation), 1.into(), first["ts"].clone(), json!(true)]);
    }
    let reused = elsewhere.request(to_user("dee", &message, "Hello")).await?;
    assert_eq!(refusal(&reused), (409, "mid_reuse"));
    let spaced =
        format!(r#"{{"t":"send","id":77,"to":{{"user":"dee"}},"mid":"{message}","body":"hello","after":"{}"}}"#, mid());
    elsewhere.send_text(&spaced).await?;
    assert_eq!(elsewhere.wait_response(77).await?["dup"], true, "a repeat is known before `after` is looked at");
    elsewhere.send_text(&spaced.replace("\"hello\"", "\"hell\\u006f\"")).await?;
    assert_eq!(refusal(&elsewhere.wait_response(77).await?), (409, "mid_reuse"), "bodies are compared byte for byte");
    Ok(())
}

pub(crate) async fn a_mid_is_scoped_to_sender_and_conversation(fixture: Fixture) -> anyhow::Result<()> {
    let mut dora = fixture.open("dora", "phone", 0).await?;
    let mut dirk = fixture.open("dirk", "phone", 1).await?;
    let message = mid();
    assert_eq!(dora.request(to_user("dirk", &message, 1)).await?["cseq"], 1);
    let of_another = dirk.request(to_user("dora", &message, 2)).await?;
    assert_eq!((&of_another["cseq"], &of_another["dup"]), (&2.into(), &Value::Null));
    let in_another = dora.request(to_user("dave", &message, 3)).await?;
    assert_eq!((&in_another["cseq"], &in_another["dup"]), (&1.into(), &Value::Null));
    Ok(())
}

pub(crate) async fn a_message_waits_for_the_one_it_comes_after(fixture: Fixture) -> anyhow::Result<()> {
    let mut session = fixture.open("oda", "phone", 2).await?;
    let mids: Vec<String> = (0..4).map(|_| mid()).collect();
    let after = |mut send: Value, id: u32, after: Option<&str>| {
        send["id"] = id.into();
        if let Some(after) = after {
            send["after"] = after.into();
        }
        send
    };
    let too_large = "x".repeat(70_000);
    session
        .send_all(&[
            after(to_user("olaf", &mids[0], 0), 100, None),
            after(to_user("olaf", &mids[1], too_large), 101, Some(&mids[0])),
            after(to_user("olaf", &mids[2], 2), 102, Some(&mids[1])),
            after(to_user("olaf", &mids[3], 3), 103, None),
        ])
        .await?;
    let mut responses = BTreeMap::new();
    while responses.len() < 4 {
        let response = session.expect_that(|frame| frame["id"].is_u64()).await?;
        responses.insert(response["id"].as_u64(), response);
    }
    let responses: Vec<&Value> = responses.values().collect();
    assert_eq!(
        (&responses[0]["cseq"], &responses[3]["cseq"]),
        (&1.into(), &2.into()),
        "one refusal holds nobody else back"
    );
    assert_eq!(refusal(responses[1]), (413, "too_large"));
    assert_eq!(refusal(responses[2]), (503, "out_of_order"));
    assert_eq!(responses[2]["temp"], true);
    for number in [1, 2] {
        let again = session.request(after(to_user("olaf", &mids[number], "small"), 0, Some(&mids[number - 1]))).await?;
        assert_eq!(again["dup"], Value::Null, "a refused send leaves its mid free: {again}");
        assert_eq!(again["cseq"], 2 + number);
    }
    let first_ever = session.request(after(to_user("otto", &mid(), 1), 0, Some(&mids[0]))).await?;
    assert_eq!(refusal(&first_ever), (503, "out_of_order"), "that one is in another conversation");
    Ok(())
}

pub(crate) async fn a_refused_send_blocks_no_other_send(fixture: Fixture) -> anyhow::Result<()> {
    let mut session = fixture.open("rhea", "phone", 1).await?;
    let mut sends: Vec<Value> = (0..9).map(|number| to_user("rolf", &mid(), number)).collect();
    for (number, send) in sends.iter_mut().enumerate() {
        send["id"] = number.into();
        if number % 3 == 0 {
            send["re"] = 1_000.into();
        }
    }
    session.send_all(&sends).await?;
    let mut outcomes = vec![Value::Null; sends.len()];
    while outcomes.contains(&Value::Null) {
        let response = session.expect_that(|frame| frame["id"].is_u64()).await?;
        let number: usize = serde_json::from_value(response["id"].clone())?;
        outcomes[number] = response[if response["t"] == "ok" { "cseq" } else { "code" }].clone();
    }
    assert_eq!(Value::from(outcomes), json!([404, 1, 2, 404, 3, 4, 404, 5, 6]));
    Ok(())
}

pub(crate) async fn more_than_the_limit_in_flight_is_refused_and_the_rest_keeps_its_order(
    fixture: Fixture,
) -> anyhow::Result<()> {
    const SENDS: u32 = 300;
    let mut session = fixture.open("ian", "phone", 1).await?;
    let sends: Vec<Value> =
        (0..SENDS).map(|id| json!({"t": "send", "id": id, "to": {"user": "ivy"}, "mid": mid(), "body": id})).collect();
    session.send_all(&sends).await?;
    let (mut accepted, mut refused) = (Vec::new(), 0);
    while accepted.len() + refused < SENDS as usize {
        let response = session.expect_that(|frame| frame["id"].is_u64()).await?;
        if response["t"] == "ok" {
            accepted.push((response["id"].as_u64(), response["cseq"].as_u64()));
        } else {
            assert_eq!(refusal(&response), (429, "slow_down"));
            assert!(response["retry_ms"].as_u64() > Some(0) && response["temp"] == true, "{response}");
            refused += 1;
        }
    }
    assert!(refused > 0 && accepted.len() >= 64, "{} taken", accepted.len());
    assert!(accepted.is_sorted(), "answered in the order sent: {accepted:?}");
    let cseqs: Vec<_> = accepted.iter().filter_map(|(_, cseq)| *cseq).collect();
    assert_eq!(cseqs, (1..=cseqs.len() as u64).collect::<Vec<_>>());
    Ok(())
}

pub(crate) async fn a_chat_with_oneself_has_one_member(fixture: Fixture) -> anyhow::Result<()> {
    let mut session = fixture.open("uma", "phone", 0).await?;
    let sent = session.send_to("uma", "a note").await?;
    let kinds: Vec<Value> = session.events().await?.into_iter().map(|event| event["k"].clone()).collect();
    assert_eq!(kinds, ["conv", "msg"], "once, and nothing is delivered or read by anybody else");
    session.ack(2).await?;
    assert_eq!(session.request(json!({"t": "read", "conv": sent["conv"], "upto": 1})).await?["t"], "ok");
    assert_eq!(session.events().await?, [] as [Value; 0]);
    let list = session.request(json!({"t": "convs"})).await?;
    let fields = ["with", "head", "read", "unread"].map(|field| list["convs"][0][field].clone());
    assert_eq!(fields, ["uma".into(), 1.into(), 1.into(), json!(0)]);
    Ok(())
}

pub(crate) async fn a_non_member_cannot_find_a_conversation(fixture: Fixture) -> anyhow::Result<()> {
    let theirs = fixture.open("kim", "phone", 0).await?.send_to("ken", "secret").await?;
    let mut stranger = fixture.open("kai", "phone", 1).await?;
    for conversation in [text(&theirs, "conv"), "nobody-made-this"] {
        for command in [
            json!({"t": "hist", "conv": conversation}),
            json!({"t": "hist", "conv": conversation, "since": 0}),
            json!({"t": "read", "conv": conversation, "upto": 1}),
            to_conversation(conversation, &mid(), "let me in"),
        ] {
            let response = stranger.request(command).await?;
            assert_eq!(refusal(&response), (404, "not_found"), "{response}");
        }
    }
    Ok(())
}
