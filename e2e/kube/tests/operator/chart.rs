//! The chart's rendered output is checked in under `golden`, so that a template change shows its effect on users'
//! clusters.

use std::process::Command;

use crate::install::PREVIOUS_CHART;

const DEFAULT: &str = "chatcells charts/chatcells -n chat";
const ALL_NAMESPACES: &str = "chatcells charts/chatcells -n chat --set allNamespaces=true,secretNamespaces={team},replicas=1,imagePullSecrets[0].name=registry";
const CUSTOMISED: &str =
    "chatcells charts/chatcells -n chat -f e2e/kube/tests/operator/golden/values.yaml -s templates/operator.yaml";

#[test]
fn the_chart_matches_the_golden_files() {
    for (file, written, line) in [
        ("one-namespace.yaml", include_str!("golden/one-namespace.yaml"), DEFAULT),
        ("all-namespaces.yaml", include_str!("golden/all-namespaces.yaml"), ALL_NAMESPACES),
        ("customised.yaml", include_str!("golden/customised.yaml"), CUSTOMISED),
    ] {
        let rendered = template(line).unwrap();
        let advice = format!("if it is meant: `helm template {line} >e2e/kube/tests/operator/golden/{file}`");
        assert!(lines(&rendered).eq(lines(written)), "{advice}\n{rendered}");
    }
}

#[test]
fn the_overrides_rename_every_object_and_every_reference() {
    let with = |value: &str| template(&format!("old charts/chatcells --set monitoring=true,{value}")).unwrap();
    let renamed = with("fullnameOverride=new");
    assert!(!renamed.contains("name: old") && !renamed.contains("old-"), "{renamed}");
    let renamed = with("nameOverride=new");
    assert!(renamed.contains("serviceAccountName: old-new\n") && !renamed.contains("old-operator"), "{renamed}");
}

#[test]
fn kubernetes_1_30_is_the_oldest_that_is_accepted() {
    for (version, is_accepted) in [("1.29.9", false), ("1.30.0", true), ("v1.30.2-eks-1", true), ("v1.31.1+k3s1", true)]
    {
        assert_eq!(template(&format!("{DEFAULT} --kube-version {version}")).is_ok(), is_accepted, "{version}");
    }
}

#[test]
fn an_unusable_value_is_refused_by_name() {
    for (value, name) in [
        ("image.digest=latest", "digest"),
        ("fullnameOverride=No_Name", "fullnameOverride"),
        ("podLabels.tier=1", "tier"),
        ("extraEnv[0].value=nameless", "extraEnv"),
        ("tracing.endpoint=collector:4317", "endpoint"),
        ("tracing.sampleRatio=1.5", "sampleRatio"),
    ] {
        let refusal = template(&format!("{DEFAULT} --set {value}")).unwrap_err();
        assert!(refusal.contains(name), "{value}: {refusal}");
    }
}

/// `helm upgrade --reuse-values` renders today's templates with the earlier chart's values only.
#[test]
fn the_values_of_the_first_chart_are_enough() {
    let copy = tempfile::tempdir().unwrap();
    let script = format!("cp -r charts/chatcells \"$0\" && tar xzf {PREVIOUS_CHART} -C \"$0\" chatcells/values.yaml");
    let copied = Command::new("sh").args(["-c", &script]).arg(copy.path()).current_dir(e2e_kube::root()).status();
    assert!(copied.unwrap().success());

    let rendered = template(&format!("chatcells {}/chatcells -n chat", copy.path().display())).unwrap();

    // The image names the same user.
    let expected = lines(include_str!("golden/one-namespace.yaml")).filter(|line| !line.ends_with(": 65532"));
    assert!(lines(&rendered).eq(expected), "{rendered}");
}

/// The output of `helm template`, or its error.
fn template(line: &str) -> Result<String, String> {
    let mut helm = Command::new(e2e_kube::binaries().join("helm"));
    let run = helm.current_dir(e2e_kube::root()).arg("template").args(line.split_whitespace()).output();
    let run = run.expect("helm is there: e2e/kube/cluster/build.sh makes it");
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    if run.status.success() { Ok(text(&run.stdout)) } else { Err(text(&run.stderr)) }
}

/// Versions of helm differ in the empty lines between objects.
fn lines(yaml: &str) -> impl Iterator<Item = &str> {
    yaml.lines().filter(|line| !line.is_empty())
}
