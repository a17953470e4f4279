//! The generated CRDs match the types.
#![cfg(feature = "kube")]

#[test]
fn the_definitions_are_those_of_the_types() {
    let written = include_str!("../generated/chatcells.yaml");
    assert!(written == crds::definitions().expect("the types have a schema"), "run `./test generate`");
}

#[test]
fn every_reason_has_a_heading_on_the_troubleshooting_page() {
    let page = include_str!("../../docs/operations/troubleshooting.md");
    let reasons = crds::status::Reason::ALL.iter().map(|reason| reason.as_str());
    let missing: Vec<_> = reasons.filter(|reason| !page.contains(&format!("\n### `{reason}`\n"))).collect();
    assert!(missing.is_empty(), "docs/operations/troubleshooting.md has no heading for {missing:?}");
}
