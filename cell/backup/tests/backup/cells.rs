//! The store `cells` over holders in memory.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use async_trait::async_trait;
use bytes::Bytes;
use cell_backup::cells::piece::{Defect, Header};
use cell_backup::cells::{Depth, ListedPiece, Problem, preference_list};
use cell_backup::store::Cause;
use cell_backup::{CellsStore, Code, Fault, Holder, HolderState, Holders, MemoryStore, Store};
use cell_types::ReplicaName;

use crate::support::{assert_contract, at, cell, names, noise, writer};

/// Cells of three replicas. Each replica's volume is a store in memory.
struct Cluster {
    holders: Mutex<Vec<Holder>>,
    volumes: BTreeMap<ReplicaName, MemoryStore>,
}

impl Cluster {
    fn new(cells: u32) -> Arc<Self> {
        let holder = |number: u32| {
            let cell = cell(&format!("c{}", number / 3 + 1));
            Holder { replica: ReplicaName::in_cell(&cell, number % 3), cell, state: HolderState::Up }
        };
        let holders: Vec<_> = (0..3 * cells).map(holder).collect();
        let volumes = holders.iter().map(|holder| (holder.replica.clone(), MemoryStore::default())).collect();
        Arc::new(Self { holders: Mutex::new(holders), volumes })
    }

    fn store(self: &Arc<Self>, owner: &str) -> CellsStore {
        CellsStore::new(cell(owner), self.clone())
    }

    fn volume(&self, replica: &str) -> &MemoryStore {
        &self.volumes[&replica.parse::<ReplicaName>().expect("a valid name")]
    }

    fn set_fault(&self, replicas: &[&str], fault: Option<Fault>) {
        replicas.iter().for_each(|replica| self.volume(replica).set_fault(fault));
    }

    fn set_state(&self, replicas: &[&str], state: HolderState) {
        let mut holders = self.holders.lock().expect("no test panics with the lock");
        holders
            .iter_mut()
            .filter(|holder| replicas.contains(&holder.replica.as_str()))
            .for_each(|holder| holder.state = state);
    }
}

#[async_trait]
impl Holders for Cluster {
    fn holders(&self) -> Vec<Holder> {
        self.holders.lock().expect("no test panics with the lock").clone()
    }

    async fn put(&self, holder: &ReplicaName, object: &str, piece: Bytes) -> Result<(), Cause> {
        self.volumes[holder].put(object, piece).await.map_err(|error| error.cause)
    }

    async fn get(&self, holder: &ReplicaName, object: &str) -> Result<Bytes, Cause> {
        self.volumes[holder].get(object).await.map_err(|error| error.cause)
    }

    async fn get_range(
        &self,
        holder: &ReplicaName,
        object: &str,
        range: std::ops::Range<usize>,
    ) -> Result<Bytes, Cause> {
        self.volumes[holder].get_range(object, range).await.map_err(|error| error.cause)
    }

    async fn list(&self, holder: &ReplicaName, prefix: &str) -> Result<Vec<ListedPiece>, Cause> {
        let listed = self.volumes[holder].list(prefix).await.map_err(|error| error.cause)?;
        let pieces = self.volumes[holder].objects();
        let read = |object: String| ListedPiece { header: Header::read(&object, &pieces[&object]), object };
        Ok(listed.into_iter().map(|listed| read(listed.name)).collect())
    }

    async fn delete(&self, holder: &ReplicaName, object: &str) -> Result<(), Cause> {
        self.volumes[holder].delete(object).await.map_err(|error| error.cause)
    }
}

const OWN: [&str; 3] = ["c1-0", "c1-1", "c1-2"];
const OTHERS: [&str; 9] = ["c2-0", "c2-1", "c2-2", "c3-0", "c3-1", "c3-2", "c4-0", "c4-1", "c4-2"];

/// Four cells, of which c1 has stored one object.
async fn with_object() -> (Arc<Cluster>, CellsStore, [String; 1]) {
    let cluster = Cluster::new(4);
    let (store, name) = (cluster.store("c1"), writer(0, 1).base(1, at(1)).chunk(1));
    store.put(&name, noise(1_000)).await.expect("all holders are up");
    (cluster, store, [name])
}

#[tokio::test]
async fn the_cells_store_keeps_the_contract() {
    assert_contract(&Cluster::new(4).store("c1")).await;
}

#[test]
fn the_preference_list_takes_the_other_cells_in_turn() {
    let mut holders = Cluster::new(5).holders();
    let list: Vec<_> = preference_list(&cell("c3"), &holders).into_iter().cloned().collect();

    assert_eq!(list.iter().map(|holder| holder.cell.as_str()).collect::<Vec<_>>(), ["c4", "c5", "c1", "c2"].repeat(3));
    assert_eq!(list.iter().map(|holder| &holder.replica).collect::<BTreeSet<_>>().len(), 12);
    holders.reverse();
    assert!(preference_list(&cell("c3"), &holders).into_iter().eq(&list));
}

#[tokio::test]
async fn an_object_survives_the_loss_of_its_cell_and_any_three_holders() {
    let (cluster, store, [name]) = with_object().await;
    cluster.set_state(&OWN, HolderState::Down);

    for lost in (0u32..1 << 9).filter(|lost| lost.count_ones() == 3) {
        for (index, replica) in OTHERS.iter().enumerate() {
            cluster.volume(replica).set_fault((lost & (1 << index) != 0).then_some(Fault::Unreachable));
        }
        assert_eq!(names(&store, "c1/").await, [name.as_str()]);
        assert_eq!(store.get(&name).await, Ok(noise(1_000)));
    }
}

#[tokio::test]
async fn a_note_survives_the_loss_of_either_of_two_cells_and_is_not_stored_by_one_alone() {
    let (cluster, name) = (Cluster::new(2), writer(0, 1).note(1, at(1), 0).to_string());
    cluster.store("c1").put(&name, noise(100)).await.unwrap();

    for (lost, replicas) in [("c1", &OWN[..]), ("c2", &OTHERS[..3])] {
        cluster.set_fault(replicas, Some(Fault::Unreachable));
        assert_eq!(names(&cluster.store(lost), "notes/").await, [name.as_str()]);
        assert_eq!(cluster.store(lost).get(&name).await, Ok(noise(100)));
        assert!(cluster.store("c1").put(&name, noise(100)).await.is_err());
        cluster.set_fault(replicas, None);
    }
}

#[tokio::test]
async fn any_cell_reads_the_objects_of_another() {
    let cluster = Cluster::new(12);
    cluster.store("c1").put("c1/a", noise(100)).await.unwrap();

    assert_eq!(cluster.store("c7").get("c1/a").await, Ok(noise(100)));
    assert_eq!(cluster.volumes.values().filter(|volume| !volume.objects().is_empty()).count(), 9);
}

#[tokio::test]
async fn with_four_unresponsive_holders_an_object_is_listed_but_unreachable() {
    let (cluster, store, [name]) = with_object().await;
    cluster.set_fault(&OTHERS[..4], Some(Fault::Unreachable));

    assert_eq!(names(&store, "c1/").await, [name.as_str()]);
    assert_eq!(store.remnants("c1/").await, Ok(Vec::new()));
    let error = store.get(&name).await.unwrap_err();
    assert!(error.is_retryable() && error.to_string().contains("found 5, need 6; no response from c"), "{error}");

    cluster.set_fault(&OTHERS, Some(Fault::Unreachable));
    assert!(store.list("c1/").await.unwrap_err().is_retryable());
}

#[tokio::test]
async fn with_four_damaged_pieces_the_error_names_them() {
    let (cluster, store, [name]) = with_object().await;
    assert!(OTHERS[..4].iter().all(|replica| cluster.volume(replica).flip_byte(&name, 200)));

    let error = store.get(&name).await.unwrap_err();

    assert!(matches!(error.cause, Cause::Damaged(_)));
    assert!(error.to_string().contains("the piece on c3-0: its content has a wrong checksum"), "{error}");
}

#[tokio::test]
async fn an_interrupted_put_leaves_a_remnant_that_is_not_listed() {
    let (cluster, store, [name]) = with_object().await;
    OTHERS[..6].iter().for_each(|replica| drop(cluster.volume(replica).remove(&name)));
    cluster.set_state(&OWN, HolderState::Down);

    assert_eq!(store.remnants("c1/").await, Ok(vec![name]));
    cluster.set_state(&OTHERS[..3], HolderState::Down);
    assert_eq!(names(&store, "c1/").await, [""; 0]);
}

#[tokio::test]
async fn a_put_uses_the_holders_that_answer() {
    let (cluster, store, [old]) = with_object().await;
    cluster.set_state(&["c2-0"], HolderState::Retiring);
    cluster.set_fault(&["c3-0"], Some(Fault::Full));
    cluster.set_fault(&["c4-0"], Some(Fault::LostResponse));

    store.put("c1/new", noise(700)).await.unwrap();

    cluster.set_fault(&OTHERS, None);
    let report = store.check(&[old, "c1/new".into()], Depth::Contents).await.unwrap();
    assert_eq!((report.code, report.problems), (Code::for_holders(6), Vec::new()));
    assert_eq!(store.best_code(), Code::for_holders(8));
    assert_eq!(store.get("c1/new").await, Ok(noise(700)));
}

#[tokio::test]
async fn a_put_fails_without_holders() {
    let alone = Cluster::new(1).store("c1");
    assert_eq!(alone.put("c1/a", noise(1)).await.unwrap_err().cause, Cause::NoOtherCell);

    let cluster = Cluster::new(4);
    cluster.set_fault(&OTHERS, Some(Fault::Full));
    assert!(matches!(cluster.store("c1").put("c1/a", noise(1)).await.unwrap_err().cause, Cause::Full(_)));
}

#[tokio::test]
async fn a_check_reports_the_code_and_each_missing_or_damaged_piece() {
    let (cluster, store, objects) = with_object().await;
    let healthy = store.check(&objects, Depth::Contents).await.unwrap();
    assert_eq!((healthy.code.unwrap().to_string(), healthy.holders.len(), healthy.problems), ("6+3".into(), 9, vec![]));
    let object = objects[0].clone();
    cluster.volume("c2-0").remove(&object);
    cluster.volume("c3-1").flip_byte(&object, 200);

    let missing = Problem::Missing { object: object.clone(), code: Code { k: 6, m: 3 }, count: 1 };
    let damaged = Problem::Damaged { object, holder: "c3-1".parse().unwrap(), defect: Defect::Content };
    assert_eq!(store.check(&objects, Depth::Contents).await.unwrap().problems, [damaged, missing.clone()]);
    assert_eq!(store.check(&objects, Depth::Listing).await.unwrap().problems, [missing]);
    let unknown = store.check(&["c1/gone".into()], Depth::Listing).await.unwrap();
    assert_eq!(unknown.problems, [Problem::Unreadable { object: "c1/gone".into() }]);
}
