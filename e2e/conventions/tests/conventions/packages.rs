//! Files that a packaging tool needs as a copy stay equal to their originals.

use serde_json::Value;

use crate::tree;

const VERSION: &str = env!("CARGO_PKG_VERSION");

/// npm does not pack symbolic links.
#[test]
fn the_npm_package_has_the_licence() {
    assert!(tree::read("sdk/typescript/LICENSE") == tree::read("LICENSE"));
}

#[test]
fn the_python_package_has_the_licence() {
    assert!(tree::read("sdk/python/LICENSE") == tree::read("LICENSE"));
}

#[test]
fn the_npm_package_is_the_same_from_a_git_url() {
    let read = |path| serde_json::from_str::<Value>(&tree::read(path)).unwrap();
    let (from_git, tarball) = (read("package.json"), read("sdk/typescript/package.json"));
    let dependencies = ["dependencies", "peerDependencies", "peerDependenciesMeta"];
    for field in ["name", "version", "license", "type", "sideEffects", "engines"].into_iter().chain(dependencies) {
        assert_eq!(from_git[field], tarball[field], "{field}");
    }
    assert_eq!(from_git["exports"].to_string().replace("./target/npm/", "./dist/"), tarball["exports"].to_string());
}

#[test]
fn every_package_has_the_version_of_the_workspace() {
    for (file, line) in [
        ("sdk/typescript/package.json", format!("\"version\": \"{VERSION}\",")),
        ("charts/chatcells/Chart.yaml", format!("appVersion: {VERSION}\n")),
        ("compose.yaml", format!("/chatctl:{VERSION}\n")),
        ("sdk/python/pyproject.toml", format!("\nversion = \"{VERSION}\"\n")),
    ] {
        assert!(tree::read(file).contains(&line), "{file} lacks {line}");
    }
}
