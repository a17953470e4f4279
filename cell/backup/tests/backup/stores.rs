//! Locations, and the stores in memory and in a folder.

use cell_backup::store::Cause;
use cell_backup::{ClusterFile, Credentials, Fault, FolderStore, Location, MemoryStore, Store, cluster, location};

use crate::support::{assert_contract, names, noise};

#[tokio::test]
async fn the_memory_store_keeps_the_contract() {
    assert_contract(&MemoryStore::default()).await;
}

#[tokio::test]
async fn the_folder_store_keeps_the_contract_and_removes_empty_folders() {
    let folder = tempfile::tempdir().unwrap();
    let location: Location = format!("file://{}/new/store", folder.path().display()).parse().unwrap();

    assert_contract(&*location.open(&Credentials::default()).unwrap()).await;

    assert!(folder.path().join("new/store/c1/a").exists());
    assert!(!folder.path().join("new/store/c1/b").exists());
}

#[tokio::test]
async fn a_partial_file_is_never_listed_and_is_removed_once_it_is_old() {
    let folder = tempfile::tempdir().unwrap();
    let store = FolderStore::new(folder.path());
    store.put("a", noise(1)).await.unwrap();
    let [old, fresh] = ["old", "fresh"].map(|name| folder.path().join(".partial").join(name));
    std::fs::File::create(&old).unwrap().set_modified(std::time::UNIX_EPOCH).unwrap();
    std::fs::File::create(&fresh).unwrap();

    assert_eq!(names(&store, "").await, ["a"]);
    store.delete("a").await.unwrap();

    assert!(!old.exists() && fresh.exists());
}

#[tokio::test]
async fn a_folder_that_disappears_is_unreachable_until_it_returns() {
    let folder = tempfile::tempdir().unwrap();
    let [root, away] = ["store", "away"].map(|name| folder.path().join(name));
    let store = FolderStore::new(&root);
    store.put("cluster.json", noise(1)).await.unwrap();

    std::fs::rename(&root, &away).unwrap();
    assert!(store.put("c1/a", noise(1)).await.unwrap_err().is_retryable());
    assert!(store.list("").await.unwrap_err().is_retryable());

    std::fs::rename(&away, &root).unwrap();
    assert_eq!(store.put("c1/a", noise(1)).await, Ok(()));
}

#[tokio::test]
async fn injected_faults_have_their_effects() {
    let store = MemoryStore::default();

    store.set_fault(Some(Fault::LostResponse));
    assert!(store.put("a", noise(4)).await.unwrap_err().is_retryable());
    store.set_fault(Some(Fault::Unreachable));
    assert!(store.delete("a").await.unwrap_err().is_retryable());
    store.set_fault(Some(Fault::Full));
    assert!(matches!(store.put("b", noise(4)).await.unwrap_err().cause, Cause::Full(_)));

    assert_eq!(names(&store, "").await, ["a"]);
    assert!(store.flip_byte("a", 6));
    assert_eq!(store.get("a").await.unwrap()[2], !noise(4)[2]);
}

#[tokio::test]
async fn an_unreadable_cluster_file_is_not_overwritten() {
    let ours = ClusterFile { cluster: "chat".parse().unwrap(), uid: 7 };
    let store = MemoryStore::default();

    store.put("cluster.json", r#"{"format":2}"#.into()).await.unwrap();
    assert_eq!(ours.claim(&store).await, Err(cluster::Error::TooNew(2)));
    store.put("cluster.json", "{".into()).await.unwrap();
    assert!(matches!(ours.claim(&store).await, Err(cluster::Error::Damaged(_))));
}

#[test]
fn locations_have_one_spelling() {
    for (text, spelling) in [
        ("none", "none"),
        ("cells", "cells"),
        ("file:///var//backups/./chat/", "file:///var/backups/chat"),
        ("s3://bucket/", "s3://bucket"),
        ("s3://bucket/a/b/", "s3://bucket/a/b"),
    ] {
        assert_eq!(text.parse::<Location>().unwrap().to_string(), spelling);
    }
}

#[test]
fn malformed_locations_are_refused_with_their_cause() {
    use location::Error;
    for (text, error) in [
        ("/var/backups", Error::Scheme),
        ("gs://bucket", Error::Scheme),
        ("file://relative", Error::Folder),
        ("file:///a/../b", Error::Folder),
        ("s3://", Error::Bucket),
        ("s3://key:secret@bucket", Error::Bucket),
        ("s3://bucket/a/../b", Error::Prefix),
    ] {
        assert_eq!(text.parse::<Location>(), Err(error), "{text}");
    }
    let bucket: Location = "s3://bucket".parse().unwrap();
    for endpoint in ["s3.example.org", "ftp://host", "https://key:secret@host", "https://host?a", "http://host:99999"] {
        assert_eq!(bucket.clone().with_endpoint(Some(endpoint)), Err(Error::Endpoint), "{endpoint}");
    }
    assert_eq!(bucket.with_region(Some("example.org/")), Err(Error::Region));
    assert_eq!(Location::Cells.with_endpoint(Some("https://host")), Err(Error::NotS3));
}

#[tokio::test]
async fn every_predecessor_finds_its_successor_and_no_other_cluster_does() {
    let store = MemoryStore::default();
    let [first, second, third, other] = [1, 2, 3, 4].map(|uid| ClusterFile { cluster: "chat".parse().unwrap(), uid });
    for owner in [&first, &second, &third, &third] {
        owner.succeed(&store).await.unwrap();
    }

    for (cluster, successor) in [(&first, Some(&third)), (&second, Some(&third)), (&third, None), (&other, None)] {
        assert_eq!(cluster.successor(&store).await.unwrap().as_ref(), successor);
    }
}

#[test]
fn a_folder_that_hangs_leaves_threads_for_other_work() {
    let runtime = tokio::runtime::Builder::new_current_thread().max_blocking_threads(40).enable_all().build().unwrap();
    let folder = tempfile::tempdir().unwrap();
    assert!(std::process::Command::new("mkfifo").arg(folder.path().join("hung")).status().unwrap().success());
    let (store, patience) = (FolderStore::new(folder.path()), std::time::Duration::from_millis(5));

    let has_thread = runtime.block_on(async {
        for _ in 0..50 {
            assert!(tokio::time::timeout(patience, store.get("hung")).await.is_err());
        }
        tokio::time::timeout(patience * 1_000, tokio::task::spawn_blocking(|| ())).await.is_ok()
    });

    runtime.shutdown_background();
    assert!(has_thread);
}
