//! The compiler refuses unsafe code everywhere (`Cargo.toml`), and only test code that replaces a function of the C library may override that.

use crate::tree;

/// The random source of threads that simulate, and the reads of a benchmark's servers.
const ALLOWED: [&str; 2] = ["e2e/sim/src/machine/getrandom.rs", "e2e/slow-reads/src/lib.rs"];

/// Part of every attribute that overrides the lint. It is concatenated, so that this file does not contain it.
const LIFTED: &str = concat!("(", "unsafe_code");

#[test]
fn unsafe_code_is_only_in_replacements_of_the_c_library() {
    let files = tree::rust_files();
    let lifting: Vec<_> = files.iter().filter(|file| file.text.contains(LIFTED)).map(|file| &*file.path).collect();
    assert_eq!(lifting, ALLOWED);
}
