//! Reads the exports in `fixtures/`, and damaged or repackaged copies of them.

mod content;
mod files;
mod refusals;

use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};

use cell_types::Timestamp;
use clap::Parser;
use serde_json::{Value, json};
use zip::write::SimpleFileOptions;

use crate::export::Kind;
use crate::upload::resume::Position;
use crate::{Error, Export, Options, dry_run};

/// A month after the fixtures' messages.
const NOW: Timestamp = Timestamp::from_millis(1_770_000_000_000);

#[derive(Parser)]
struct Line {
    #[command(flatten)]
    options: Options,
}

fn fixture(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures").join(name)
}

fn read(format: &str, path: &Path, flags: &[&str]) -> Result<Export, Error> {
    Export::read(&Line::parse_from([&["import", format, path.to_str().unwrap()], flags].concat()).options, NOW)
}

/// Reads a zip file with these entries.
fn read_zip(format: &str, files: &[(&str, &[u8])], flags: &[&str]) -> Result<Export, Error> {
    let file = tempfile::NamedTempFile::new().unwrap();
    let mut zip = zip::ZipWriter::new(file.as_file());
    for (name, bytes) in files {
        zip.start_file(*name, SimpleFileOptions::default()).unwrap();
        zip.write_all(bytes).unwrap();
    }
    zip.finish().unwrap();
    read(format, file.path(), flags)
}

fn read_channel(day: &[u8], flags: &[&str]) -> Export {
    let channels = br#"[{"id":"C1","name":"c","members":["U1"]}]"#;
    read_zip("slack", &[("channels.json", channels), ("c/2026-01-01.json", day)], flags).unwrap()
}

pub(crate) fn telegram_chat(messages: Value) -> Export {
    let chat = json!({"id": 5, "name": "Club", "type": "private_supergroup", "messages": messages});
    read_zip("telegram", &[("result.json", chat.to_string().as_bytes())], &[]).unwrap()
}

/// A line for each chat, and one for each of its messages.
fn outline(export: &Export) -> Vec<String> {
    let mut lines = Vec::new();
    for chat in &export.chats {
        let list =
            |users: Vec<&cell_types::UserId>| users.iter().map(|user| user.as_str()).collect::<Vec<_>>().join(" ");
        lines.push(match &chat.kind {
            Kind::Direct(users) => format!("direct: {}", list(users.iter().collect())),
            Kind::Group(group) => {
                let (members, owner) = (list(group.members.iter().collect()), list(group.owner.iter().collect()));
                format!("{} ({}): {members} / {owner}", chat.name, group.key).trim_end().to_owned()
            }
        });
        for (message, re) in chat.messages.iter().zip(Position::default().replies(&chat.messages)) {
            let re = re.map(|cseq| format!(" re {}", cseq - 1)).unwrap_or_default();
            let reactions = message.reactions.iter().map(|(user, key)| format!(" {key}{user}"));
            lines.push(format!("  {}{re}: {}{}", message.from, message.text, reactions.collect::<Vec<_>>().concat()));
        }
    }
    lines
}

fn report(export: Export) -> Value {
    json!(dry_run(export))
}

fn skipped(report: &Value) -> Value {
    let reasons = report["skipped"].as_object().unwrap().iter();
    reasons.map(|(reason, places)| (reason.clone(), json!(places.as_array().unwrap().len()))).collect()
}

#[test]
fn a_slack_export_yields_its_conversations_and_profiles() {
    let export = read("slack", &fixture("slack"), &[]).unwrap();
    let expected = [
        "general (slack-C1): U1 U2 / U1",
        "  U1: Hello @bob, see the docs (https://docs.example) & #empty 👍U2 👍U3 :shipit-crab:U2",
        "  U3 re 0: Grüße 👋",
        "  B1: Build passed",
        "  U2: [file: plan.pdf]",
        "  W9 re 0: From another workspace",
        "  U2: A comment",
        "empty (slack-C2): U2 /",
        "secret (slack-G1): U2 / U2",
        "  U2: A note",
        "Ada, bob, Cy Müller (slack-G2): U1 U2 U3 / U1",
        "  U3: Lunch?",
        "direct: U1 U2",
        "  U1: Hi",
        "  U2: Hi back",
    ];
    assert_eq!(outline(&export), expected);
    assert_eq!(export.chats[0].messages[0].ts.as_millis(), 1_767_261_601_000);
    let profiles = json!({
        "U1": {"name": "Ada", "avatar": "https://avatars.example/ada.png"},
        "U2": {"name": "bob"}, "U3": {"name": "Cy Müller"}, "B1": {"name": "Builds"}, "W9": {"name": "Dee"},
    });
    assert_eq!(json!(export.profiles), profiles);
    let report = report(export);
    let expected = json!({"service": 1, "deleted": 1, "editHistory": 1, "noText": 1, "file": 1, "otherFile": 1});
    assert_eq!(skipped(&report), expected);
}

#[test]
fn a_telegram_account_yields_its_chats() {
    let export = read("telegram", &fixture("telegram"), &["--utc-offset", "+01:00"]).unwrap();
    let expected = [
        "direct: user1 user1",
        "  user1: Forwarded from News:\nA note",
        "direct: user2 user1",
        "  user2: Hi",
        "Hiking (telegram-500): user1 user2 user4 /",
        "  user1: Meet at nine, here (https://maps.example) 👍user2",
        "  user2 re 0: Schön",
        "  user2: No id and no Unix time",
        "  user4: [file: photo]",
        "  user3: 🙂\n[file: s.webp]",
        "  user3: Location: 1.5, 2.5",
        "News (telegram-9): channel9 /",
        "  channel9: Tea?\n- Yes\n- No",
    ];
    assert_eq!(outline(&export), expected);
    assert_eq!(export.chats[2].messages[2].ts.as_millis(), 1_767_261_604_000);
    let names = json!(export.profiles);
    assert_eq!([&names["user4"]["name"], &names["channel9"]["name"]], ["Deleted Account", "News"]);
    let report = report(export);
    assert_eq!(skipped(&report), json!({"service": 2, "file": 2, "reactions": 1}));
    assert_eq!(report["skipped"]["service"][1]["record"], ".chats.list[2].messages[7]");
    assert_eq!(report["warnings"], json!([]));
}

#[test]
fn an_assumed_time_zone_is_reported() {
    let report = report(read("telegram", &fixture("telegram/result.json"), &[]).unwrap());
    assert!(report["warnings"][0].as_str().unwrap().contains("--utc-offset"), "{report}");
}

#[test]
fn a_single_telegram_chat_needs_both_users_and_may_have_control_characters() {
    let chat = br#"{"name":"Bob","type":"personal_chat","id":2,"messages":[
        {"id":1,"type":"message","date_unixtime":"1767261600","from":"Bob","from_id":"user2","text":"a\x0Bb\\x"}]}"#;
    let files = [("ChatExport/result.json", &chat[..])];
    let unknown = report(read_zip("telegram", &files, &[]).unwrap());
    assert!(unknown["unreadable"][0]["error"].as_str().unwrap().contains("--account"), "{unknown}");
    let known = read_zip("telegram", &files, &["--account", "1"]).unwrap();
    assert_eq!(outline(&known), ["direct: user2 user1", "  user2: a\u{b}b\\x"]);
}

#[test]
fn a_zip_may_have_a_top_folder_and_files_of_macos_and_windows() {
    let files: [(&str, &[u8]); 3] = [
        ("My export/channels.json", "\u{feff}[{\"id\":\"C1\",\"name\":\"café\"}]\r\n".as_bytes()),
        ("My export\\café\\2026-01-01.json", br#"[{"user":"U1","ts":1767261600.5,"text":"x"}]"#),
        ("__MACOSX/My export/._channels.json", b"\0"),
    ];
    let export = read_zip("slack", &files, &[]).unwrap();
    assert_eq!(outline(&export), ["café (slack-C1):  /", "  U1: x"]);
    assert_eq!(export.chats[0].messages[0].ts.as_millis(), 1_767_261_600_500);
}

#[test]
fn an_unreadable_record_is_named_and_holds_back_its_conversation() {
    let day = br#"[{"user":"U1","ts":"1767261600.1","text":"x"}, {"user":"U1","ts":"noon"}, {"ts":"1","text":7}, 5]"#;
    let held_back = report(read_channel(day, &[]));
    let unreadable = held_back["unreadable"].as_array().unwrap().iter();
    let mut errors: Vec<_> = unreadable.map(|it| format!("{} {} {}", it["file"], it["record"], it["error"])).collect();
    errors.sort();
    let expected = [
        r#""c/2026-01-01.json" ".[1]" "ts: expected Unix seconds, found \"noon\"""#,
        r#""c/2026-01-01.json" ".[2]" "text: invalid type: integer `7`, expected a string""#,
        r#""c/2026-01-01.json" ".[3]" "expected a JSON object""#,
    ];
    assert_eq!(errors, expected);
    assert_eq!(held_back["imported"], 0);
    assert_eq!(report(read_channel(day, &["--skip-unreadable"]))["imported"], 1);
    let truncated = report(read_channel(&day[..30], &[]));
    assert!(truncated["unreadable"][0]["error"].as_str().unwrap().contains("line 1 column 30"), "{truncated}");
}

#[test]
fn what_the_cluster_would_refuse_is_skipped() {
    let message = |ts: u64, text: &str| json!({"user": "U1", "ts": ts.to_string(), "text": text});
    let mut popular = message(1_767_261_603, "x");
    popular["reactions"] = json!([{"name": "tada", "users": (0..300).map(|n| format!("U{n}")).collect::<Vec<_>>()}]);
    let day = json!([
        message(1_400_000_000, "old"),
        message(1_767_261_601, &"x".repeat(65_534)),
        message(1_767_261_602, &"\"".repeat(32_768)),
        popular,
        message(1_767_261_603, "x"),
        message(1_900_000_000, "future"),
    ]);
    let export = read_channel(day.to_string().as_bytes(), &[]);
    assert_eq!(export.chats[0].messages[2].reactions.len(), 256);
    let report = report(export);
    assert_eq!(
        skipped(&report),
        json!({"beyondRetention": 1, "tooLong": 1, "reactions": 1, "duplicate": 1, "future": 1})
    );
    assert_eq!(report["imported"], 2);
}

#[test]
fn ids_are_mapped_or_prefixed() {
    let map = tempfile::NamedTempFile::new().unwrap();
    fs::write(&map, r#"{"U1":"ada"}"#).unwrap();
    let flags = ["--prefix", "acme:", "--user-map", map.path().to_str().unwrap()];
    assert_eq!(
        outline(&read("slack", &fixture("slack"), &flags).unwrap())[0],
        "general (acme:slack-C1): acme:U2 ada / ada"
    );
    fs::write(&map, r#"{"U1":""}"#).unwrap();
    assert!(matches!(read("slack", &fixture("slack"), &flags), Err(Error::File { .. })));
}

#[test]
fn another_kind_of_export_is_refused() {
    assert!(matches!(read("slack", &fixture("telegram"), &[]), Err(Error::NotAnExport { .. })));
    assert!(matches!(read("telegram", &fixture("slack"), &[]), Err(Error::NotAnExport { .. })));
    let error = read_zip("telegram", &[("result.json", b"{}")], &[]).unwrap_err().to_string();
    assert!(error.starts_with("result.json: missing field `messages`"), "{error}");
}

#[test]
fn a_zip_that_expands_too_much_is_refused() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let mut zip = zip::ZipWriter::new(file.as_file());
    zip.start_file("result.json", SimpleFileOptions::default()).unwrap();
    zip.write_all(b"{}").unwrap();
    zip.finish().unwrap();
    // Declares 1 GiB in the central directory, which spares the test the time to compress that much.
    let mut bytes = fs::read(&file).unwrap();
    let header = bytes.windows(4).position(|signature| signature == b"PK\x01\x02").unwrap();
    bytes[header + 24..header + 28].copy_from_slice(&(1_u32 << 30).to_le_bytes());
    fs::write(&file, bytes).unwrap();
    let error = read("telegram", file.path(), &[]).unwrap_err().to_string();
    assert!(error.starts_with("result.json: this zip file may expand to at most 268.4 MB"), "{error}");
}

#[test]
fn control_characters_of_an_export_do_not_reach_the_terminal() {
    let export = read_zip("slack", &[("channels.json", b"[]"), ("\x1b[2J/x.json", b"[]")], &[]).unwrap();
    let text = dry_run(export).lines().concat();
    assert!(text.contains("[2J/x.json") && !text.contains('\x1b'), "{text:?}");
}
