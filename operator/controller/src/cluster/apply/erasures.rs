//! The erasures that a restore repeats. Each searches all conversations, so they run beside the reconciliations. One that is
//! interrupted or fails is planned again.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};

use cell_types::{Era, KeyRange, UserId};
use planner::{Action, Verb};

use crate::cluster::context::Scope;
use crate::cluster::dereference::survey::Addresses;

/// The restore, and the user.
pub(crate) type Erasure = (Era, UserId);

/// Set when an erasure has finished: whether it succeeded.
type Finished = Arc<OnceLock<bool>>;

/// The erasures that are running or not yet recorded, by the uid of their cluster.
#[derive(Default)]
pub struct Erasures(Mutex<HashMap<String, BTreeMap<Erasure, Finished>>>);

fn table(scope: Scope<'_>) -> MutexGuard<'_, HashMap<String, BTreeMap<Erasure, Finished>>> {
    scope.context.erasures.0.lock().expect("no panic happens under this lock")
}

pub(crate) fn succeeded(scope: Scope<'_>) -> BTreeSet<Erasure> {
    let table = table(scope);
    let all = table.get(scope.uid()).into_iter().flatten();
    all.filter(|(_, finished)| finished.get() == Some(&true)).map(|(erasure, _)| erasure.clone()).collect()
}

/// Starts the planned erasures that are not running, and forgets those that have finished and are no longer planned.
pub(crate) fn start_planned(scope: Scope<'_>, actions: &[Action], addresses: &Addresses) {
    let planned = actions.iter().filter_map(|action| match &action.verb {
        Verb::RepeatErasure { era, user, erased_at, ranges } => Some(((*era, user.clone()), (*erased_at, ranges))),
        _ => None,
    });
    let planned: BTreeMap<Erasure, _> = planned.collect();
    let mut table = table(scope);
    let mut started = table.remove(scope.uid()).unwrap_or_default();
    started.retain(|erasure, finished| finished.get().is_none_or(|success| *success && planned.contains_key(erasure)));
    for (erasure, (erased_at, ranges)) in planned {
        started
            .entry(erasure)
            .or_insert_with_key(|(_, user)| start(scope, (user.clone(), erased_at), ranges, addresses));
    }
    if !started.is_empty() {
        table.insert(scope.uid().to_owned(), started);
    }
}

fn start(
    scope: Scope<'_>,
    erased: (UserId, Option<cell_types::Timestamp>),
    ranges: &[KeyRange],
    addresses: &Addresses,
) -> Finished {
    let erasure = scope.context.replicas.erase(addresses.values().cloned().collect(), erased, ranges.to_vec());
    let (finished, cluster) = (Finished::default(), scope.name().to_owned());
    let result = Arc::clone(&finished);
    tokio::spawn(async move {
        let erased = erasure.await;
        if let Err(error) = &erased {
            tracing::warn!(cluster, error = format!("{error:#}"), "failed to repeat an erasure; retrying");
        }
        result.get_or_init(|| erased.is_ok());
    });
    finished
}
