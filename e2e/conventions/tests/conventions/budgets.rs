//! The budgets that keep the build and the default `./test` short. The table in `docs/dev/testing.md` states them.

use crate::tree::{self, TextFile};

/// The folders whose default tests start processes or run simulations.
const SCENARIO_FOLDERS: [&str; 4] =
    ["e2e/faults/tests/", "e2e/conformance/tests/", "e2e/sim/tests/", "e2e/operator/tests/"];

#[test]
fn the_production_code_is_within_its_budget() {
    assert_within("Lines of production Rust", tree::rust_files().iter().map(production_lines).sum());
}

#[test]
fn the_default_scenarios_are_within_their_budgets() {
    let files = tree::rust_files();
    for folder in SCENARIO_FOLDERS {
        let files = files.iter().filter(|file| file.path.starts_with(folder) && !file.path.contains("/upgrade/"));
        assert_within(&format!("Default tests in `{folder}`"), files.map(|file| default_tests(&file.text)).sum());
    }
    let kubernetes = tree::read("e2e/kube/tests/operator/main.rs");
    let (_, list) = kubernetes.split_once("const DEFAULT:").expect("the default scenarios have a list");
    assert_within("Default Kubernetes scenarios", list.lines().skip(1).take_while(|line| *line != "];").count());
    let web = tree::read("tools/web/default-tests.txt");
    assert_within("Default web scenarios", web.lines().filter(|line| line.starts_with("scenario-")).count());
    assert_within("Kept seeds", tree::read("e2e/sim/kept-seeds.txt").split(',').count());
}

#[test]
#[should_panic = "Kept seeds: 1000000"]
fn an_exceeded_budget_is_caught() {
    assert_within("Kept seeds", 1_000_000);
}

#[test]
fn tests_are_not_production_code_and_long_tests_are_not_default() {
    let text = "fn a() {}\n#[cfg(test)]\nmod tests {\n#[test]\nfn b() {}\n#[tokio::test]\n#[ignore = \"long\"]\nfn c() {}\n}\n";
    let lines = |path: &str| production_lines(&TextFile { path: path.to_owned(), text: text.to_owned() });

    assert_eq!(["cell/a/src/b.rs", "cell/a/src/tests/b.rs", "e2e/a/src/b.rs"].map(lines), [1, 0, 0]);
    assert_eq!(default_tests(text), 1);
}

#[track_caller]
fn assert_within(name: &str, count: usize) {
    let page = tree::read("docs/dev/testing.md");
    let row = page.lines().find_map(|line| line.strip_prefix(&format!("| {name} | ")));
    let budget = row.and_then(|row| row.trim_end_matches(" |").replace(',', "").parse().ok());
    let budget: usize = budget.unwrap_or_else(|| panic!("docs/dev/testing.md has no budget for {name}: {count}"));
    assert!((1..=budget).contains(&count), "{name}: {count}, and the budget is {budget}");
}

fn production_lines(file: &TextFile) -> usize {
    let is_test = file.path.starts_with("e2e/")
        || ["tests/", "tests.rs", "/examples/"].iter().any(|part| file.path.contains(part));
    if is_test { 0 } else { file.text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default().lines().count() }
}

fn default_tests(text: &str) -> usize {
    let count = |start: &str| text.lines().filter(|line| line.trim_start().starts_with(start)).count();
    count("#[test]") + count("#[tokio::test") - count("#[ignore")
}
