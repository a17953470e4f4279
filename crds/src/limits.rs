//! `spec.limits`: connection limits, rate limits and quotas.
#![allow(unreachable_pub, reason = "the schema's derive repeats each type inside a function")]

use std::num::NonZeroU32;

use planner::Desired;
use serde::{Deserialize, Serialize};

const USER_DAILY_MB: &str = "CHATCELLS_USER_DAILY_MB";

/// Connection limits and rate limits.
#[cfg_attr(feature = "kube", derive(schemars::JsonSchema))]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Limits {
    /// Maximum number of concurrent client connections per replica. Default: 50000.
    #[cfg_attr(feature = "kube", schemars(with = "Option<i32>", range(min = 1)))]
    pub connections_max: Option<NonZeroU32>,
    /// Rate at which a cell copies a range to another cell, in megabytes per second. Default: 10, reduced while the
    /// target cell is busy.
    #[cfg_attr(feature = "kube", schemars(with = "Option<i32>", range(min = 1)))]
    pub move_rate_mb: Option<NonZeroU32>,
    /// Maximum number of concurrent connections per user, across all replicas. Default: 64.
    #[cfg_attr(feature = "kube", schemars(with = "Option<i32>", range(min = 1)))]
    pub user_connections_max: Option<NonZeroU32>,
    /// Maximum commands per second from one user, per replica. Bursts of ten times this number are allowed.
    /// Default: unlimited.
    #[cfg_attr(feature = "kube", schemars(with = "Option<i32>", range(min = 1)))]
    pub user_rate: Option<NonZeroU32>,
    /// Maximum messages per second in one conversation, across all replicas. Bursts of ten times this number are
    /// allowed. Default: unlimited.
    #[cfg_attr(feature = "kube", schemars(with = "Option<i32>", range(min = 1)))]
    pub conversation_rate: Option<NonZeroU32>,
    /// Maximum new connections per second from one IP address, per replica. Bursts of ten times this number are
    /// allowed. Behind a proxy, also set `http.trustedProxies`.
    /// If set, a NodePort or LoadBalancer Service gets
    /// `externalTrafficPolicy: Local`. Default: unlimited.
    #[cfg_attr(feature = "kube", schemars(with = "Option<i32>", range(min = 1)))]
    pub address_rate: Option<NonZeroU32>,
    /// Maximum megabytes of messages and files that one user may send per day (UTC) to the conversations of one cell. A
    /// message counts once for each mailbox that stores it, and a file once, when it is reserved. Default: unlimited.
    #[cfg_attr(feature = "kube", schemars(with = "Option<i32>", range(min = 1)))]
    pub user_daily_mb: Option<NonZeroU32>,
}

impl Limits {
    /// Sets the fields that have a value.
    pub(crate) fn apply(self, desired: &mut Desired) {
        let limits = &mut desired.limits;
        limits.connections_max = self.connections_max.or(limits.connections_max);
        limits.move_rate_mb = self.move_rate_mb.or(limits.move_rate_mb);
        limits.user_connections_max = self.user_connections_max.or(limits.user_connections_max);
        limits.user_rate = self.user_rate.or(limits.user_rate);
        limits.conversation_rate = self.conversation_rate.or(limits.conversation_rate);
        limits.address_rate = self.address_rate.or(limits.address_rate);
        desired.environment.set(USER_DAILY_MB, self.user_daily_mb);
    }
}

impl From<&Desired> for Limits {
    fn from(desired: &Desired) -> Self {
        let limits = &desired.limits;
        Self {
            connections_max: limits.connections_max,
            move_rate_mb: limits.move_rate_mb,
            user_connections_max: limits.user_connections_max,
            user_rate: limits.user_rate,
            conversation_rate: limits.conversation_rate,
            address_rate: limits.address_rate,
            user_daily_mb: desired.environment.get(USER_DAILY_MB),
        }
    }
}
