//! What the source showed arrives under the right author, and what cannot arrive fails the import.

use super::*;

const TS: u64 = 1_767_261_600;

/// Gives the records consecutive times.
fn channel(mut records: Value) -> Export {
    (TS..).zip(records.as_array_mut().unwrap()).for_each(|(ts, record)| record["ts"] = json!(ts));
    read_channel(records.to_string().as_bytes(), &[])
}

fn group(mut records: Value) -> Export {
    for (id, record) in (1..).zip(records.as_array_mut().unwrap()) {
        let fields = record.as_object_mut().unwrap();
        fields.entry("date_unixtime").or_insert(json!(TS + id));
        fields.extend([("id".to_owned(), json!(id)), ("from_id".to_owned(), json!("user1"))]);
    }
    telegram_chat(records)
}

fn is_complete(export: Export, flags: &[&str]) -> bool {
    dry_run(export).is_complete(&Line::parse_from([&["import", "slack", "x"], flags].concat()).options)
}

#[test]
fn blocks_and_attachments_arrive_once_and_shared_words_name_their_author() {
    let section = |text: &str| json!({"type": "section", "text": {"type": "mrkdwn", "text": text}});
    let rich = json!([{"type": "rich_text", "elements": [{"type": "rich_text_section", "elements": [
        {"type": "text", "text": "Ask <"}, {"type": "user", "user_id": "U9"}, {"type": "link", "url": "https://a.example", "text": "!"}]}]}]);
    let table =
        json!({"type": "table", "rows": [[{"type": "raw_text", "text": "Tea"}, {"type": "raw_text", "text": "3"}]]});
    let export = channel(json!([
        {"bot_id": "B1", "text": "When?", "blocks": [section("*When?*"), table]},
        {"bot_id": "B1", "text": "Alert", "attachments": [{"title": "Disk", "fields": [{"title": "Free", "value": "2%"}]}]},
        {"user": "U1", "text": "", "blocks": rich},
        {"user": "U1", "text": "Ask", "blocks": rich, "attachments": [{"from_url": "https://a.example", "text": "A preview"}]},
        {"user": "U9", "user_profile": {"real_name": "Dee"}, "text": "True?", "files": [{"name": "a.pdf"}],
         "attachments": [{"is_share": true, "author_name": "Ada", "text": "I resign", "from_url": "https://b.example"}]},
    ]));
    let expected = [
        "  B1: *When?*\nTea | 3",
        "  B1: Alert\nDisk\nFree: 2%",
        "  U1: Ask <@Dee! (https://a.example)",
        "  U1: Ask",
        "  U9: True?\nForwarded from Ada:\nI resign\n[file: a.pdf]",
    ];
    assert_eq!(outline(&export)[1..], expected);
    assert_eq!(json!(export.chats[0].messages[2].mentions), json!(["U9"]));
}

#[test]
fn each_name_of_a_bot_is_a_user_and_a_thread_without_its_root_stays_together() {
    let post = |name: &str| json!({"bot_id": "B1", "username": name, "text": "x", "thread_ts": "5.0"});
    let export = channel(json!([post("Build"), post("Deploy"), post("Build")]));
    assert_eq!(outline(&export)[1..], ["  B1:Build: x", "  B1:Deploy re 0: x", "  B1:Build re 0: x"]);
    assert_eq!(json!(export.profiles)["B1:Deploy"]["name"], "Deploy");
}

#[test]
fn telegram_keeps_its_order_topics_places_contacts_checklists_and_pins() {
    let export = group(json!([
        {"type": "service", "action": "topic_created", "title": "Repairs"},
        {"reply_to_message_id": 1, "place_name": "Shop", "location_information": {"latitude": 1.5, "longitude": 2}},
        {"date_unixtime": TS - 3_600, "contact_information": {"first_name": "Bo", "last_name": "", "phone_number": "+1"}},
        {"todo_list": {"title": "Buy", "answers": [{"text": "tap"}]}, "forwarded_from": null},
        {"text": [{"type": "mention_name", "text": "Bo", "user_id": 2}]},
        {"type": "service", "action": "pin_message", "message_id": 5},
    ]));
    let expected = [
        "  user1: Topic: Repairs",
        "  user1 re 0: Shop\nLocation: 1.5, 2",
        "  user1: Contact: Bo +1",
        "  user1: Forwarded from an unknown sender:\nBuy\n- tap",
        "  user1: Bo",
    ];
    assert_eq!(outline(&export)[1..], expected);
    let messages = &export.chats[0].messages;
    assert_eq!((messages[2].ts, messages[2].sent.as_millis()), (messages[1].ts, (TS - 3_600) * 1_000));
    assert_eq!(
        (json!(messages[4].mentions), messages[4].is_pinned, messages[3].is_pinned),
        (json!(["user2"]), true, false)
    );
}

#[test]
fn another_chat_shows_the_account_of_one_in_which_only_the_peer_wrote() {
    let chat = |id: u8, from: u8| json!({"type": "personal_chat", "id": id, "messages": [{"from_id": from, "date_unixtime": TS, "text": "x"}]});
    let account = json!({"chats": {"list": [chat(2, 2), chat(3, 1)]}}).to_string();
    assert_eq!(
        outline(&read_zip("telegram", &[("result.json", account.as_bytes())], &[]).unwrap())[0],
        "direct: user2 user1"
    );
}

#[test]
fn workspaces_and_decomposed_folders_are_found() {
    let (day, list) = (br#"[{"user":"U1","ts":"1767261600","text":"x"}]"#, r#"[{"id":"C1","name":"büro"}]"#.as_bytes());
    let files = [
        ("dms.json", &b"[]"[..]),
        ("teams/a/channels.json", list),
        ("teams/a/bu\u{308}ro/2026-01-01.json", day),
        ("teams/b/channels.json", list),
    ];
    for files in [&files[..], &files[1..]] {
        let export = read_zip("slack", files, &[]).unwrap();
        assert_eq!(outline(&export), ["büro (slack-C1):  /", "  U1: x"]);
        assert!(is_complete(export, &[]));
    }
}

#[test]
fn history_that_is_left_out_fails_the_import_unless_that_is_accepted() {
    let day = &br#"[{"user":"U3","ts":"1767261600","text":"x"}]"#[..];
    let list = ("dms.json", &br#"[{"id":"D1","members":["U1","U2"]}]"#[..]);
    let exports: [(&dyn Fn() -> Export, _); 3] = [
        (&|| read_zip("slack", &[list, ("D2/2026-01-01.json", day)], &[]).unwrap(), "unlisted"),
        (&|| read_zip("slack", &[list, ("D1/2026-01-01.json", day)], &[]).unwrap(), "thirdParty"),
        (&|| group(json!([{"hologram": {}}])), "unsupported"),
    ];
    for (export, reason) in exports {
        assert_eq!(skipped(&report(export())), json!({reason: 1}));
        assert!(!is_complete(export(), &[]) && is_complete(export(), &["--accept-loss"]), "{reason}");
    }
    assert!(is_complete(read("slack", &fixture("slack"), &[]).unwrap(), &[]));
}

#[test]
fn a_user_map_is_trimmed_and_must_match() {
    let map = tempfile::NamedTempFile::new().unwrap();
    let with = |text: &str| {
        fs::write(&map, text).unwrap();
        read("slack", &fixture("slack"), &["--user-map", map.path().to_str().unwrap()])
    };
    let export = with(r#"{" U1 ": " ada ", "U404": "x"}"#).unwrap();
    assert!(outline(&export)[1].starts_with("  ada: ") && export.notes.warnings[0].contains("U404"));
    assert!(with(r#"{"ada": "U1"}"#).unwrap_err().to_string().contains("matches no user"));
}

#[test]
fn records_and_their_list_in_the_report_are_bounded() {
    let zeros = |count: usize| format!("[{}0]", "0,".repeat(count - 1));
    let listed = report(read_channel(zeros(10_001).as_bytes(), &[]));
    assert_eq!((listed["unreadable"].as_array().unwrap().len(), &listed["unreadableCount"]), (10_000, &json!(10_001)));
    let many = read_zip("slack", &[("channels.json", zeros(500_001).as_bytes())], &[]);
    assert!(many.unwrap_err().to_string().contains("at most 500000 messages"));
    let large = report(channel(json!([{"user": "U1", "text": "x".repeat(2 << 20)}])));
    assert_eq!(large["unreadable"][0]["error"], "a record can have at most 2 MiB");
    assert!(read("slack", Path::new("/dev/null"), &[]).is_err_and(|error| matches!(error, Error::Read(..))));
}

#[test]
fn a_dry_run_refuses_a_group_that_is_too_large() {
    let list =
        json!([{"id": "C1", "members": Vec::from_iter((0..10_001).map(|number| format!("U{number}")))}]).to_string();
    let report = report(read_zip("slack", &[("channels.json", list.as_bytes())], &[]).unwrap());
    assert!(report["conversations"][0]["error"].as_str().unwrap().contains("10001 members"), "{report}");
}
