//! `spec.logLevel`, which reaches the replicas as a log filter.

use planner::Desired;
use serde::{Deserialize, Serialize};

const LOG: &str = "CHATCELLS_LOG";

/// As in the replica's default filter: openraft's other messages duplicate the replica's own.
const OPENRAFT: &str = "openraft=error,openraft::raft::stream_append=off,openraft::raft::api::management=off";

/// Log level of the replicas: `error`, `warn`, `info`, `debug` or `trace`. Libraries log at `info` at most. Changing it
/// starts a rolling update. Default: `info`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[cfg_attr(feature = "kube", derive(schemars::JsonSchema))]
pub enum LogLevel {
    Error,
    Warn,
    Info,
    Debug,
    Trace,
}

impl LogLevel {
    /// Without a level, the earlier one stays.
    pub(crate) fn apply(level: Option<Self>, desired: &mut Desired) {
        desired.environment.set(LOG, level.map(Self::filter));
    }

    pub(crate) fn of(desired: &Desired) -> Option<Self> {
        let filter: String = desired.environment.get(LOG)?;
        [Self::Error, Self::Warn, Self::Info, Self::Debug, Self::Trace].into_iter().find(|of| of.filter() == filter)
    }

    /// `cell` matches every crate of the replica. Libraries would log each frame, with its tokens and messages.
    fn filter(self) -> String {
        let levels = match self {
            Self::Error => "error",
            Self::Warn => "warn",
            Self::Info => "info",
            Self::Debug => "info,cell=debug",
            Self::Trace => "info,cell=trace",
        };
        format!("{levels},{OPENRAFT}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::chat_cluster::Spec;

    #[test]
    fn the_level_reaches_the_replicas_and_survives_being_stored() {
        let spec = Spec { log_level: Some(LogLevel::Debug), ..Spec::default() };
        let desired = spec.over(&Desired::default_of("local".parse().unwrap())).unwrap();
        assert!(desired.environment.get::<String>(LOG).unwrap().starts_with("info,cell=debug,openraft=error"));
        assert_eq!(Spec::from(&desired).log_level, Some(LogLevel::Debug));
    }
}
