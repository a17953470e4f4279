//! The shape of `cell/server`, `cell/core` and `cell/store`: layers, subjects, and few imports in a circle.

use std::collections::{BTreeMap, BTreeSet};

use crate::imports::{self, Graph};
use crate::tree;

const SERVER: &str = "cell/server/src/";
const CORE: &str = "cell/core/src/";

/// The production code of a folder, by path within it.
fn sources(folder: &str) -> BTreeMap<String, String> {
    let files = tree::rust_files();
    let files = files.iter().filter_map(|file| Some((file.path.strip_prefix(folder)?, &file.text)));
    files
        .filter(|(path, _)| !path.contains("tests"))
        .map(|(path, text)| (path.to_owned(), imports::code(text)))
        .collect()
}

fn top_level(sources: &BTreeMap<String, String>) -> BTreeSet<&str> {
    let names = sources.keys().filter_map(|path| path.split(['/', '.']).next());
    names.filter(|name| !matches!(*name, "lib" | "main")).collect()
}

/// Reads the numbered list in a module doc.
fn layers(lib: &str) -> Vec<&str> {
    lib.lines().filter_map(|line| Some(line.split_once(". [`")?.1.split_once("`]:")?.0)).collect()
}

fn upward(layers: &[&str], graph: &Graph) -> Vec<String> {
    let layer = |module: &str| layers.iter().position(|layer| module.split("::").next() == Some(layer));
    let edges = graph.iter().flat_map(|(from, imported)| imported.iter().map(move |to| (from, to)));
    // The crate's root re-exports from every layer.
    let is_upward = |from: &str, to: &str| layer(from).is_some_and(|own| layer(to).is_none_or(|other| other > own));
    edges.filter(|(from, to)| is_upward(from, to)).map(|(from, to)| format!("`{from}` imports `{to}`")).collect()
}

#[test]
fn the_server_has_six_layers_and_no_import_runs_back_up() {
    let (lib, sources) = (tree::read(&format!("{SERVER}lib.rs")), sources(SERVER));
    let layers = layers(&lib);
    assert_eq!(top_level(&sources), layers.iter().copied().collect(), "lib.rs must list every folder");
    assert!(layers.len() <= 6);
    let graph = imports::graph(&sources);
    tree::assert_none("import only from earlier layers (cell/server/src/lib.rs)", &upward(&layers, &graph));
    tree::assert_none("modules import in no circle", &imports::circles(&imports::coarse(&graph, 2), 1));
}

#[test]
fn an_upward_import_is_caught() {
    let layers = layers("//! 1. [`low`]: not `high`.\n//! 2. [`high`]: ports.\n");
    let check = |text: &str| {
        let files = [("lib.rs", ""), ("high.rs", ""), ("high/ports.rs", "use crate::low::Meter;"), ("low.rs", text)];
        upward(&layers, &imports::graph(&files.map(|(path, text)| (path.to_owned(), imports::code(text))).into()))
    };
    for text in
        ["use crate::high::ports::Port;", "fn f() { super::high::ports::serve(); }", "use crate::{low, high::{ports}};"]
    {
        assert_eq!(check(text), ["`low` imports `high::ports`"], "{text}");
    }
    assert_eq!(check("use crate::Options;"), ["`low` imports ``"]);
    for allowed in ["/// See [`crate::high`].", "#[cfg(test)]\nmod tests {\n    use crate::high;\n}\n"] {
        assert_eq!(check(allowed), Vec::<String>::new(), "{allowed}");
    }
}

#[test]
fn the_core_has_few_subjects_and_small_import_circles() {
    let sources = sources(CORE);
    assert!(top_level(&sources).len() <= 12, "{:?}", top_level(&sources));
    let circles = imports::circles(&imports::graph(&sources), 15);
    tree::assert_none(
        "import an item from the file that defines it, and move what both sides need into its own",
        &circles,
    );
}

#[test]
fn the_store_knows_no_chat_type() {
    const NEUTRAL: [&str; 5] = ["KeyRange", "Level", "PlacementKey", "planted", "sim_limits"];
    let mut found = Vec::new();
    for (path, code) in sources("cell/store/src/") {
        let names = imports::paths(&code).into_iter().filter(|path| path[0] == "cell_types").map(|path| path[1]);
        found.extend(names.filter(|name| !NEUTRAL.contains(name)).map(|name| format!("{path}: {name}")));
    }
    tree::assert_none("cell/store works on encoded keys", &found);
}

#[test]
fn the_leader_consists_of_small_parts_and_one_loop_follows_its_term() {
    let sources = sources(SERVER);
    let with =
        |text: &str| Vec::from_iter(sources.iter().filter(|(_, code)| code.contains(text)).map(|(path, _)| path));
    assert!(with("impl Home ").len() <= 8, "{:?}", with("impl Home "));
    // The others follow the replica for what every role does: publishing its state, and telling gateways who leads.
    let followers =
        ["cluster/gossip/own.rs", "cluster/gossip/rollback.rs", "common/workers.rs", "routing/uplink/serve.rs"];
    assert_eq!(with("status.changed()"), followers, "work that only a leader does is a `Worker`");
}

#[test]
fn the_commands_of_level_7_stay_in_their_modules() {
    const FROZEN: [&str; 3] =
        ["cell/core/src/record/frozen.rs", "cell/core/src/record/level7.rs", "cell/api/src/op/level7.rs"];
    const OLD: [&str; 5] = ["BackendCommand", "AppOp", "CreateGroupWith", "UpdateWith", "OpenDirectWith"];
    let mut found = Vec::new();
    for (path, code) in sources("").into_iter().filter(|(path, _)| !FROZEN.contains(&path.as_str())) {
        found.extend(OLD.iter().filter(|name| code.contains(**name)).map(|name| format!("{path}: {name}")));
    }
    tree::assert_none("every change is a `Change` with an actor", &found);
}
