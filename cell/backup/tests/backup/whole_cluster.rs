//! What a backup holds besides the cells: the settings, and attachments until their deletion is due.

use std::sync::Arc;

use cell_backup::files::{Copies, FileStore, FolderFiles, Object, Trash};
use cell_backup::{ClusterSettings, Key, MemoryStore, Salt, Store};
use futures_util::{StreamExt, TryStreamExt, stream};

use crate::support::{KEY, at, cell, names, noise};

fn object() -> Object {
    format!("{0:032x}.{1}/{0:016x}", 7, cell_types::ConversationId::group_with_key("g")).parse().expect("a valid name")
}

#[tokio::test]
async fn the_last_written_settings_count_even_if_the_clock_went_back() {
    let store = MemoryStore::default();
    assert_eq!(ClusterSettings::read(&store, &KEY).await.unwrap(), None);
    let settings = |cells: u32| ClusterSettings {
        spec: Some(serde_json::json!({ "cells": cells })),
        ..ClusterSettings::default()
    };
    settings(1).write(&store, &KEY, &cell("c0"), at(9), Salt(1)).await.unwrap();
    settings(2).write(&store, &KEY, &cell("c1"), at(3), Salt(2)).await.unwrap();
    assert_eq!(ClusterSettings::read(&store, &KEY).await.unwrap(), Some(settings(2)));
    let objects = store.objects();
    assert_eq!(objects.len(), 1);
    assert!(objects.values().all(|sealed| !String::from_utf8_lossy(sealed).contains("cells")));
    assert!(ClusterSettings::read(&store, &Key::from_bytes([2; 32])).await.is_err());
}

#[tokio::test]
async fn a_copy_of_an_attachment_comes_back_whole_or_not_at_all() {
    let (folder, store, content) = (tempfile::tempdir().unwrap(), Arc::new(MemoryStore::default()), noise(2_500_000));
    let [original, restored, broken] = ["a", "b", "c"].map(|name| FolderFiles::new(folder.path().join(name)));
    let (copies, len) = (Copies { store: store.clone(), key: Arc::new(KEY) }, content.len() as u64);
    original.put(object(), len, stream::iter([content.clone()]).boxed()).await.unwrap();
    copies.save(&original, object(), len, || Salt(1)).await.unwrap();
    copies.restore(&restored, object(), len).await.unwrap();
    assert_eq!(restored.get(object(), 0..len).await.unwrap().try_collect::<Vec<_>>().await.unwrap().concat(), content);

    let last = names(&*store, "").await.pop().unwrap();
    assert!(store.flip_byte(&last, 100));
    assert!(copies.verify(object(), len).await.unwrap_err().to_string().contains(&last));
    assert!(copies.restore(&broken, object(), len).await.is_err());
    assert_eq!(broken.list(None, 10).await.unwrap().len(), 0);
}

#[tokio::test]
async fn a_discarded_file_is_deleted_only_when_its_last_discarding_is_due() {
    let (store, key) = (MemoryStore::default(), object().key);
    let (trash, name) = (Trash::new(&store), object().to_string());
    store.put(&name, noise(1)).await.unwrap();
    trash.put(&cell("c0"), key, at(10)).await.unwrap();
    // A restore has brought it back, and another cell discards it again.
    trash.put(&cell("c1"), key, at(20)).await.unwrap();
    assert_eq!(trash.cells().await.unwrap(), [cell("c0"), cell("c1")]);
    assert_eq!(trash.due(&cell("c0"), None, at(9), 10).await.unwrap(), []);
    trash.purge(&trash.due(&cell("c0"), None, at(10), 10).await.unwrap()[0]).await.unwrap();
    assert_eq!(store.get(&name).await, Ok(noise(1)));
    trash.purge(&trash.due(&cell("c1"), None, at(20), 10).await.unwrap()[0]).await.unwrap();
    assert_eq!(names(&store, "").await, [""; 0]);
}
