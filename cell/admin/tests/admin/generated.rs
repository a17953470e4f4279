//! Checks that the generated code matches the proto file.

#[test]
fn the_generated_code_matches_the_proto() {
    let checked_in = include_str!("../../src/generated/chatcells.admin.v1.rs");
    let folder = tempfile::tempdir().unwrap();
    let descriptors = protox::compile(["admin.proto"], [concat!(env!("CARGO_MANIFEST_DIR"), "/proto")]).unwrap();
    tonic_prost_build::configure().out_dir(folder.path()).compile_fds(descriptors).unwrap();
    let generated = std::fs::read_to_string(folder.path().join("chatcells.admin.v1.rs")).unwrap();
    assert!(checked_in == generated, "run `cargo run -p cell-admin --example generate_wire cell/admin/src/generated`");
}
