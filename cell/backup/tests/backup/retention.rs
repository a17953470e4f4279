//! Which objects expire, and that deleting them loses no restorable moment.

use std::collections::BTreeSet;

use cell_backup::{Keep, Retention, Target};
use proptest::prelude::*;

use crate::support::{DAY, HOUR, History, at, cell};

fn retention(now: u64, keep: Keep) -> Retention {
    Retention { now: at(now), keep_days: 2, keep }
}

fn expired(history: &History, now: u64, keep: Keep) -> Vec<String> {
    history.catalog().expired(&cell("c1"), retention(now, keep))
}

#[test]
fn the_last_base_before_the_horizon_and_the_newest_chain_stay() {
    let mut history = History::new();
    history.names.push("c1/README".into());
    let first = [history.base(1, DAY), vec![history.log(2, 5, DAY, 2 * DAY)]].concat();
    let second = [history.base(5, 2 * DAY), vec![history.heartbeat(5, 3 * DAY)]].concat();
    history.base(5, 4 * DAY);
    history.log(6, 7, 4 * DAY, 5 * DAY);
    let both = BTreeSet::from_iter([first.clone(), second].concat());

    assert_eq!(expired(&history, 4 * DAY - 1, Keep::EveryMoment), [""; 0]);
    assert_eq!(expired(&history, 5 * DAY, Keep::EveryMoment), first);
    assert_eq!(BTreeSet::from_iter(expired(&history, 99 * DAY, Keep::EveryMoment)), both);
    assert_eq!(BTreeSet::from_iter(expired(&history, 5 * DAY, Keep::NewestChain)), both);
}

#[test]
fn an_era_that_ended_before_the_horizon_expires() {
    let mut history = History::new();
    let old = history.base(90, DAY);
    history.writer.era = 7;
    history.base(1, 9 * DAY);

    assert_eq!(expired(&history, 9 * DAY, Keep::EveryMoment), old);
}

#[test]
fn a_damaged_base_does_not_replace_an_intact_one() {
    let mut history = History::new();
    history.base(1, DAY);
    let damaged = history.base(2, 2 * DAY);
    history.remove(&damaged[1..2]);

    assert_eq!(expired(&history, 9 * DAY, Keep::NewestChain), [""; 0]);
}

#[test]
fn an_incomplete_base_expires_once_it_is_superseded() {
    let mut history = History::new();
    let retried = history.incomplete_base(1, DAY);
    let deposed = history.incomplete_base(2, DAY + 1);
    history.writer.term += 1;
    history.incomplete_base(3, DAY + 2);

    assert_eq!(expired(&history, DAY + 3, Keep::EveryMoment), [retried.as_str()]);
    assert_eq!(expired(&history, DAY + HOUR, Keep::EveryMoment), [retried, deposed]);
}

#[test]
fn a_note_stays_as_long_as_any_base_precedes_it() {
    let mut history = History::new();
    let early = history.note(DAY);
    let base = history.base(1, 2 * DAY);
    let late = history.note(3 * DAY);
    let shared = |history: &History, active: &[&str], now| {
        let active = active.iter().map(|name| cell(name)).collect();
        history.catalog().expired_shared(&active, retention(now, Keep::EveryMoment))
    };

    assert_eq!(
        history.catalog().notes_since(at(2 * DAY)).iter().map(ToString::to_string).collect::<Vec<_>>(),
        [&*late]
    );
    assert_eq!(shared(&history, &["c1"], 9 * DAY), [early.as_str()]);
    assert_eq!(shared(&history, &[], 3 * DAY), [""; 0]);
    let decommissioned = shared(&history, &[], 9 * DAY);
    assert_eq!(decommissioned, [base, vec![early]].concat());
    history.remove(&decommissioned);
    assert_eq!(shared(&history, &[], 9 * DAY), [late]);
}

#[derive(Debug, Clone, Copy)]
enum Step {
    /// Stores new entries, and repeats some earlier ones.
    Log {
        new: usize,
        repeated: usize,
    },
    UnstoredEntry,
    Heartbeat,
    Base,
    IncompleteBase,
    NewLeader,
    Restore {
        lost: usize,
    },
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        8 => (1..4usize, 0..3usize).prop_map(|(new, repeated)| Step::Log { new, repeated }),
        1 => Just(Step::UnstoredEntry),
        3 => Just(Step::Heartbeat),
        4 => Just(Step::Base),
        1 => Just(Step::IncompleteBase),
        1 => Just(Step::NewLeader),
        1 => (0..5usize).prop_map(|lost| Step::Restore { lost }),
    ]
}

/// A cell's history, with the log time of every entry of every era.
struct Run {
    history: History,
    eras: Vec<Vec<u64>>,
    now: u64,
}

fn run(steps: &[(Step, u64)]) -> Run {
    let (mut history, mut eras, mut now) = (History::new(), vec![vec![0]], 0);
    for &(step, hours) in steps {
        now += hours * HOUR + 1;
        let times = eras.last_mut().expect("there is a first era");
        let last = times.len() as u64 - 1;
        match step {
            Step::Log { new, repeated } => {
                let first = times.len().saturating_sub(repeated).max(1);
                times.extend(std::iter::repeat_n(now, new));
                history.log(first as u64, times.len() as u64 - 1, times[first], now);
            }
            Step::UnstoredEntry => times.push(now),
            Step::Heartbeat => drop(history.heartbeat(last, now)),
            Step::Base => drop(history.base(last, now)),
            Step::IncompleteBase => drop(history.incomplete_base(last, now)),
            Step::NewLeader => history.writer.term += 1,
            Step::Restore { lost } => {
                let kept = times[..times.len().saturating_sub(lost).max(1)].to_vec();
                eras.push(kept);
                history.writer.era += 1;
            }
        }
    }
    Run { history, eras, now }
}

impl Run {
    /// Every time at which the answer can change.
    fn moments(&self) -> impl Iterator<Item = u64> + use<> {
        let written = self.history.names.iter().flat_map(|name| name.split(['-', '/'])).filter(|part| part.len() == 13);
        let times = written.filter_map(|part| part.parse::<u64>().ok()).chain([self.now.saturating_sub(2 * DAY)]);
        times.flat_map(|time| [time.saturating_sub(1), time, time + 1]).collect::<BTreeSet<_>>().into_iter()
    }
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn a_chain_has_every_entry_up_to_its_time(steps in prop::collection::vec((step(), 0..12u64), 0..40)) {
        let run = run(&steps);
        let catalog = run.history.catalog();
        for moment in run.moments() {
            let Ok(chain) = catalog.chain(&cell("c1"), Target::At(at(moment))) else { continue };
            let wanted = run.eras[chain.base.writer.era as usize].partition_point(|&time| time <= moment) as u64 - 1;
            let mut reached = chain.base.index;
            prop_assert!(reached <= wanted);
            for log in &chain.logs {
                prop_assert!(log.first <= reached + 1);
                reached = log.last;
            }
            prop_assert!(reached >= wanted);
        }
    }

    #[test]
    fn deletion_keeps_every_moment_within_keep_days(
        steps in prop::collection::vec((step(), 0..12u64), 0..40),
        interrupted_at in any::<prop::sample::Index>(),
    ) {
        let run = run(&steps);
        let before = run.history.catalog();
        for keep in [Keep::EveryMoment, Keep::NewestChain] {
            let names = expired(&run.history, run.now, keep);
            for deleted in [&names[..interrupted_at.index(names.len() + 1)], &names[..]] {
                let mut history = run.history.clone();
                history.remove(deleted);
                let after = history.catalog();
                let moments = run.moments().filter(|moment| keep == Keep::EveryMoment && moment + 2 * DAY >= run.now);
                for target in moments.map(|moment| Target::At(at(moment))).chain([Target::Newest]) {
                    if let Ok(chain) = before.chain(&cell("c1"), target) {
                        prop_assert_eq!(after.chain(&cell("c1"), target), Ok(chain));
                    }
                }
            }
        }
    }
}
