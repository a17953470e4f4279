//! Proves that the checkers can fail: some run must detect every planted bug.

use cell_types::planted::Planted;
use e2e_sim::hunt::hunt;

/// Needing more runs than this indicates a gap in the checkers or the faults.
const RUNS_MAX: u64 = 200;

/// The first seed for each bug that is rarely triggered. It is the seed that last detected the bug, so that this test
/// takes only minutes.
const FIRST_SEEDS: [(Planted, u64); 20] = [
    (Planted::DeposedLeaderReads, 52),
    (Planted::WipedReplicaKeepsId, 15),
    (Planted::AfterIgnored, 82),
    (Planted::RepeatStoredAgain, 54),
    (Planted::NoEpochFence, 109),
    (Planted::DedupeLeftBehind, 19),
    (Planted::TwoOwnersAfterAbort, 11),
    (Planted::LateChunkAfterInstall, 7),
    (Planted::DeleteEatsReturnedRange, 66),
    (Planted::DeliveredWhenSent, 13),
    (Planted::DirectoryTakesLowerEpoch, 8),
    (Planted::BlocksLeftBehind, 7),
    (Planted::DecisionBeforeConversation, 10),
    (Planted::ArchiveEndsMute, 10),
    (Planted::PushLeftBehind, 8),
    (Planted::WatchersStay, 10),
    (Planted::EarlySendRefused, 75),
    (Planted::DeletionSkipsWhoLeft, 230),
    (Planted::PagePassesOver, 50),
    (Planted::FormerMemberStaysOut, 54),
];

#[test]
#[ignore = "long"]
fn every_planted_bug_is_detected() {
    let jobs = std::thread::available_parallelism().map_or(1, usize::from);
    let bugs: Vec<_> = Planted::ALL.iter().map(|bug| (*bug, first_seed(*bug)..first_seed(*bug) + RUNS_MAX)).collect();
    let hunts = hunt(&bugs, jobs, |hunt| {
        let by = hunt.detection.as_ref().map_or("nobody", |(_, finding)| &finding.check);
        println!("{}: {by}, after {} worlds", hunt.bug.name(), hunt.runs);
    });
    let missed: Vec<_> = hunts.iter().filter(|hunt| hunt.detection.is_none()).map(|hunt| hunt.bug.name()).collect();
    assert_eq!(missed, Vec::<&str>::new());
    for (bug, (_, finding)) in hunts.iter().filter_map(|hunt| Some((hunt.bug, hunt.detection.as_ref()?))) {
        assert!(bug != Planted::CopyLacksRows || finding.check == "copies are equal", "no alert: {finding:?}");
    }
}

fn first_seed(bug: Planted) -> u64 {
    FIRST_SEEDS.iter().find(|(known, _)| *known == bug).map_or(1, |(_, seed)| *seed)
}
