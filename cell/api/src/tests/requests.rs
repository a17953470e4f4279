//! What each route passes to the backend, and what it refuses.

use cell_core::record::*;
use cell_types::{Cseq, Eseq, GroupHistory, MemberChange, MemberRole, MessageId};
use serde_json::json;

use super::*;
use crate::op::{ConversationOp as Op, EventsOp, HistoryPage, UserOp};

/// The version 4 UUID of all-zero random bytes.
const RANDOM: MessageId = MessageId::from_u128(0x0000_0000_0000_4000_8000_0000_0000_0000);

fn body(json: &str) -> cell_types::Body {
    cell_types::Body::from_checked(json.to_owned().into())
}

fn send(body: &str) -> String {
    format!(r#"{{"from":"a","to":{{"user":"b"}},"body":{body}}}"#)
}

fn message(request: Request) -> SendMessage {
    let Action::Send(message) = action(request) else { panic!("no send") };
    message
}

#[tokio::test]
async fn reads_of_a_conversation_become_their_operations() {
    let (api, cseq) = (TestApi::new(), Cseq::new(3));
    let history = |page, limit| Op::History { page, limit };
    for (line, json, expected) in [
        ("GET /v1/groups/order%2D1", "", Op::Describe),
        ("GET $C", "", Op::Describe),
        ("GET $C/members?cursor=a%2Bb&limit=0", "", Op::Members { cursor: Some("a+b".into()), limit: 1 }),
        ("GET $C/messages", "", history(HistoryPage::Newest, 50)),
        ("GET $C/messages?before=3&limit=101", "", history(HistoryPage::Before(cseq), 100)),
        ("GET $C/messages?after=3", "", history(HistoryPage::After(cseq), 50)),
        ("GET $C/messages?around=3", "", history(HistoryPage::Around(cseq), 50)),
        ("GET $C/messages?since=3", "", history(HistoryPage::Since(Eseq::new(3)), 50)),
        ("GET $C/messages/3", "", Op::Message(cseq)),
        ("GET $C/pins", "", Op::Pins),
    ] {
        assert_eq!(api.parsed(line, json).await, Request::Conversation(group(), expected), "{line}");
    }
}

#[tokio::test]
async fn writes_become_changes_of_the_backend_that_level_7_can_carry() {
    let (api, id, cseq, mid) = (TestApi::new(), group(), Cseq::new(3), RANDOM);
    let react = |on| change(Some("a"), Amend::new(id, cseq, AmendKind::React { reaction: "👍".parse().unwrap(), on }));
    let system = SendMessage {
        re: Some(cseq),
        is_system: true,
        ..SendMessage::new(Recipient::Conversation(id), mid, body("null"))
    };
    let to_group = json!({"from": "shop", "to": {"conv": group()}, "body": null, "re": 3, "system": true, "x": [1]});
    let role = ChangeMembers::new(id, Some(mid), MemberChange::Role, vec![user("a")]);
    let role = ChangeMembers { role: Some(MemberRole::Admin), ..role };
    let edit = AmendKind::Edit { mid, body: body("1.50") };
    for (line, json, expected) in [
        ("POST /v1/messages", &*to_group.to_string(), change(Some("shop"), system)),
        ("PATCH $C", r#"{"name":"n"}"#, change(None, Update { name: Some("n".into()), ..Update::new(id, mid) })),
        (
            "PATCH $C",
            r#"{"name":null,"data":null}"#,
            change(None, Update { data: DataChange::Remove, ..Update::new(id, mid) }),
        ),
        ("DELETE $C", "", change(None, DeleteGroup::new(id, mid))),
        ("POST $C/members", r#"{"op":"role","users":["a"],"role":"admin"}"#, change(None, role)),
        ("PATCH $C/messages/3", r#"{"body":1.50}"#, change(None, Amend::new(id, cseq, edit))),
        ("DELETE $C/messages/3", "", change(None, Amend::new(id, cseq, AmendKind::Delete))),
        ("PUT $C/messages/3/reactions/%F0%9F%91%8D/a", "", react(true)),
        ("DELETE $C/messages/3/reactions/%F0%9F%91%8D/a", "", react(false)),
        ("PUT $C/messages/3/pin", "", change(None, Pin::new(id, cseq, true))),
        ("DELETE $C/messages/3/pin", "", change(None, Pin::new(id, cseq, false))),
        ("PUT $C/messages/3/meta", r#"{"meta":1}"#, change(None, Annotate::new(id, cseq, Some(body("1")), None))),
        ("PUT $C/read/a", r#"{"upto":3}"#, change(Some("a"), MarkRead::new(id, cseq))),
        ("PUT $C/restrictions", r#"{"frozen":true}"#, change(None, Restrict::new(id, true, Vec::new()))),
        ("PUT $C/restrictions", r#"{"silenced":["a"]}"#, change(None, Restrict::new(id, false, vec![user("a")]))),
        ("PUT $C/silenced/a", "{}", change(None, Silence::new(id, user("a"), Timestamp::MAX))),
        ("POST /v1/directs", r#"{"users":["b","a"]}"#, change(None, OpenDirect::new((user("b"), user("a"))))),
    ] {
        assert_eq!((expected.level(), api.parsed(line, json).await), (cell_types::Level::OLDEST, expected), "{line}");
    }
}

#[tokio::test]
async fn a_new_group_has_the_id_that_its_arguments_determine() {
    let plain = MakeGroup::new(RANDOM, "n".into(), GroupHistory::Join, vec![user("b")]);
    let keyed =
        MakeGroup { key: Some("order-1".into()), data: Some(body("[]")), history: GroupHistory::All, ..plain.clone() };
    for (fields, id, owner, expected) in [
        (r#""data":null"#, ConversationId::group_without_owner(RANDOM), None, plain.clone()),
        (r#""owner":"a""#, ConversationId::group(&user("a"), RANDOM), Some("a"), plain),
        (r#""owner":"a","key":"order-1","data":[],"history":"all""#, group(), Some("a"), keyed),
    ] {
        let parsed =
            TestApi::new().parsed("POST /v1/groups", &format!(r#"{{"name":"n","users":["b"],{fields}}}"#)).await;
        assert_eq!((expected.conversation(owner.map(user).as_ref()), parsed), (id, change(owner, expected)));
    }
}

#[tokio::test]
async fn user_and_event_routes_become_their_operations() {
    let api = TestApi::new();
    let profile =
        UserOp::SetProfile { name: Some("A".into()), avatar: Some("https://a".into()), data: Some(body("1")) };
    for (line, json, expected) in [
        ("PUT profile", r#"{"name":"A","avatar":"https://a","data":1}"#, profile),
        ("GET profile", "", UserOp::Profile),
        ("GET conversations", "", UserOp::Conversations { cursor: None, limit: 50 }),
        ("GET unread", "", UserOp::Unread),
        ("POST tokens", "", UserOp::IssueToken { ttl_ms: 3_600_000 }),
        ("POST tokens", r#"{"ttl_ms":31622400000}"#, UserOp::IssueToken { ttl_ms: 31_622_400_000 }),
        ("POST revocations", r#"{"dev":"d"}"#, UserOp::Revoke { device: "d".parse().ok() }),
        ("PUT ban", r#"{"until":5}"#, UserOp::Ban { until: Some(Timestamp::from_millis(5)) }),
        ("DELETE ban", "", UserOp::Unban),
        ("POST erasure", "", UserOp::Erase),
        ("GET erasure", "", UserOp::Erasure),
    ] {
        assert_eq!(api.parsed(&line.replace(' ', " /v1/users/a/"), json).await, Request::User(user("a"), expected));
    }
    assert_eq!(api.call("POST /v1/users/a/erasure", "").await.status, 202);

    let name = || "crm".parse().unwrap();
    for (line, json, expected) in [
        ("GET /v1/subscriptions", "", EventsOp::List),
        (
            "POST /v1/subscriptions/crm/pull",
            "{}",
            EventsOp::Pull { name: name(), limit: 50, wait_ms: 0, lease_ms: 30_000 },
        ),
        ("POST /v1/subscriptions/crm/ack", r#"{"ack":"t"}"#, EventsOp::Ack { name: name(), ack: "t".into() }),
        ("GET $C/events?limit=7", "", EventsOp::Replay { conversation: group(), since: Eseq::ZERO, limit: 7 }),
    ] {
        assert_eq!(api.parsed(line, json).await, Request::Events(expected));
    }
}

#[tokio::test]
async fn an_import_reaches_the_leader_whatever_its_times_senders_and_replies() {
    let (a, b) = (user("a"), user("b"));
    let json = r#"{"users":["a","b"],"after":2,"msgs":[{"from":"c","ts":0,"body":1,"re":9,"reacts":{"x":["b","a"]}}]}"#;
    let reactions = [&b, &a].map(|user| (user.clone(), "x".parse().unwrap())).to_vec();
    let (ts, re) = (Timestamp::default(), Some(Cseq::new(9)));
    let messages = vec![ImportedMessage { sender: user("c"), ts, body: body("1"), re, reactions }];
    let import = Import {
        conversation: ConversationId::direct(&a, &b),
        users: Some((a, b)),
        after: Cseq::new(2),
        messages,
        files: Vec::new(),
        erased: Vec::new(),
    };
    assert_eq!(TestApi::new().parsed("POST /v1/imports", json).await, change(None, import));
}

#[tokio::test]
async fn path_segments_are_decoded_once_and_never_normalized() {
    let api = TestApi::new();
    for (segment, id) in [("%2E", "."), ("..", ".."), ("a%2Fb", "a/b"), ("%252F", "%2F"), ("a+%C3%A9", "a+é")] {
        let parsed = api.parsed(&format!("GET /v1/users/{segment}/unread"), "").await;
        assert_eq!(parsed, Request::User(user(id), UserOp::Unread));
    }
}

#[tokio::test]
async fn a_body_is_kept_byte_for_byte_except_for_line_breaks() {
    let api = TestApi::new();
    let smuggled = format!(r#"{{"$serde_json::private::RawValue":"{}"}}"#, "[".repeat(10_000));
    let longest = format!(r#""{}""#, "x".repeat(65_534));
    for json in [r#"{"b": 1e400, "a":"\u00e9\n","b":-0.0}"#, &smuggled, &longest] {
        assert_eq!(message(api.parsed("POST /v1/messages", &send(json)).await).body, body(json));
    }
    assert_eq!(message(api.parsed("POST /v1/messages", &send("\n [\r\n  1\n]\n")).await).body, body("[  1]"));
    let deep = format!("{}{}", "[".repeat(100_000), "]".repeat(100_000));
    let with_unknown_field = send(&format!(r#"1,"unknown":{deep}"#));
    assert_eq!(message(api.parsed("POST /v1/messages", &with_unknown_field).await).body, body("1"));
}

#[tokio::test]
async fn an_idempotency_key_is_a_uuid_or_becomes_one() {
    let api = TestApi::new();
    let keyed =
        |key: &str| api.send(request("all", "POST /v1/messages").header("idempotency-key", key.as_bytes()), send("1"));
    for (key, mid) in [
        ("01890A5D-AC96-774B-BCCE-B302099A8057", "01890a5d-ac96-774b-bcce-b302099a8057"),
        // Python: uuid.uuid5(uuid.NAMESPACE_URL, "order-4711")
        ("order-4711", "39b3a0d7-aaa5-5db5-9860-2a0aa37839c2"),
    ] {
        keyed(key).await;
        assert_eq!(message(api.last()).mid.to_string(), mid);
    }
    assert_eq!(keyed(&"k".repeat(255)).await.status, 200);
    for key in ["", "a b", "é", &"k".repeat(256)] {
        assert!(keyed(key).await.json["detail"].as_str().unwrap().contains("Idempotency-Key"), "{key}");
    }
}

#[tokio::test]
async fn bad_input_names_its_field_and_never_reaches_the_backend() {
    let api = TestApi::new();
    let text = |len: usize| format!(r#""{}""#, "x".repeat(len));
    let list = |item: &str, count: usize| format!("[{}]", vec![item; count].join(","));
    let field = |name: &str, value: &str| format!(r#"{{"{name}":{value}}}"#);
    let to = |to: &str| format!(r#"{{"from":"a","body":1,"to":{to}}}"#);
    let new_group = |fields: &str| format!(r#"{{"name":"n","users":[],{fields}}}"#);
    let import = |msgs: &str| format!(r#"{{"users":["a","b"],"after":0,"msgs":{msgs}}}"#);
    let imported = r#"{"from":"a","ts":1,"body":1}"#;
    let (messages, profile, pull) = ("POST /v1/messages", "PUT /v1/users/a/profile", "POST /v1/subscriptions/s/pull");
    let with_files = format!(r#"{{"from":"a","ts":1,"body":1,"files":{}}}"#, list(r#""f""#, 11));
    let reserve =
        |name: &str, size: u64| json!({"from": "a", "to": {"user": "b"}, "name": name, "size": size}).to_string();
    let long_q = format!("GET $C/search?q={}", "q".repeat(257));
    let long_cursor = format!("GET $C/members?cursor={}", "c".repeat(257));
    for (status, named, line, json) in [
        (400, "JSON object", messages, r#"["a",{"user":"b"},1,null,null,null]"#.to_owned()),
        (400, "trailing", messages, send("1") + "x"),
        (400, "line 1", messages, send("{")),
        (400, "`body`", messages, r#"{"from":"a","to":{"user":"b"}}"#.into()),
        (400, "`body`", messages, send(r#"1,"body":2"#)),
        (400, "`body`", messages, send(r#""\ud800""#)),
        (400, "`body`", messages, send(&("[".repeat(33) + &"]".repeat(33)))),
        (413, "`body`", messages, send(&text(65_535))),
        (400, "`re`", messages, send(r#"1,"re":1.0"#)),
        (400, "`re`", messages, send(&format!(r#"1,"re":{}"#, text(200_000)))),
        (400, "`files`", messages, send(r#"1,"files":"f""#)),
        (413, "`files`", messages, send(&format!(r#"1,"files":{}"#, list(r#""f""#, 11)))),
        (400, "`system`", messages, send(r#"1,"system":true"#)),
        (400, "`to`", messages, to("{}")),
        (400, "`to`", messages, to(r#"["b",null]"#)),
        (400, "`to`", messages, to(r#"{"user":"b","conv":"c"}"#)),
        (400, "`to.user`", messages, to(&field("user", &text(129)))),
        (400, "`to.conv`", messages, to(r#"{"conv":"a b"}"#)),
        (404, "`to.conv`", messages, to(r#"{"conv":"abc"}"#)),
        (400, "`conv`", "GET /v1/conversations/a.b", String::new()),
        (404, "`conv`", "GET /v1/conversations/abc", String::new()),
        (400, "`cseq`", "GET $C/messages/-1", String::new()),
        (400, "`key`", "PUT $C/messages/1/reactions/a%20b/a", String::new()),
        (400, "`user`", "GET /v1/users/%FF/unread", String::new()),
        (400, "`user`", "GET /v1/users/%2/unread", String::new()),
        (400, "`limit`", "GET $C/messages?limit=ten", String::new()),
        (400, "`limit`", "GET $C/messages?limit=1&limit=2", String::new()),
        (400, "`since`", "GET $C/messages?before=1&since=2", String::new()),
        (400, "`cursor`", &long_cursor, String::new()),
        (400, "`users`", "POST /v1/directs", field("users", r#"["a"]"#)),
        (413, "`users`", "POST /v1/directs", field("users", r#"["a","b","c"]"#)),
        (400, "`users[1]`", "POST /v1/directs", field("users", r#"["a","\n"]"#)),
        (413, "`users`", "POST /v1/groups", format!(r#"{{"name":"n","users":{}}}"#, list(r#""a""#, 257))),
        (400, "`key`", "POST /v1/groups", new_group(r#""key":"""#)),
        (400, "`history`", "POST /v1/groups", new_group(r#""history":"some""#)),
        (400, "`name`", "PATCH $C", field("name", &text(129))),
        (413, "`data`", "PATCH $C", field("data", &text(4095))),
        (400, "`op`", "POST $C/members", r#"{"op":"kick","users":[]}"#.into()),
        (413, "`users`", "POST $C/members", format!(r#"{{"op":"add","users":{}}}"#, list(r#""a""#, 257))),
        (413, "`silenced`", "PUT $C/restrictions", field("silenced", &list(r#""a""#, 257))),
        (413, "`name`", profile, field("name", &text(129))),
        (413, "`avatar`", profile, field("avatar", &format!(r#""https://{}""#, "a".repeat(1017)))),
        (400, "`avatar`", profile, field("avatar", r#""javascript://a""#)),
        (400, "`avatar`", profile, field("avatar", r#""https://""#)),
        (413, "`data`", profile, field("data", &text(4095))),
        (400, "`ttl_ms`", "POST /v1/users/a/tokens", field("ttl_ms", "999")),
        (400, "`ttl_ms`", "POST /v1/users/a/tokens", field("ttl_ms", "31622400001")),
        (400, "`dev`", "POST /v1/users/a/revocations", field("dev", r#""a b""#)),
        (400, "`wait_ms`", pull, field("wait_ms", "25001")),
        (400, "`lease_ms`", pull, field("lease_ms", "999")),
        (404, "`name`", "POST /v1/subscriptions/S/pull", String::new()),
        (400, "`msgs`", "POST /v1/imports", import("[]")),
        (413, "`msgs`", "POST /v1/imports", import(&list(imported, 257))),
        (400, "`conv`", "POST /v1/imports", import(&format!(r#"[{imported}],"conv":"c""#))),
        (400, "`msgs[1].ts`", "POST /v1/imports", import(&format!(r#"[{imported},{{"ts":-1}}]"#))),
        (413, "`msgs[0].files`", "POST /v1/imports", import(&format!("[{with_files}]"))),
        (400, "`size`", "POST /v1/files", reserve("a.png", 0)),
        (400, "`name`", "POST /v1/files", reserve("a/b.png", 1)),
        (400, "`q`", "GET $C/search?q=+", String::new()),
        (400, "`q`", "GET $C/search?q=%FF", String::new()),
        (400, "`q`", &long_q, String::new()),
        (413, "`q`", "GET $C/search?q=1+2+3+4+5+6+7+8+9", String::new()),
        (400, "`from`", "GET $C/search?from=", String::new()),
        (400, "`re`", "GET /v1/users/a/search?q=x&re=1", String::new()),
    ] {
        let reply = api.call(line, &json).await;
        let detail = reply.json["detail"].as_str().unwrap_or_default();
        assert!(
            reply.status == status && detail.contains(named) && detail.len() < 500,
            "{line}: {named}: {}",
            reply.json
        );
    }
    assert_eq!(api.send(request("all", profile), b"{\"x\":\"\xff\"}".to_vec()).await.problem(), (400, "bad_request"));
    assert_eq!(*api.backend.requests.lock().unwrap(), []);
}

#[tokio::test]
async fn a_mistyped_parameter_or_field_is_refused() {
    let api = TestApi::new();
    for (line, json) in [
        ("GET /v1/conversations?tags=clinic", ""),
        ("POST /v1/groups", r#"{"name":"Team","users":[],"rule":{}}"#),
        ("POST /v1/directs", r#"{"users":["a","b"],"tag":"x"}"#),
        ("PATCH $C", r#"{"name":"Team","tag":"x"}"#),
        ("PATCH $C", r#"{"rules":{"keep_days":39}}"#),
    ] {
        assert_eq!(api.call(line, json).await.problem(), (400, "bad_request"), "{line} {json}");
    }
}
