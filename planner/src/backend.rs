//! The condition `BackendActive`, which lists the settings for the application's backend that are in force.

use cell_types::backend::Settings;

use crate::{Condition, ConditionKind, Desired, Observed};

/// None if the spec has none of these settings, or if no replica serves.
pub(crate) fn condition(desired: &Desired, observed: &Observed) -> Option<Condition> {
    let Settings { permissions, subscriptions, before_send } = &desired.backend;
    let fields = [
        ("spec.api", desired.api_enabled == Some(true)),
        ("spec.permissions", *permissions != Settings::default().permissions),
        ("spec.subscriptions", !subscriptions.is_empty()),
        ("spec.beforeSend", before_send.is_some()),
    ];
    let fields: Vec<_> = fields.into_iter().filter_map(|(name, is_set)| is_set.then_some(name)).collect();
    let serves = observed.cells.values().flat_map(|state| state.statuses()).any(|(_, status)| status.serving);
    (serves && !fields.is_empty()).then(|| {
        let message = format!("the replicas support {}", fields.join(", "));
        Condition { kind: ConditionKind::BackendActive, holds: true, reason: "BackendSupported", message }
    })
}
