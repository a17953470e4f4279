//! What a backup reads from the leader.

use super::{Fixture, run};
use crate::archive::Unsent;

#[test]
fn unsent_entries_are_kept_up_to_a_limit() {
    for (bytes_max, are_kept) in [(1 << 30, true), (1 << 20, false)] {
        run(|| async move {
            let mut fixture = Fixture::bootstrapped(1).await;
            let after = fixture.replica(0).applied_state().unwrap().index;
            fixture.replica(0).keep_unsent(Some(Unsent { after, bytes_max }));
            for _ in 0..8 {
                fixture.send_many(400, 3500).await;
            }
            fixture.until(0, "the log is purged", |status| status.purged >= after).await;

            let last = fixture.replica(0).applied_state().unwrap().index;
            let entries = fixture.replica(0).entries(after + 1..=last).await.unwrap();
            assert_eq!(entries.map(|entries| entries.bytes.len() as u64), are_kept.then_some(last - after));
        });
    }
}

#[test]
fn every_snapshot_of_an_idle_cell_has_its_own_index() {
    run(|| async {
        let fixture = Fixture::bootstrapped(1).await;
        let (first, second) = (fixture.replica(0).snapshot_now().await, fixture.replica(0).snapshot_now().await);
        let (first, second) = (first.unwrap(), second.unwrap());
        assert!(first.applied.index < second.applied.index);
        assert_eq!(second.applied, fixture.replica(0).applied_state().unwrap());
        assert_eq!(second.applied.digest, second.reader.header().digest);
    });
}

#[test]
fn a_cancelled_checkpoint_does_not_prevent_later_ones() {
    run(|| async {
        let fixture = Fixture::bootstrapped(1).await;
        assert_eq!(futures_util::FutureExt::now_or_never(fixture.replica(0).checkpoint()), None);

        let snapshot = fixture.replica(0).snapshot_now().await.unwrap();
        assert_eq!(snapshot.applied, fixture.replica(0).applied_state().unwrap());
    });
}
