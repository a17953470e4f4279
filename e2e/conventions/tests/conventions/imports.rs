//! Which modules of a crate import which, read from the paths in their text. A re-export counts as an import.

use std::collections::{BTreeMap, BTreeSet};

/// Modules by their path without `crate::`. The crate's root is the empty path.
pub(crate) type Graph = BTreeMap<String, BTreeSet<String>>;

/// A file without its comments and its tests.
pub(crate) fn code(text: &str) -> String {
    let lines = text.lines().take_while(|line| !line.ends_with("mod tests {"));
    Vec::from_iter(lines.map(|line| line.split("//").next().unwrap_or_default())).join("\n")
}

/// Every path of two or more segments, with groups in braces expanded.
pub(crate) fn paths(code: &str) -> Vec<Vec<&str>> {
    let (mut paths, mut rest) = (Vec::new(), code);
    while let Some(at) = rest.find(is_in_name) {
        rest = &rest[at..];
        read_tree(&mut rest, Vec::new(), &mut paths);
    }
    paths
}

fn is_in_name(sign: char) -> bool {
    sign.is_alphanumeric() || sign == '_'
}

fn read_tree<'a>(rest: &mut &'a str, mut path: Vec<&'a str>, paths: &mut Vec<Vec<&'a str>>) {
    loop {
        let (name, after) = rest.split_at(rest.find(|sign| !is_in_name(sign)).unwrap_or(rest.len()));
        path.push(name);
        *rest = after.strip_prefix("::").unwrap_or(after);
        if rest.len() == after.len() {
            return paths.extend((path.len() > 1).then_some(path));
        }
        while let Some(inner) = rest.strip_prefix(['{', ',']) {
            *rest = inner.trim_start();
            read_tree(rest, path.clone(), paths);
            // Skips a renaming.
            *rest = rest.trim_start_matches(|sign| sign != ',' && sign != '}');
            if let Some(after) = rest.strip_prefix('}') {
                *rest = after;
                return;
            }
        }
    }
}

/// `sources` has the [`code`] of each file by its path within `src/`.
pub(crate) fn graph(sources: &BTreeMap<String, String>) -> Graph {
    let module = |path: &str| match path.trim_end_matches(".rs").trim_end_matches("/mod") {
        "lib" => String::new(),
        path => path.replace('/', "::"),
    };
    let modules: BTreeSet<_> = sources.keys().map(|path| module(path)).collect();
    let resolve = |from: &str, path: Vec<&str>| {
        let mut at: Vec<_> = from.split("::").filter(|name| !name.is_empty()).collect();
        for name in path {
            match name {
                "crate" => at.clear(),
                "super" => drop(at.pop()),
                "self" => {}
                name => at.push(name),
            }
        }
        (0..=at.len()).rev().map(|len| at[..len].join("::")).find(|module| modules.contains(module))
    };
    let imports = |(path, code): (&String, &String)| {
        let from = module(path);
        let imported =
            paths(code).into_iter().filter_map(|path| resolve(&from, path)).filter(|to| *to != from).collect();
        (from, imported)
    };
    sources.iter().map(imports).collect()
}

/// Merges each module into its ancestor of this depth.
pub(crate) fn coarse(graph: &Graph, depth: usize) -> Graph {
    let ancestor = |module: &String| Vec::from_iter(module.split("::").take(depth)).join("::");
    let mut merged = Graph::new();
    for (from, imported) in graph {
        merged.entry(ancestor(from)).or_default().extend(imported.iter().map(ancestor));
    }
    merged
}

/// The sets of more than `len_max` modules that all import each other, directly or not.
pub(crate) fn circles(graph: &Graph, len_max: usize) -> Vec<String> {
    let reach = |from| {
        let (mut seen, mut open) = (BTreeSet::from([from]), vec![from]);
        while let Some(module) = open.pop() {
            open.extend(graph.get(module).into_iter().flatten().filter(|next| seen.insert(*next)));
        }
        (from, seen)
    };
    let reached: BTreeMap<_, _> = graph.keys().map(reach).collect();
    let circle = |from| Vec::from_iter(reached[from].iter().filter(|to| reached[**to].contains(from)));
    let circles: BTreeSet<_> = graph.keys().map(circle).filter(|circle| circle.len() > len_max).collect();
    circles.iter().map(|circle| format!("{circle:?}")).collect()
}

#[test]
fn a_circle_is_found_through_groups_and_re_exports() {
    let files = [
        ("lib.rs", "pub use a::A;"),
        ("a.rs", "use crate::b::{self as other, c::{C, D},};"),
        ("b/mod.rs", "use std::fmt;"),
        ("b/c.rs", "fn f() -> crate::A { Vec::<u8>::new() }"),
    ];
    let graph = graph(&files.map(|(path, text)| (path.to_owned(), code(text))).into());
    assert_eq!(circles(&graph, 2), [r#"["", "a", "b::c"]"#]);
    assert_eq!(circles(&graph, 3), Vec::<String>::new());
}
