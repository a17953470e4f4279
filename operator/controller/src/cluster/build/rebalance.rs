//! Runs one rebalance when an administrator requests it with an annotation. With `balance: manual`, nothing else starts
//! one.

use std::collections::BTreeMap;

use crds::status::{REBALANCE, REBALANCE_DRY_RUN, Rebalance};
use planner::{Desired, Observed, rebalance};

/// The size of an object is limited.
const STEPS_MAX: usize = 100;

/// The status of the requested rebalance. None without a request. Each new value of the annotation is a new request.
pub(crate) fn follow(
    annotations: &BTreeMap<String, String>,
    before: Option<&Rebalance>,
    desired: &Desired,
    observed: &Observed,
) -> Option<Rebalance> {
    let request = annotations.get(REBALANCE)?;
    let earlier = before.filter(|before| before.asked == *request);
    if let Some(finished) = earlier.filter(|earlier| earlier.done) {
        return Some(finished.clone());
    }
    let next = rebalance(desired, observed);
    // The steps change with the load all the time, so the status keeps the first ones, and the conditions report the
    // current activity.
    let steps = match earlier {
        Some(earlier) => earlier.steps.clone(),
        None => next.iter().take(STEPS_MAX).map(ToString::to_string).collect(),
    };
    let done = next.is_empty() || request.starts_with(REBALANCE_DRY_RUN);
    Some(Rebalance { asked: request.clone(), steps, done })
}
