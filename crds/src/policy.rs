//! Policies and maintenance windows: who starts work that is not urgent, and when.
#![allow(unreachable_pub, reason = "the schema's derive repeats each type inside a function")]

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

const HOURS_OF_DAY: i64 = 24;
const HOURS_OF_WEEK: i64 = 7 * HOURS_OF_DAY;

/// 1970 began on a Thursday.
const EPOCH: i64 = Day::Thu as i64 * HOURS_OF_DAY;

/// Whether the operator performs a deferrable task on its own.
#[cfg_attr(feature = "kube", derive(schemars::JsonSchema), schemars(description = ""))]
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Policy {
    /// The operator performs the task on its own. This is the default.
    Automatic,
    /// The task runs only at an administrator's request.
    Manual,
}

/// Finalization of upgrades.
#[cfg_attr(feature = "kube", derive(schemars::JsonSchema))]
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Upgrade {
    /// When to raise the feature level. With `automatic`, the operator raises it once every replica has supported a
    /// higher level for `finalizeAfterS` seconds; a local cluster does not wait. With `manual`, the level stays until
    /// you set this field to `automatic`. A new cluster starts at the newest level with either value.
    /// Default: `automatic`.
    pub finalize: Option<Policy>,
    /// Time in seconds (0 to 1000000) for which every replica must support a higher feature level before an automatic
    /// finalization. You can roll back during this time. Kubernetes only. Default: 600.
    #[cfg_attr(feature = "kube", schemars(with = "Option<i32>", range(min = 0, max = 1_000_000)))]
    pub finalize_after_s: Option<u32>,
}

/// A weekly maintenance window, in UTC.
#[cfg_attr(feature = "kube", derive(schemars::JsonSchema))]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Window {
    /// Days on which the window opens, for example `[Sat, Sun]`. Default: every day.
    #[cfg_attr(feature = "kube", schemars(with = "Option<Vec<Day>>", length(max = 7)))]
    pub days: Option<BTreeSet<Day>>,
    /// Hour at which the window opens, from 0 to 23 (UTC).
    #[cfg_attr(feature = "kube", schemars(with = "i32", range(min = 0, max = 23)))]
    pub from_hour: u8,
    /// Duration of the window in hours, from 1 to 24. A window can extend past midnight.
    #[cfg_attr(feature = "kube", schemars(with = "i32", range(min = 1, max = 24)))]
    pub hours: u8,
}

#[cfg_attr(feature = "kube", derive(schemars::JsonSchema))]
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Day {
    Mon,
    Tue,
    Wed,
    Thu,
    Fri,
    Sat,
    Sun,
}

impl Window {
    /// Whether it is open at a time, in seconds since 1970.
    pub fn is_open(&self, at_s: i64) -> bool {
        let hour = at_s.div_euclid(3_600) + EPOCH;
        let days = [Day::Mon, Day::Tue, Day::Wed, Day::Thu, Day::Fri, Day::Sat, Day::Sun].into_iter();
        days.filter(|day| self.days.as_ref().is_none_or(|named| named.contains(day))).any(|day| {
            let opened = day as i64 * HOURS_OF_DAY + i64::from(self.from_hour);
            (hour - opened).rem_euclid(HOURS_OF_WEEK) < i64::from(self.hours)
        })
    }
}

impl From<Policy> for planner::Policy {
    fn from(policy: Policy) -> Self {
        match policy {
            Policy::Automatic => Self::Automatic,
            Policy::Manual => Self::Manual,
        }
    }
}

impl From<planner::Policy> for Policy {
    fn from(policy: planner::Policy) -> Self {
        match policy {
            planner::Policy::Automatic => Self::Automatic,
            planner::Policy::Manual => Self::Manual,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The start of Thursday, 2026-01-01.
    const MIDNIGHT: i64 = 1_767_225_600;

    fn open_hours(days: Option<&[Day]>, from_hour: u8, hours: u8) -> Vec<i64> {
        let window = Window { days: days.map(|days| days.iter().copied().collect()), from_hour, hours };
        (0..HOURS_OF_WEEK).filter(|hour| window.is_open(MIDNIGHT + hour * 3_600 + 3_599)).collect()
    }

    #[test]
    fn a_window_opens_on_its_days_and_may_last_into_the_next_one() {
        assert_eq!(open_hours(Some(&[Day::Thu]), 2, 3), [2, 3, 4]);
        assert_eq!(open_hours(Some(&[Day::Sat, Day::Sun]), 22, 4), [70, 71, 72, 73, 94, 95, 96, 97]);
        assert_eq!(open_hours(Some(&[Day::Wed]), 23, 2), [0, 167], "the week begins anew");
    }

    #[test]
    fn without_days_a_window_opens_on_every_one() {
        assert_eq!(open_hours(None, 5, 1), [5, 29, 53, 77, 101, 125, 149]);
        assert_eq!(open_hours(None, 5, 24).len(), 168);
    }
}
