//! Imports between the modules of `cell/server` point one way. The module doc of its `lib.rs` lists the layers.

use std::collections::{BTreeMap, BTreeSet};

use crate::tree;

const SOURCES: &str = "cell/server/src/";

/// The folders that group the modules. Layers cut across them.
const PARTS: [&str; 5] = ["common", "cluster", "chat", "durability", "process"];

/// The layer of each module of a part.
type Layers<'a> = BTreeMap<&'a str, u32>;

#[test]
fn server_modules_import_only_from_lower_layers() {
    let lib = tree::read(&format!("{SOURCES}lib.rs"));
    let layers = layers(&lib);
    let files = tree::rust_files();
    let sources: Vec<_> = files
        .iter()
        .filter_map(|file| Some((file.path.strip_prefix(SOURCES)?.split_once('/')?.1, &file.text)))
        .collect();

    let modules: BTreeSet<_> = sources.iter().filter_map(|(path, _)| module_of(path)).collect();
    assert_eq!(modules, layers.keys().copied().collect::<BTreeSet<_>>(), "{SOURCES}lib.rs must list every module");
    let found: Vec<_> = sources.iter().flat_map(|(path, text)| violations(&layers, path, text)).collect();
    tree::assert_none("import only from lower layers (cell/server/src/lib.rs)", &found);
}

#[test]
fn an_import_from_the_same_or_a_higher_layer_is_caught() {
    let layers = layers("//! 1. `meters`: not `ops`.\n//! 2. `home`, `pushes`: services.\n//! 3. `ops`: ports.\n");
    let check = |text: &str| violations(&layers, "home/service.rs", text);
    let upwards = ["home/service.rs: `ops` is not in a layer below `home`"];

    assert_eq!(check("use crate::process::ops::Scrape;"), upwards);
    assert_eq!(check("fn f() { crate::ops::serve(); }"), upwards);
    assert_eq!(check("use crate::{\n    meters::{Commit, Meters},\n    ops,\n};"), upwards);
    assert_eq!(check("use crate::pushes::Pushes;"), ["home/service.rs: `pushes` is not in a layer below `home`"]);
    assert_eq!(check("use crate::Options;"), ["home/service.rs: `Options` is not in a layer below `home`"]);
    for allowed in [
        "use crate::meters::Meters;",
        "pub(in crate::home) struct Table;",
        "/// See [`crate::ops`].",
        "#[cfg(test)]\nmod tests {\n    use crate::ops;\n}\n",
    ] {
        assert_eq!(check(allowed), Vec::<String>::new(), "{allowed}");
    }
}

/// Reads the numbered list in a module doc. Each item names its modules in backticks, before a colon.
fn layers(lib: &str) -> Layers<'_> {
    let items = lib.lines().filter_map(|line| {
        let (number, item) = line.strip_prefix("//! ")?.split_once(". ")?;
        Some((number.parse::<u32>().ok()?, item.split_once(':')?.0))
    });
    items.flat_map(|(layer, names)| names.split(", ").map(move |name| (name.trim_matches('`'), layer))).collect()
}

/// The top-level module that a file belongs to. Crate roots and test files belong to none.
fn module_of(path: &str) -> Option<&str> {
    let path = path.strip_suffix(".rs")?;
    let is_exempt = matches!(path, "lib" | "main") || path.split('/').any(|part| part == "tests");
    if is_exempt { None } else { path.split('/').next() }
}

/// A re-export of the crate root has no layer, so importing it is a violation too.
fn violations(layers: &Layers<'_>, path: &str, text: &str) -> Vec<String> {
    let Some(module) = module_of(path) else { return Vec::new() };
    let is_below = |name: &str| layers.get(name).zip(layers.get(module)).is_some_and(|(other, own)| other < own);
    let lines = text.lines().take_while(|line| !line.ends_with("mod tests {"));
    let code: Vec<_> = lines.map(|line| line.split("//").next().unwrap_or_default()).collect();
    PARTS
        .iter()
        .fold(code.join("\n"), |code, part| code.replace(&format!("crate::{part}::"), "crate::"))
        .split("crate::")
        .skip(1)
        .flat_map(first_segments)
        .filter(|&name| name != module && !is_below(name))
        .map(|name| format!("{path}: `{name}` is not in a layer below `{module}`"))
        .collect()
}

/// The first segment of the path that starts `code`, or of each path if a group in braces starts it.
fn first_segments(code: &str) -> Vec<&str> {
    let mut starts = vec![0];
    if code.starts_with('{') {
        starts.push(1);
        let mut depth = 0;
        for (at, sign) in code.char_indices() {
            match sign {
                '{' => depth += 1,
                '}' if depth == 1 => break,
                '}' => depth -= 1,
                ',' if depth == 1 => starts.push(at + 1),
                _ => {}
            }
        }
    }
    let is_boundary = |sign: char| !sign.is_alphanumeric() && sign != '_';
    let names = starts.into_iter().filter_map(|at| code[at..].trim_start().split(is_boundary).next());
    names.filter(|name| !name.is_empty()).collect()
}
