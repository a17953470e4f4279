//! What `up` prepares for each combination of flags, file and earlier start.

use cell_types::ReplicaCount;

use super::*;
use crate::local::secrets;

struct Folder(tempfile::TempDir);

impl Folder {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    fn dir(&self) -> DataDir {
        DataDir::create(self.0.path()).unwrap()
    }

    fn start(&self, options: StartOptions, taken: &[u16]) -> Result<Prepared, Error> {
        prepare(self.dir(), options, |address| !taken.contains(&address.port()))
    }
}

fn yaml(spec: &str) -> Option<ChatCluster> {
    let text = format!("apiVersion: chatcells.dev/v1alpha1\nkind: ChatCluster\nmetadata: {{ name: local }}\n{spec}");
    Some(crds::from_yaml(&text).unwrap())
}

fn replicas(count: u32) -> Spec {
    Spec { replicas: Some(count.try_into().unwrap()), ..Spec::default() }
}

#[tokio::test]
async fn replicas_without_a_volume_keep_their_addresses_while_their_cell_may_need_them() {
    let folder = Folder::new();
    let start =
        |flags| folder.start(StartOptions { flags, ..StartOptions::default() }, &[]).unwrap().executor.cluster.replicas;
    start(Spec { cells: Some(2), ..replicas(5) });
    for replica in ["c0-0", "c0-4", "c1-1"] {
        std::fs::create_dir(folder.0.path().join(replica)).unwrap();
        std::fs::write(folder.0.path().join(replica).join("state"), "x").unwrap();
    }
    let known: Vec<String> = start(Spec { cells: Some(1), ..replicas(1) }).keys().map(ToString::to_string).collect();
    assert_eq!(known, ["c0-0", "c0-1", "c0-2", "c0-4", "c1-0", "c1-1"]);
}

fn clients(prepared: &Prepared) -> Vec<u16> {
    prepared.executor.cluster.replicas.values().map(|addresses| addresses.client.port()).collect()
}

#[tokio::test]
async fn a_first_start_defaults_to_three_replicas_from_port_8080() {
    let prepared = Folder::new().start(StartOptions::default(), &[]).unwrap();
    assert_eq!(prepared.executor.desired, Desired::default_of("local".parse().unwrap()));
    assert_eq!(clients(&prepared), [8080, 8081, 8082]);
}

#[tokio::test]
async fn omitted_settings_keep_their_previous_values() {
    let folder = Folder::new();
    let first =
        StartOptions { flags: replicas(1), listen: Some(([127, 0, 0, 1], 9000).into()), ..StartOptions::default() };
    folder.start(first, &[]).unwrap();
    let later = folder.start(StartOptions::default(), &[]).unwrap();
    assert_eq!(later.executor.desired.replicas, ReplicaCount::One);
    assert_eq!(clients(&later), [9000]);
}

#[tokio::test]
async fn limits_from_the_file_apply_unless_a_flag_overrides_them() {
    let file = yaml("spec: { limits: { connectionsMax: 7, moveRateMb: 8 } }");
    let flags = Spec {
        limits: Some(crds::chat_cluster::Limits {
            connections_max: None,
            move_rate_mb: 9.try_into().ok(),
            ..Default::default()
        }),
        ..Spec::default()
    };
    let limits = Folder::new()
        .start(StartOptions { file, flags, ..StartOptions::default() }, &[])
        .unwrap()
        .executor
        .desired
        .limits;
    assert_eq!((limits.connections_max.map(u32::from), limits.move_rate_mb.map(u32::from)), (Some(7), Some(9)));
}

#[tokio::test]
async fn gateways_keep_their_number_and_addresses() {
    let folder = Folder::new();
    let start = |spec: &str| {
        let prepared = folder.start(StartOptions { file: yaml(spec), ..StartOptions::default() }, &[])?;
        Ok::<Vec<_>, Error>(prepared.executor.cluster.gateways.values().map(|at| at.client.port()).collect())
    };
    assert_eq!(start("spec: { gateway: { replicas: 2 } }").unwrap(), [8083, 8084]);
    assert_eq!(start("spec: { cells: 2 }").unwrap(), [8083, 8084]);

    assert!(start("spec: { gateway: { replicas: 65 } }").unwrap_err().to_string().contains("at most 64"));
    assert!(start("spec: { gateway: { replicas: 0 } }").unwrap().is_empty());
}

#[tokio::test]
async fn a_flag_wins_over_the_file_and_the_file_over_the_last_start() {
    let folder = Folder::new();
    folder.start(StartOptions { flags: replicas(1), ..StartOptions::default() }, &[]).unwrap();
    let file = yaml("spec: { replicas: 5, tokens: { audience: chat } }");
    let later = folder.start(StartOptions { file, flags: replicas(3), ..StartOptions::default() }, &[]).unwrap();
    assert_eq!(later.executor.desired.replicas, ReplicaCount::Three);
    assert_eq!(later.executor.desired.tokens.audience.as_deref(), Some("chat"));
}

#[tokio::test]
async fn another_clusters_file_is_refused() {
    let folder = Folder::new();
    folder.start(StartOptions::default(), &[]).unwrap();
    let mut file = yaml("").unwrap();
    file.metadata.name = "other".parse().unwrap();
    assert!(matches!(
        folder.start(StartOptions { file: Some(file), ..StartOptions::default() }, &[]),
        Err(Error::OtherCluster { .. })
    ));
}

#[tokio::test]
async fn every_start_has_a_higher_operator_term_and_the_same_secrets() {
    let folder = Folder::new();
    let first = folder.start(StartOptions::default(), &[]).unwrap().executor.cluster.operator_term;
    let secret = secrets::read(&folder.dir().token_key()).unwrap();
    assert_eq!(folder.start(StartOptions::default(), &[]).unwrap().executor.cluster.operator_term, first + 1);
    assert_eq!(secrets::read(&folder.dir().token_key()).unwrap(), secret);
}

#[tokio::test]
async fn a_port_in_use_is_an_error_when_requested_and_a_note_when_resumed() {
    let folder = Folder::new();
    let listen = |port| StartOptions { listen: Some(([127, 0, 0, 1], port).into()), ..StartOptions::default() };
    assert!(
        matches!(folder.start(StartOptions::default(), &[8080]), Err(Error::Addresses(_))),
        "the default of a first start"
    );
    folder.start(StartOptions::default(), &[]).unwrap();
    let resumed = folder.start(StartOptions::default(), &[8080]).unwrap();
    assert!(resumed.notes[0].contains("127.0.0.1:8080 is in use"), "{:?}", resumed.notes);
    assert!(matches!(folder.start(listen(8080), &[8080]), Err(Error::Addresses(_))));
    assert_eq!(clients(&folder.start(listen(8080), &[]).unwrap())[0], 8080, "asked for, and free again");
}

#[tokio::test]
async fn an_undesired_slot_with_a_volume_still_has_an_address() {
    let folder = Folder::new();
    std::fs::create_dir(folder.0.path().join("c0-4")).unwrap();
    std::fs::write(folder.0.path().join("c0-4").join("state"), "x").unwrap();
    let prepared = folder.start(StartOptions::default(), &[]).unwrap();
    assert_eq!(prepared.executor.cluster.replicas.len(), 4);
}

#[tokio::test]
async fn every_desired_cell_has_its_own_addresses() {
    let folder = Folder::new();
    let flags = Spec { cells: Some(2), ..Spec::default() };
    let prepared = folder.start(StartOptions { flags, ..StartOptions::default() }, &[]).unwrap();
    assert_eq!(clients(&prepared), [8080, 8081, 8082, 8083, 8084, 8085]);
    assert_eq!(prepared.executor.cluster.next_cell(), 2);
}

#[tokio::test]
async fn a_cell_that_is_to_be_offline_and_does_not_exist_is_named() {
    let folder = Folder::new();
    let file = yaml("spec: { cells: 2, offline: [c1, c7], tokens: { signIn: false } }");
    let notes = folder.start(StartOptions { file, ..StartOptions::default() }, &[]).unwrap().notes;
    assert_eq!(notes, ["c7 is listed in `offline`, but no such cell exists"]);
}

#[tokio::test]
async fn a_field_that_only_kubernetes_has_is_named() {
    let file = yaml("spec: { cells: 1, storage: { size: 10Gi }, tokens: { signIn: false } }");
    let notes = Folder::new().start(StartOptions { file, ..StartOptions::default() }, &[]).unwrap().notes;
    assert_eq!(notes, ["spec.storage is ignored: it applies only on Kubernetes"]);
}

#[tokio::test]
async fn an_invalid_number_of_cells_is_refused_and_nothing_is_written() {
    let folder = Folder::new();
    let flags = Spec { cells: Some(1_000_000), ..Spec::default() };
    assert!(folder.start(StartOptions { flags, ..StartOptions::default() }, &[]).is_err());
    assert!(!folder.dir().cluster().exists());
}

#[tokio::test]
async fn bad_backup_settings_are_refused_and_nothing_is_written() {
    let (folder, key) = (Folder::new(), tempfile::NamedTempFile::new().unwrap());
    std::fs::write(&key, "too short").unwrap();
    let key = key.path().display();
    for (backup, named) in [
        (format!("{{ store: 'file:///b', keyFile: '{key}' }}"), "64 hexadecimal digits"),
        (format!("{{ store: 'ftp://b', keyFile: '{key}' }}"), "invalid spec.backup.store"),
        (format!("{{ keyFile: '{key}' }}"), "need a store"),
        ("{ store: 'file:///b' }".to_owned(), "keyFile is required"),
    ] {
        let options = StartOptions { file: yaml(&format!("spec: {{ backup: {backup} }}")), ..StartOptions::default() };
        let error = folder.start(options, &[]).err().unwrap().to_string();
        assert!(error.contains(named), "{error}");
    }
    assert_eq!(std::fs::read_dir(folder.0.path()).unwrap().count(), 0);
}

#[test]
fn a_store_from_the_flag_has_the_endpoint_from_the_file() {
    let backup = crds::backup::Backup { store: Some("s3://abc".into()), ..Default::default() };
    let file = yaml("spec: { backup: { endpoint: 'http://127.0.0.1:1', keepDays: 2 } }");
    let options =
        StartOptions { file, flags: Spec { backup: Some(backup), ..Spec::default() }, ..StartOptions::default() };
    let backup = resolve_desired(&Folder::new().dir(), None, &options).unwrap().backup.unwrap();
    assert_eq!((backup.endpoint.as_deref(), backup.keep_days), (Some("http://127.0.0.1:1"), 2));
}

#[tokio::test]
async fn a_reset_is_reported_and_lasts() {
    let folder = Folder::new();
    let start = |file| folder.start(StartOptions { file, ..StartOptions::default() }, &[]).unwrap();
    start(yaml(
        "spec: { cells: 2, tokens: { jwksUrl: 'https://id.example', audience: a }, limits: { userRate: 1, userDailyMb: 1 } }",
    ));
    let notes = start(yaml("spec: { cells: null, tokens: { jwksUrl: null, audience: null }, limits: {} }")).notes;
    assert!(notes[0].starts_with("spec.cells is empty in the file"), "{notes:?}");
    assert_eq!(start(None).executor.desired, Desired::default_of("local".parse().unwrap()));
}

#[tokio::test]
async fn a_key_set_without_an_audience_is_refused() {
    let folder = Folder::new();
    let file = yaml("spec: { tokens: { jwksUrl: 'https://www.googleapis.com/oauth2/v3/certs' } }");
    let start = || folder.start(StartOptions { file: file.clone(), ..StartOptions::default() }, &[]);
    assert!(matches!(start(), Err(Error::Tokens(_))) && !folder.dir().cluster().exists());
}
