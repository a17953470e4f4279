//! What the chart installs, written out: a change of a template shows in `golden` what it does to people's clusters.

use std::process::Command;

const USUAL: &str = "chatcells charts/chatcells -n chat";
const FOR_ALL: &str = "chatcells charts/chatcells -n chat --set allNamespaces=true,secretNamespaces={team},replicas=1,imagePullSecrets[0].name=registry";

#[test]
fn the_chart_renders_what_is_written_down() {
    for (file, written, line) in [
        ("one-namespace.yaml", include_str!("golden/one-namespace.yaml"), USUAL),
        ("all-namespaces.yaml", include_str!("golden/all-namespaces.yaml"), FOR_ALL),
    ] {
        let mut helm = Command::new(e2e_kube::binaries().join("helm"));
        let run = helm.current_dir(e2e_kube::root()).arg("template").args(line.split_whitespace()).output();
        let run = run.expect("helm is there: e2e/kube/cluster/build.sh makes it");
        let rendered = String::from_utf8_lossy(&run.stdout);
        let advice = format!("if it is meant: `helm template {line} >e2e/kube/tests/operator/golden/{file}`");
        assert!(lines(&rendered).eq(lines(written)), "{}{advice}\n{rendered}", String::from_utf8_lossy(&run.stderr));
    }
}

/// Versions of helm differ in the empty lines between objects.
fn lines(yaml: &str) -> impl Iterator<Item = &str> {
    yaml.lines().filter(|line| !line.is_empty())
}
