//! Finds the one `ChatCluster` in a file that `kubectl apply` would accept. A mistake in it is reported with its path and line.
//!
//! Each document is read twice: untyped, to find the cluster and its `null`s, and then typed, because only the parser knows lines.

mod documents;
mod item;
mod message;

use std::marker::PhantomData;

use serde::de::DeserializeSeed;
use serde_json::Value;

use self::documents::Document;
use self::item::Item;
use crate::ChatCluster;
use crate::chat_cluster::{API_VERSION, KIND};
use crate::manifest::is_empty;

/// The size of a file. It leaves room for a rendered Helm chart with its CRDs beside the cluster.
pub const FILE_LEN_MAX: u64 = 4 << 20;

/// Far more than a chart renders.
const DOCUMENTS_MAX: usize = 10_000;

/// Why a text is not a resource.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// `path` as in `spec.limits`; the reason ends with line and column where they are known.
    #[error("{path}: {why}")]
    Field { path: String, why: String },
    #[error("not valid YAML: {why}")]
    Document { why: String },
    #[error("the file is neither UTF-8 text nor UTF-16 text with a byte order mark")]
    Encoding,
    #[error("the file contains more than {DOCUMENTS_MAX} documents")]
    ManyDocuments,
    #[error("the document at line {line} is not a Kubernetes object: it has no `kind`")]
    NoKind { line: u64 },
    #[error("the file contains no `{KIND}`{}", .other.as_ref().map(|kind| format!("; its first object has the kind {kind:?}")).unwrap_or_default())]
    NoCluster { other: Option<String> },
    #[error("the file contains more than one `{KIND}` (named {first} and {second}); expected exactly one")]
    ManyClusters { first: String, second: String },
    #[error("apiVersion is {found:?}; expected `{API_VERSION}`")]
    ApiVersion { found: String },
}

/// A Kubernetes object, and where it is.
struct Object<'a> {
    document: Document<'a>,
    /// Its index in the `items` of a list.
    item: Option<usize>,
    value: Value,
}

/// As [`from_yaml`], for the content of a file. Windows PowerShell redirects the output of `kubectl` as UTF-16.
pub fn from_bytes(bytes: &[u8]) -> Result<ChatCluster, Error> {
    let utf16 = |unit: fn([u8; 2]) -> u16| match bytes.as_chunks::<2>() {
        (pairs, []) => char::decode_utf16(pairs.iter().copied().map(unit)).collect::<Result<String, _>>().ok(),
        _ => None,
    };
    let text = match bytes {
        [0xff, 0xfe, ..] => utf16(u16::from_le_bytes),
        [0xfe, 0xff, ..] => utf16(u16::from_be_bytes),
        _ => String::from_utf8(bytes.to_vec()).ok(),
    };
    from_yaml(&text.ok_or(Error::Encoding)?)
}

/// Reads exactly one `ChatCluster` from YAML or JSON. Empty documents and objects of other kinds are skipped.
pub fn from_yaml(text: &str) -> Result<ChatCluster, Error> {
    let objects = objects(text)?;
    let mut clusters = objects.iter().filter(|object| object.value["kind"] == KIND);
    let other = || objects.first().and_then(|object| object.value["kind"].as_str()).map(str::to_owned);
    let Object { document, item, value } = clusters.next().ok_or_else(|| Error::NoCluster { other: other() })?;
    if let Some(second) = clusters.next() {
        let [first, second] = [value, &second.value].map(|value| value["metadata"]["name"].to_string());
        return Err(Error::ManyClusters { first, second });
    }
    // First, because the fields of another version would be called unknown.
    if let Some(version) = value["apiVersion"].as_str().filter(|version| *version != API_VERSION) {
        return Err(Error::ApiVersion { found: version.to_owned() });
    }
    let cluster = match item {
        Some(index) => read(*document, Item(*index))?,
        None => read(*document, PhantomData::<ChatCluster>)?,
    };
    Ok(cluster.with_resets_of(&value["spec"]))
}

fn objects(text: &str) -> Result<Vec<Object<'_>>, Error> {
    let documents = documents::split(text);
    if documents.len() > DOCUMENTS_MAX {
        return Err(Error::ManyDocuments);
    }
    let mut objects = Vec::new();
    for document in documents {
        let value = read(document, PhantomData::<Value>)?;
        match value["kind"].as_str() {
            Some("List" | "ChatClusterList") => {
                let items = value["items"].as_array().into_iter().flatten().cloned().enumerate();
                objects.extend(items.map(|(index, value)| Object { document, item: Some(index), value }));
            }
            Some(_) => objects.push(Object { document, item: None, value }),
            None if is_empty(&value) => {}
            // It may be a part of the cluster after a stray `---`.
            None => return Err(Error::NoKind { line: document.lines_before + 1 }),
        }
    }
    Ok(objects)
}

fn read<T>(document: Document<'_>, seed: impl for<'de> DeserializeSeed<'de, Value = T>) -> Result<T, Error> {
    let mut track = serde_path_to_error::Track::new();
    let read = serde_saphyr::with_deserializer_from_str(document.text, |deserializer| {
        seed.deserialize(serde_path_to_error::Deserializer::new(deserializer, &mut track))
    });
    read.map_err(|error| {
        let why = message::describe(error.without_snippet(), document.lines_before);
        // `?` is a place that has no name because the text broke off.
        match track.path().to_string().trim_end_matches(['.', '?']) {
            "" => Error::Document { why },
            path => Error::Field { path: message::printable(path), why },
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::chat_cluster::Spec;

    const NAMESPACE: &str = "apiVersion: v1\nkind: Namespace\nmetadata: { name: chat }\n";
    const HEADER: &str = "apiVersion: chatcells.dev/v1alpha1\nkind: ChatCluster\nmetadata:\n  name: local\n";

    fn error(text: &str) -> String {
        from_yaml(text).unwrap_err().to_string()
    }

    fn error_in(spec: &str) -> String {
        error(&format!("{HEADER}{spec}"))
    }

    #[test]
    fn the_documented_example_is_valid() {
        let page = include_str!("../../docs/operations/local.md");
        let example = page.split("```yaml\n").nth(1).and_then(|rest| rest.split("```").next()).unwrap();
        let cluster = from_yaml(example).unwrap();
        assert!(planner::Desired::try_from(&cluster).is_ok());
    }

    #[test]
    fn an_unknown_field_is_named_with_its_path_and_line() {
        let text = error_in("spec:\n  limits:\n    connections: 5\n");
        assert!(text.starts_with("spec.limits.connections: unknown field `connections`"), "{text}");
        assert!(text.contains("connectionsMax") && text.contains("line 7"), "{text}");
        assert!(error_in("specs: {}\n").starts_with("specs: unknown field"));
        assert!(error_in("  label: {}\n").starts_with("metadata.label: unknown field"));
    }

    #[test]
    fn a_file_for_kubernetes_may_keep_its_metadata() {
        let metadata = "{ name: demo, namespace: chat, labels: { team: a }, annotations: { a.b/c: d } }";
        from_yaml(&format!("apiVersion: {API_VERSION}\nkind: {KIND}\nmetadata: {metadata}\n")).unwrap();
    }

    #[test]
    fn a_wrong_value_is_named_with_its_path_and_line() {
        for (spec, path) in [
            ("spec:\n  replicas: 2\n", "spec.replicas: "),
            ("spec:\n  replicas: many\n", "spec.replicas: "),
            ("spec:\n  limits: { connectionsMax: 0 }\n", "spec.limits.connectionsMax: "),
        ] {
            let text = error_in(spec);
            assert!(text.starts_with(path) && text.contains("line 6"), "{text}");
        }
        assert!(error_in("spec:\n  replicas: 2\n").contains("1, 3 or 5"));
        let text = error_in("spec:\n  balance: sometimes\n");
        assert!(text.starts_with("spec.balance: ") && text.contains("automatic") && text.contains("line 6"), "{text}");
        let text = error_in("spec:\n  offline: [C1]\n");
        assert!(text.starts_with("spec.offline") && text.contains("line 6"), "{text}");
        assert!(
            error_in("spec:\n  cells: -1\n")
                .starts_with("spec.cells: expected a whole number from 0 to 4294967295 at line 6")
        );
    }

    #[test]
    fn a_cluster_name_that_kubernetes_would_refuse_is_refused() {
        let text = error(&HEADER.replace("local", "Local_1"));
        assert!(text.starts_with("metadata.name: ") && text.contains("line 4"), "{text}");
    }

    #[test]
    fn a_file_needs_exactly_one_cluster_of_this_version() {
        assert_eq!(error(""), "the file contains no `ChatCluster`");
        assert!(error(NAMESPACE).ends_with("its first object has the kind \"Namespace\""));
        assert!(error(&HEADER.replace("v1alpha1", "v2")).starts_with("apiVersion is \"chatcells.dev/v2\""));
        let two = error_in(&format!("---\n{}", HEADER.replace("local", "other")));
        assert!(two.contains("more than one `ChatCluster` (named \"local\" and \"other\")"), "{two}");
        assert!(error_in("---\nspec: { cells: 2 }\n").contains("line 5 is not a Kubernetes object"));
        assert!(error(&"{}\n---\n".repeat(DOCUMENTS_MAX + 1)).contains("more than 10000 documents"));
    }

    fn list(objects: &[&str]) -> String {
        let items: String =
            objects.iter().map(|text| format!("- {}\n", text.trim_end().replace('\n', "\n  "))).collect();
        format!("apiVersion: v1\nitems:\n{items}kind: List\nmetadata: {{ resourceVersion: '' }}\n")
    }

    #[test]
    fn the_cluster_is_parsed_from_every_form_that_kubectl_reads_or_writes() {
        let one = format!("{HEADER}spec:\n  cells: 2\n  limits: null\n");
        let from_server = one.replace(
            "spec:",
            "  creationTimestamp: 2027-01-01T00:00:00Z\n  generation: 1\n  managedFields:\n  - fieldsV1: { 'f:spec': { .: {} } }\n\
             status: { conditions: [{ type: Ready }] }\nspec:",
        );
        let json = "{\n\t\"apiVersion\":\"chatcells.dev/v1alpha1\",\n\t\"kind\":\t\"ChatCluster\",\n\t\"metadata\": {\"name\": \"local\"},\n\t\"spec\": {\"cells\":2, \"limits\": {}}\n}";
        let config_map = "kind: ConfigMap\ndata:\n  9000: x\n  nested.yaml: |\n    ---\n    kind: ChatCluster\n";
        let forms = [
            format!("{one}---"),
            format!("%YAML 1.2\n---\n# nothing\n--- # here\n{one}...\n---\nnull\n---\n{{}}\n"),
            format!("{NAMESPACE}---\n{one}---\n{config_map}"),
            format!("\u{feff}---\n{one}\u{feff}---\n").replace('\n', "\r\n"),
            format!("\u{feff}# comment\n{one}"),
            list(&[NAMESPACE, &from_server, config_map]),
            from_server,
            json.to_owned(),
        ];
        let expected = from_yaml(&one).unwrap();
        let mut earlier = planner::Desired::try_from(&expected).unwrap();
        earlier.limits.user_rate = 5.try_into().ok();
        for form in forms {
            let cluster = from_bytes(form.as_bytes()).unwrap_or_else(|error| panic!("{error}\n{form}"));
            assert_eq!(cluster.over(&earlier), expected.over(&earlier), "{form}");
        }
        let utf16: Vec<u8> = format!("\u{feff}{one}").encode_utf16().flat_map(u16::to_le_bytes).collect();
        assert_eq!(from_bytes(&utf16).unwrap(), expected);
        assert!(matches!(from_bytes(b"kind: \xe9"), Err(Error::Encoding)));
    }

    #[test]
    fn a_mistake_in_a_later_document_or_a_list_has_its_line_in_the_file() {
        let wrong = format!("{HEADER}spec:\n  cell: 2\n");
        let text = error(&format!("{NAMESPACE}---\n{wrong}"));
        assert!(text.starts_with("spec.cell: unknown field") && text.contains("line 10"), "{text}");
        let text = error(&list(&[NAMESPACE, &wrong]));
        assert!(text.starts_with("items[1].spec.cell: unknown field") && text.contains("line 11"), "{text}");
    }

    /// Every field of the spec, and of its groups, with `VALUE` as its value.
    fn every_field() -> Vec<(String, String)> {
        let names =
            |value: &Value| value.as_object().into_iter().flatten().map(|(name, _)| name.clone()).collect::<Vec<_>>();
        let mut fields = Vec::new();
        for name in names(&serde_json::to_value(Spec::default()).unwrap()) {
            let group = serde_json::from_value::<Spec>(serde_json::json!({ &name: {} })).unwrap_or_default();
            let inner = names(&serde_json::to_value(group).unwrap()[&name]).into_iter();
            fields.extend(inner.map(|inner| (format!("{name}.{inner}"), format!("{name}: {{ {inner}: VALUE }}"))));
            fields.push((name.clone(), format!("{name}: VALUE")));
        }
        fields
    }

    #[test]
    fn no_wrong_value_of_any_field_is_explained_with_rust_types() {
        let values =
            ["-1", "0", "1.5", "99999999999", "x", "''", "true", "[null]", "[[]]", "[{ fromHour: x }]", "{ a: [] }"];
        let jargon = [
            "u8",
            "u16",
            "u32",
            "u64",
            "i32",
            "i64",
            "struct",
            "enum",
            "variant",
            "Option",
            "String",
            "scalar",
            "sequence",
            "deserialize",
        ];
        for (path, field) in every_field() {
            for value in values {
                let spec = format!("{HEADER}spec: {{ {} }}", field.replace("VALUE", value));
                let Err(error) = from_yaml(&spec).map_err(|error| error.to_string()) else { continue };
                assert!(error.starts_with(&format!("spec.{path}")), "{path}: {value}: {error}");
                assert!(!jargon.iter().any(|word| error.contains(word)), "{path}: {value}: {error}");
            }
        }
    }

    #[test]
    fn a_field_given_twice_is_refused() {
        let text = error_in("spec:\n  replicas: 1\n  replicas: 3\n");
        assert!(text.starts_with("spec: `replicas` is given twice at line 7"), "{text}");
    }

    #[test]
    fn text_that_is_no_yaml_is_refused_with_its_line() {
        let text = error("kind: ChatCluster\nspec: [1, 2\n");
        assert!(text.contains("line"), "{text}");
    }
}
