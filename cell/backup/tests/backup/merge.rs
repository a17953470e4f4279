//! Merging old log objects, and listing only the newest chain.

use cell_backup::catalog::list_newest;
use cell_backup::{Catalog, MemoryStore, Store, Target};

use crate::support::{HOUR, History, at, cell};

#[test]
fn old_runs_are_merged_without_crossing_a_base_and_their_originals_are_superseded() {
    let mut history = History::new();
    history.base(1, 0);
    let first: Vec<_> = (2..=4).map(|index| history.log(index, index, index, index)).collect();
    history.base(4, 4);
    let second: Vec<_> = (5..=6).map(|index| history.log(index, index, index, index)).collect();
    (7..=8).for_each(|index| drop(history.log(index, index, HOUR, HOUR)));
    let runs = |history: &History| {
        let runs = history.catalog().mergeable(&cell("c1"), at(HOUR));
        runs.iter().map(|run| run.iter().map(ToString::to_string).collect::<Vec<_>>()).collect::<Vec<_>>()
    };
    assert_eq!(runs(&history), [first.clone(), second.clone()]);
    assert_eq!(history.catalog().superseded(&cell("c1")), [""; 0]);

    history.log(2, 4, 2, 4);
    assert_eq!(history.catalog().superseded(&cell("c1")), first);
    assert_eq!(runs(&history), [second]);
    history.remove(&first);
    assert_eq!(history.catalog().chain(&cell("c1"), Target::At(at(3))).unwrap().stored_until, at(3));
}

#[tokio::test]
async fn the_newest_chain_is_listed_without_the_older_objects() {
    let (mut history, store) = (History::new(), MemoryStore::default());
    history.base(1, 0);
    (2..=3_000).for_each(|index| drop(history.log(index, index, index, index)));
    // The base ends inside this object.
    history.log(3_001, 3_010, 3_001, 3_010);
    history.base(3_005, 3_005);
    history.log(3_011, 3_012, 3_011, 3_012);
    history.incomplete_base(3_012, 3_012);
    for name in &history.names {
        store.put(name, "ten bytes.".into()).await.unwrap();
    }
    let listed = list_newest(&store, &cell("c1")).await.unwrap();
    let chain = |catalog: Catalog| catalog.chain(&cell("c1"), Target::Newest).unwrap();
    assert_eq!(chain(Catalog::new(&listed)), chain(history.catalog()));
    assert_eq!(
        listed.iter().filter(|object| object.name.contains("/log/")).count(),
        1_022,
        "those of the 1,024 entries before the base, and later ones"
    );
}
