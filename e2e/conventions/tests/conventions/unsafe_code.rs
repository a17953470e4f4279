//! The compiler refuses unsafe code everywhere (`Cargo.toml`), and only one file may override that.

use crate::tree;

/// Replaces the C library's random source on threads that simulate.
const ALLOWED: &str = "e2e/sim/src/machine/getrandom.rs";

/// Part of every attribute that overrides the lint. It is concatenated, so that this file does not contain it.
const LIFTED: &str = concat!("(", "unsafe_code");

#[test]
fn unsafe_code_is_in_one_file() {
    let files = tree::rust_files();
    let lifting: Vec<_> = files.iter().filter(|file| file.text.contains(LIFTED)).map(|file| &*file.path).collect();
    assert_eq!(lifting, [ALLOWED]);
}
