//! What is installed on Kubernetes is what the types say.
#![cfg(feature = "kube")]

#[test]
fn the_definitions_are_those_of_the_types() {
    let written = include_str!("../generated/chatcells.yaml");
    let advice = "run `cargo run -p crds --features kube --example generate > crds/generated/chatcells.yaml`";
    assert!(written == crds::definitions().expect("the types have a schema"), "{advice}");
}

#[test]
fn every_reason_is_explained() {
    let guide = include_str!("../../docs/kubernetes.md");
    let missing: Vec<_> =
        crds::status::REASONS.iter().filter(|reason| !guide.contains(&format!("`{reason}`"))).collect();
    assert!(missing.is_empty(), "docs/kubernetes.md says nothing of {missing:?}");
}
