//! Rules for the documents: links that resolve, a complete table of contents, and a README whose commands are tested.

use std::path::{Component, Path, PathBuf};

use crate::tree;

/// The quick starts are run by `./test`, so this keeps the README's commands working between runs of `./test all`.
#[test]
fn every_command_of_the_readme_is_in_a_quick_start() {
    let pages = tree::read("docs/quickstart-local.md") + &tree::read("docs/quickstart-kubernetes.md");
    let tested = commands(&pages);
    let readme = tree::read("README.md");
    let untested: Vec<_> = commands(&readme).into_iter().filter(|command| !tested.contains(command)).collect();
    assert_eq!(untested, ["cargo run -- up", "./test"], "only `./test install` runs the first");
}

#[test]
fn every_link_between_documents_resolves() {
    let files = tree::text_files();
    let documents = files.iter().filter(|file| file.path.ends_with(".md"));
    let broken: Vec<_> = documents
        .flat_map(|document| links(&document.text).into_iter().map(|link| (document.path.as_str(), link)))
        .filter(|(from, link)| !resolves(from, link))
        .map(|(from, link)| format!("{from} links to {link}"))
        .collect();
    tree::assert_none("a link leads nowhere, or out of the manual's site", &broken);
}

#[test]
fn every_page_is_in_the_table_of_contents() {
    let summary = tree::read("docs/SUMMARY.md");
    let files = tree::text_files();
    let pages = files.iter().filter_map(|file| file.path.strip_prefix("docs/")).filter(|page| page.ends_with(".md"));
    let missing = pages.filter(|page| *page != "SUMMARY.md" && !links(&summary).contains(page));
    tree::assert_none("docs/SUMMARY.md does not list", &missing.map(str::to_owned).collect::<Vec<_>>());
}

#[test]
fn every_alert_has_a_heading_on_the_alerts_page() {
    let (rules, page) = (tree::read("charts/chatcells/alerts.yaml"), tree::read("docs/operations/alerts.md"));
    let alerts: Vec<_> = rules.lines().filter_map(|line| line.strip_prefix("- alert: ")).collect();
    assert!(!alerts.is_empty());
    let missing = alerts.into_iter().filter(|alert| !page.contains(&format!("\n### `{alert}`\n")));
    tree::assert_none("docs/operations/alerts.md has no heading for", &missing.map(str::to_owned).collect::<Vec<_>>());
}

#[test]
fn the_changelog_has_this_version() {
    let (changelog, version) = (tree::read("CHANGELOG.md"), env!("CARGO_PKG_VERSION"));
    let sections = [format!("\n## {version}\n"), format!("\n## Unreleased\n\nThe next release is {version}.\n")];
    assert!(sections.iter().any(|section| changelog.contains(section)), "CHANGELOG.md has none of {sections:?}");
}

#[test]
fn the_index_of_decisions_is_complete() {
    let files = tree::text_files();
    let index = tree::read("docs/adr/README.md");
    let decisions =
        files.iter().filter_map(|file| file.path.strip_prefix("docs/adr/")).filter(|name| *name != "README.md");
    let missing: Vec<_> = decisions.filter(|name| !index.contains(&format!("({name})"))).map(str::to_owned).collect();
    tree::assert_none("docs/adr/README.md does not list", &missing);
}

#[test]
fn commands_are_the_lines_of_shell_blocks() {
    let page = "# A\n```sh\n./one\n./two\n```\ntext `inline`\n```js\nthree()\n```\n";

    assert_eq!(commands(page), ["./one", "./two"]);
}

#[test]
fn only_links_inside_the_repository_are_followed() {
    let text = "[a](docs/a.md) [b](../b.md#part) [c](https://example.org) [d](#here)\n```\n[e](e.md)\n```\n`[f](f.md)`";

    assert_eq!(links(text), ["docs/a.md", "../b.md#part", "#here"]);
    assert_eq!(target("docs/adr/x.md", "../b.md"), Path::new("docs/b.md"));
}

#[test]
fn a_missing_file_or_heading_and_a_link_out_of_the_manual_are_caught() {
    assert!(resolves("docs/index.md", "#where-to-start"));
    for link in ["none.md", "#none", "quickstart-local.md#none", "../README.md"] {
        assert!(!resolves("docs/index.md", link), "{link}");
    }
}

fn commands(text: &str) -> Vec<&str> {
    let blocks = text.split("```").skip(1).step_by(2);
    blocks.filter_map(|block| block.strip_prefix("sh\n")).flat_map(str::lines).collect()
}

/// Targets of relative links; code is skipped.
fn links(text: &str) -> Vec<&str> {
    let prose = text.split("```").step_by(2).flat_map(|part| part.split('`').step_by(2));
    let targets = prose.flat_map(|part| part.split("](").skip(1)).filter_map(|rest| rest.split(')').next());
    targets.filter(|target| !target.contains("://")).collect()
}

fn resolves(document: &str, link: &str) -> bool {
    let (file, fragment) = link.split_once('#').unwrap_or((link, ""));
    let path = if file.is_empty() { document.into() } else { target(document, file) };
    let leaves_the_manual = document.starts_with("docs/") && !path.starts_with("docs");
    let has_heading = || anchors(&tree::read(&path.to_string_lossy())).any(|anchor| anchor == fragment);
    !leaves_the_manual && tree::root().join(&path).exists() && (fragment.is_empty() || has_heading())
}

/// The anchors that mdBook and GitHub derive from headings.
fn anchors(text: &str) -> impl Iterator<Item = String> {
    let headings = text.split("```").step_by(2).flat_map(str::lines).filter(|line| line.starts_with('#'));
    headings.map(|heading| {
        let words = heading.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
        words.replace(|character: char| !character.is_alphanumeric() && !"-_".contains(character), "")
    })
}

/// A link's target from the root.
fn target(document: &str, link: &str) -> PathBuf {
    let folder = Path::new(document).parent().unwrap_or(Path::new(""));
    let mut path = PathBuf::new();
    for component in folder.join(link).components() {
        match component {
            Component::ParentDir => assert!(path.pop(), "{document} links to {link}, outside the repository"),
            other => path.push(other),
        }
    }
    path
}
