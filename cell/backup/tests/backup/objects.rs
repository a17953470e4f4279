//! Names, keys and sealed objects.

use cell_backup::seal::Error;
use cell_backup::{Done, Key, Log, Name, Note, NoteKind, OwnedRange, Salt, State, Writer};
use cell_types::{Epoch, KeyRange, Level};

use crate::support::{KEY, at, cell, writer};

fn state(time: u64) -> State {
    let ranges = vec![OwnedRange { range: KeyRange::ALL, epoch: Epoch::new(3) }];
    State { level: Level::PINS, time: at(time), digest: u128::MAX - 1, ranges }
}

fn log() -> Log {
    Log { state: state(2_000), first_time: at(1_000), entries: vec!["one".into(), "".into(), "three".into()] }
}

#[test]
fn names_have_the_documented_layout_and_parse_back() {
    let writer = Writer { cell: cell("eu-1"), ..writer(1_799_000_000, 4) };
    let base = writer.base(9, at(1_000));
    for (name, text) in [
        (Name::Cluster, "cluster.json"),
        (
            Name::Chunk { base: base.clone(), number: 1 },
            "eu-1/1799000000/base/0000000000000009-0000000001000-t00000004n000002/00000001",
        ),
        (Name::Done(base), "eu-1/1799000000/base/0000000000000009-0000000001000-t00000004n000002/done"),
        (
            Name::Log(log().name(&writer, 10)),
            "eu-1/1799000000/log/0000000000000010-0000000000000012-0000000001000-0000000002000-t00000004n000002",
        ),
        (Name::Note(writer.note(9, at(1_000), 5)), "notes/0000000001000-eu-1-0000000000000009-t00000004n000002-000005"),
    ] {
        assert_eq!(name.to_string(), text);
        assert_eq!(Name::parse(text), Some(name));
        assert_eq!(Name::parse(&format!("{text}.bak")), None);
    }
    assert_eq!(Name::parse("c1/0/base/9-1000-t4n2/done"), None);
}

#[test]
fn heartbeats_have_their_own_names() {
    let name = |time| Log::heartbeat(state(time)).name(&writer(0, 1), 13);

    assert!(name(2_000).is_heartbeat());
    assert_ne!(name(2_000).to_string(), name(62_000).to_string());
    assert_eq!(Name::parse(&name(2_000).to_string()), Some(Name::Log(name(2_000))));
}

#[test]
fn a_key_has_64_digits_and_is_never_printed() {
    let key: Key = format!("{}\n", "aB".repeat(32)).parse().unwrap();

    assert_eq!(format!("{key:?}"), "Key(..)");
    assert_eq!(Key::from_bytes([0xab; 32]).open("a", &key.seal("a", b"x", Salt(1)).unwrap()).unwrap(), "x");
    for text in ["a".repeat(63), "a".repeat(65), "+a".repeat(32), "é".repeat(32), String::new()] {
        assert_eq!(text.parse::<Key>().unwrap_err(), Error::MalformedKey);
    }
}

#[test]
fn sealed_objects_are_compressed_and_differ_by_salt() {
    let content = "a secret body ".repeat(1_000);
    let [one, other] = [1, 2].map(|salt| KEY.seal("a", content.as_bytes(), Salt(salt)).unwrap());

    assert!(one.len() < 200 && !one.windows(6).any(|window| window == b"secret"));
    assert_ne!(one[33..], other[33..]);
    assert_eq!(KEY.open("a", &one).unwrap(), content);
    assert_eq!(KEY.open("a", &KEY.seal("a", b"", Salt(1)).unwrap()).unwrap(), "");
}

#[test]
fn any_change_is_damage_and_only_another_key_is_a_wrong_key() {
    let sealed = KEY.seal("c1/a", b"content", Salt(1)).unwrap();

    for position in 0..sealed.len() {
        let mut flipped = sealed.to_vec();
        flipped[position] ^= 1;
        assert!(matches!(KEY.open("c1/a", &flipped), Err(Error::Damaged { .. })), "byte {position}");
        assert!(matches!(KEY.open("c1/a", &sealed[..position]), Err(Error::Damaged { .. })), "length {position}");
    }
    assert!(matches!(KEY.open("c1/renamed", &sealed), Err(Error::Damaged { .. })));
    assert_eq!(Key::from_bytes([2; 32]).open("c1/a", &sealed), Err(Error::WrongKey { name: "c1/a".into() }));
}

#[test]
fn headers_and_notes_survive_sealing() {
    let writer = writer(0, 1);
    let (base, log_name, note_name) = (writer.base(9, at(1)), log().name(&writer, 10), writer.note(9, at(1), 0));
    let done = Done { state: state(1), chunks: 2 };
    let kind = NoteKind::Revocation { device: Some("phone".parse().unwrap()), skew_millis: 5 };
    let note = Note { time: at(1), user: "alice".parse().unwrap(), kind };

    assert_eq!(Done::open(&KEY, &base, &done.seal(&KEY, &base, Salt(1)).unwrap()), Ok(done));
    assert_eq!(Log::open(&KEY, &log_name, &log().seal(&KEY, &log_name, Salt(1)).unwrap()), Ok(log()));
    assert_eq!(Note::open(&KEY, &note_name, &note.seal(&KEY, &note_name, Salt(1)).unwrap()), Ok(note));
    assert!(matches!(Log::heartbeat(state(1)).seal(&KEY, &log_name, Salt(1)), Err(Error::Seal { .. })));
}

/// A failure means that stored backups no longer open.
#[test]
fn a_log_object_of_format_1_opens() {
    let name = log().name(&writer(0, 1), 10);

    assert_eq!(Log::open(&KEY, &name, include_bytes!("../golden/log-1")), Ok(log()));
}
