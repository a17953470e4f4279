//! Golden vectors of the commands that earlier levels have stored, as this release writes them again.

use cell_store::key::hex;
use cell_types::{KeyRange, Level};

use super::golden::stored_command;
use super::test_cell::{START, TestCell};
use crate::{Batch, Command, Reply};

const GOLDEN: [&str; 8] = [
    include_str!("golden.txt"),
    include_str!("golden_backend.txt"),
    include_str!("golden_import.txt"),
    include_str!("golden_accounts.txt"),
    include_str!("golden_files.txt"),
    include_str!("golden_erasure.txt"),
    include_str!("golden_views.txt"),
    include_str!("golden_apps.txt"),
];

/// Each line of `golden_commands.txt` has a command at level 7 and at level 8.
#[test]
fn every_stored_command_is_written_and_read_again_at_both_levels() {
    let commands = GOLDEN.into_iter().flat_map(str::lines).filter_map(stored_command);
    let changes =
        commands.filter(|it| matches!(it, Command::Change(_) | Command::CompleteFile(_) | Command::ForgetFiles(_)));
    let both = |command: Command| {
        assert!(command.level() <= Level::OLDEST, "{command:?}");
        let batch = Batch { stamp: START, commands: vec![command] };
        let written = [Level::OLDEST, Level::NEWEST].map(|level| batch.encode(level));
        written.iter().for_each(|bytes| assert_eq!(Batch::decode(bytes).unwrap(), batch));
        written.map(|bytes| hex(&bytes[8..])).join(" ")
    };

    let lines: Vec<_> = changes.map(both).collect();

    assert!(include_str!("golden_commands.txt").lines().eq(&lines), "stored formats changed:\n{}", lines.join("\n"));
}

/// The rows hold the hashes by which retries are recognized.
#[test]
fn the_commands_of_level_7_store_the_rows_that_it_stored() {
    for golden in &GOLDEN[6..] {
        let mut cell = TestCell::at_level(Level::OLDEST);
        for command in golden.lines().filter_map(stored_command) {
            assert!(!matches!(cell.apply(command.clone()), Reply::Rejected(_)), "{command:?}");
        }
        cell.checkpoint();

        let (rows, _) = cell.state.range_reader().rows(KeyRange::ALL, &[], usize::MAX).unwrap();
        let rows: Vec<_> =
            rows.iter().map(|(key, value)| format!("row {}: {}", hex(key), hex(value.as_ref().unwrap()))).collect();
        assert_eq!(rows, golden.lines().filter(|line| line.starts_with("row ")).collect::<Vec<_>>());
    }
}

#[test]
fn a_change_that_level_7_cannot_express_needs_level_8() {
    use crate::record::{EraseConversation, SetTimer};
    use crate::tests::test_cell::{administrator, backend, direct, user};
    let erase = EraseConversation::new(user("alice"), direct("alice", "bob"), Default::default());
    let timer = backend(SetTimer::new(erase.conversation, None));
    let hiding = administrator(EraseConversation { hides_sealed: true, ..erase.clone() });

    let levels = [administrator(erase), hiding, timer].map(|change| Command::from(change).level());

    assert_eq!(levels, [Level::INITIAL, Level::ACTORS, Level::ACTORS]);
}
