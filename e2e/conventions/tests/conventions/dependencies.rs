//! Crates may depend on each other only as the table in `docs/dev/code-map.md` allows.

use std::collections::{BTreeMap, BTreeSet};
use std::process::Command;

use serde_json::Value;

use crate::tree;

/// Maps a crate to the workspace crates that it may depend on.
type DependencyGraph = BTreeMap<String, BTreeSet<String>>;

/// Crates that a replica must not depend on. The operator's crates would bring a Kubernetes client into every cell.
const NOT_IN_A_CELL: [&str; 7] =
    ["crds", "operator-admin-bridge", "planner", "operator-controller", "chatctl", "kube", "k8s-openapi"];

#[test]
fn every_dependency_between_crates_is_in_the_architecture() {
    let listed = table(&tree::read("docs/dev/code-map.md"));
    let violations = unlisted(&listed, &workspace_graph(&metadata()));
    tree::assert_none("docs/dev/code-map.md, \"Crate dependencies\", says otherwise", &violations);
}

#[test]
fn a_cell_does_not_depend_on_the_operator() {
    let violations = forbidden_below("cell-server", &NOT_IN_A_CELL, &locked(&tree::read("Cargo.lock")));
    tree::assert_none("a cell runs without the operator and without Kubernetes", &violations);
}

#[test]
fn the_custom_resources_do_not_depend_on_the_operator() {
    let below = &workspace_graph(&metadata())["crds"];
    assert!(!below.iter().any(|name| name.starts_with("operator-")), "{below:?}");
}

#[test]
fn an_unlisted_dependency_is_caught() {
    let listed = table(
        "## Crate dependencies\n\n| crate | may name |\n|---|---|\n| `a` | `b` |\n| `b` | nothing |\n\n## Next\n| `b` | `a` |\n",
    );
    let actual =
        DependencyGraph::from([("a".into(), BTreeSet::from(["b".into()])), ("b".into(), BTreeSet::from(["a".into()]))]);

    assert_eq!(unlisted(&listed, &actual), ["`b` names `a`"]);
}

#[test]
fn an_unlisted_crate_is_caught() {
    let listed = table("## Crate dependencies\n| `a` | nothing |\n");

    let actual = DependencyGraph::from([("new".into(), BTreeSet::new())]);
    assert_eq!(unlisted(&listed, &actual), ["`new` has no row", "`a` has a row, but is no crate"]);
}

#[test]
fn a_dependency_on_e2e_is_caught_even_if_it_is_listed() {
    let listed = table("## Crate dependencies\n| `a` | `e2e-load` |\n| `e2e-load` | nothing |\n");

    let actual = DependencyGraph::from([
        ("a".into(), BTreeSet::from(["e2e-load".into()])),
        ("e2e-load".into(), BTreeSet::new()),
    ]);
    assert_eq!(unlisted(&listed, &actual), ["`a` names `e2e-load`: only e2e points at e2e"]);
}

#[test]
fn dependencies_of_every_kind_are_read_from_cargo() {
    let metadata = serde_json::json!({"packages": [
        {"name": "a", "dependencies": [{"name": "b", "path": "/b", "kind": "dev"}, {"name": "serde", "path": null}]},
        {"name": "b", "dependencies": []},
    ]});

    assert_eq!(
        workspace_graph(&metadata),
        DependencyGraph::from([("a".into(), BTreeSet::from(["b".into()])), ("b".into(), BTreeSet::new())])
    );
}

#[test]
fn the_operator_deep_in_a_cells_tree_is_caught() {
    let lock = "[[package]]\nname = \"cell-server\"\nversion = \"1\"\ndependencies = [\n \"x 1.0.0\",\n]\n\n\
        [[package]]\nname = \"x\"\nversion = \"1.0.0\"\ndependencies = [\n \"kube\",\n]\n\n[[package]]\nname = \"kube\"\n";

    assert_eq!(forbidden_below("cell-server", &["kube"], &locked(lock)), ["cell-server -> x -> kube"]);
}

/// Parses the section "Crate dependencies". The first column names a crate, and the second the crates that it may
/// depend on.
fn table(document: &str) -> DependencyGraph {
    let section = document
        .lines()
        .skip_while(|line| *line != "## Crate dependencies")
        .skip(1)
        .take_while(|line| !line.starts_with("## "));
    let rows = section.filter(|line| line.starts_with("| `"));
    rows.map(|row| {
        let mut cells = row.trim_matches('|').split('|').map(quoted);
        let name = cells.next().and_then(|names| names.into_iter().next()).expect("a row starts with a crate's name");
        (name, cells.next().unwrap_or_default())
    })
    .collect()
}

fn quoted(cell: &str) -> BTreeSet<String> {
    cell.split('`').skip(1).step_by(2).map(str::to_owned).collect()
}

fn unlisted(listed: &DependencyGraph, actual: &DependencyGraph) -> Vec<String> {
    let mut violations = Vec::new();
    for (from, targets) in actual {
        let Some(allowed) = listed.get(from) else {
            violations.push(format!("`{from}` has no row"));
            continue;
        };
        for to in targets {
            if to.starts_with("e2e-") && !from.starts_with("e2e-") {
                violations.push(format!("`{from}` names `{to}`: only e2e points at e2e"));
            } else if !allowed.contains(to) {
                violations.push(format!("`{from}` names `{to}`"));
            }
        }
    }
    let stale = listed.keys().filter(|name| !actual.contains_key(*name));
    violations.extend(stale.map(|name| format!("`{name}` has a row, but is no crate")));
    violations
}

fn metadata() -> Value {
    let output = Command::new(env!("CARGO"))
        .args(["metadata", "--no-deps", "--format-version", "1"])
        .current_dir(tree::root())
        .output()
        .expect("cargo runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    serde_json::from_slice(&output.stdout).expect("cargo metadata is JSON")
}

/// Every dependency with a path, of any kind: normal, dev, build, for one platform, behind a feature.
fn workspace_graph(metadata: &Value) -> DependencyGraph {
    let packages = metadata["packages"].as_array().expect("cargo metadata lists packages");
    packages
        .iter()
        .map(|package| {
            let dependencies = package["dependencies"].as_array().expect("a package lists its dependencies");
            let ours = dependencies.iter().filter(|dependency| !dependency["path"].is_null());
            (name_of(package), ours.map(name_of).collect())
        })
        .collect()
}

fn name_of(value: &Value) -> String {
    value["name"].as_str().expect("everything has a name").to_owned()
}

/// Maps each package in a lock file to its dependencies. The file covers every feature and platform, so the check errs
/// on the safe side.
fn locked(lock: &str) -> DependencyGraph {
    let mut packages = DependencyGraph::new();
    for package in lock.split("[[package]]").skip(1) {
        let name = package.lines().find_map(|line| line.strip_prefix("name = ")).expect("a locked package has a name");
        let dependencies = package.lines().filter_map(|line| line.trim_start().strip_prefix('"'));
        let names = dependencies.filter_map(|line| line.split([' ', '"']).next()).map(str::to_owned);
        packages.entry(name.trim_matches('"').to_owned()).or_default().extend(names);
    }
    packages
}

fn forbidden_below(from: &str, forbidden: &[&str], packages: &DependencyGraph) -> Vec<String> {
    let mut chains = vec![vec![from.to_owned()]];
    let mut seen = BTreeSet::from([from.to_owned()]);
    let mut violations = Vec::new();
    while let Some(chain) = chains.pop() {
        let last = chain.last().expect("a way starts somewhere");
        if forbidden.contains(&last.as_str()) {
            violations.push(chain.join(" -> "));
            continue;
        }
        for next in packages.get(last).into_iter().flatten() {
            if seen.insert(next.clone()) {
                chains.push([chain.clone(), vec![next.clone()]].concat());
            }
        }
    }
    violations
}
