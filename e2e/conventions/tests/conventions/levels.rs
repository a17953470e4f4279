//! Feature levels below `Level::OLDEST` concern only stored data. Everything else can rely on that level.

use crate::tree;

const OLD_LEVELS: [&str; 12] = [
    "INITIAL",
    "PINS",
    "EXACT_COUNTS",
    "ERAS",
    "SERVER_API",
    "ATTACHMENTS",
    "ACCOUNT_RECORDS",
    "TAGGED_RECORDS",
    "VIEWS",
    "MEDIA",
    "COLD",
    "APPS",
];

/// The state machine, the log, and the stored types.
const STORAGE: [&str; 4] = ["cell/core/", "cell/raft/", "cell/store/", "cell/types/"];

#[test]
fn only_storage_knows_the_levels_before_the_oldest() {
    let files = tree::rust_files();
    let violations: Vec<_> = files.iter().flat_map(|file| violations(&file.path, &file.text)).collect();
    tree::assert_none("use Level::OLDEST, or remove the check", &violations);
}

#[test]
fn an_old_level_outside_storage_is_caught() {
    let text = format!("level >= Level::{}", OLD_LEVELS[3]);

    assert_eq!(violations("cell/server/src/a.rs", &text), ["cell/server/src/a.rs: ERAS"]);
    assert_eq!(violations("cell/core/src/a.rs", &text), Vec::<String>::new());
}

/// Tests may build old data.
fn violations(path: &str, text: &str) -> Vec<String> {
    let is_exempt = STORAGE.iter().any(|folder| path.starts_with(folder)) || path.contains("/tests");
    let used = OLD_LEVELS.iter().filter(|name| !is_exempt && text.contains(&format!("Level::{name}")));
    used.map(|name| format!("{path}: {name}")).collect()
}
