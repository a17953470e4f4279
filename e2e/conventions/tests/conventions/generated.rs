//! A generated file that is checked in is in a folder `golden` or `generated`, or is named `golden.…`. A test of its
//! own crate must regenerate and compare it. This rule catches files that no test reads.

use crate::tree::{self, GENERATED, TextFile};

#[test]
fn every_generated_file_is_compared_by_a_test_of_its_crate() {
    tree::assert_none("no test of its crate reads", &unread(&tree::text_files()));
}

#[test]
fn a_generated_file_that_no_test_reads_is_caught() {
    let file = |path: &str, text: &str| TextFile { path: path.into(), text: text.into() };
    let files = [
        file("crds/Cargo.toml", ""),
        file("crds/generated/chatcluster.yaml", ""),
        file("crds/generated/chatcell.yaml", ""),
        file("crds/tests/generated.rs", "#[test] fn same() { include_str!(\"../generated/chatcluster.yaml\"); }"),
        file("e2e/tests/generated.rs", "#[test] fn same() { \"chatcell.yaml\"; }"),
    ];

    assert_eq!(unread(&files), ["crds/generated/chatcell.yaml"]);
}

fn unread(files: &[TextFile]) -> Vec<String> {
    let generated = files.iter().filter(|file| is_generated(&file.path));
    let untested = generated.filter(|generated| {
        let (folder, name) = (crate_of(&generated.path, files), generated.path.rsplit('/').next().unwrap_or_default());
        let is_test = |file: &TextFile| {
            file.path.ends_with(".test.ts") || (file.path.ends_with(".rs") && file.text.contains("#[test]"))
        };
        !files.iter().any(|file| file.path.starts_with(&folder) && is_test(file) && file.text.contains(name))
    });
    untested.map(|file| file.path.clone()).collect()
}

/// Whether a file is generated. Pages and tests about golden files are not.
fn is_generated(path: &str) -> bool {
    let is_golden = ["/golden/", "/golden."].iter().any(|mark| path.contains(mark));
    path.contains(GENERATED) || (is_golden && ![".md", ".rs", ".ts"].iter().any(|end| path.ends_with(end)))
}

/// The nearest folder above with a Cargo.toml, with a `/` at the end.
fn crate_of(path: &str, files: &[TextFile]) -> String {
    let manifests = files.iter().filter_map(|file| file.path.strip_suffix("Cargo.toml"));
    manifests.filter(|folder| path.starts_with(folder)).max_by_key(|folder| folder.len()).unwrap_or_default().to_owned()
}
