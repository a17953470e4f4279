//! `spec.capacity`: limits of one cell that replace the measured ones.
#![allow(unreachable_pub, reason = "the schema's derive repeats each type inside a function")]

use std::num::{NonZeroU32, NonZeroU64};

use planner::capacity::Overrides;
use serde::{Deserialize, Serialize};

use crate::quantity::{Bytes, Quantity};

/// Capacity of one cell.
#[cfg_attr(feature = "kube", derive(schemars::JsonSchema))]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Capacity {
    /// Messages per second at which a cell is full. They are counted as in the status: a direct message counts twice,
    /// and a group message once per member. Default: estimated from the leader's CPU time per message.
    #[cfg_attr(feature = "kube", schemars(with = "Option<i32>", range(min = 1)))]
    pub messages_per_second: Option<NonZeroU32>,
    /// Connected devices of its users at which a cell is full. Default: 150000, or the connections that its replicas
    /// accept after one of them has failed.
    #[cfg_attr(feature = "kube", schemars(with = "Option<i32>", range(min = 1)))]
    pub connections: Option<NonZeroU32>,
    /// Size of the data at which a cell is full, for example `100Gi` or `100000000000`. Minimum: 1Mi. Default: what its
    /// volumes can hold, and at most 500G.
    pub bytes: Option<Bytes>,
}

impl Capacity {
    /// Fields without a value stay as they were.
    pub(crate) fn over(self, earlier: Overrides) -> Overrides {
        let bytes = self.bytes.and_then(|bytes| u64::try_from(Quantity::from(bytes).thousandths() / 1_000).ok());
        Overrides {
            messages_per_s: self.messages_per_second.or(earlier.messages_per_s),
            connections: self.connections.or(earlier.connections),
            bytes: bytes.and_then(NonZeroU64::new).or(earlier.bytes),
        }
    }

    /// None if nothing is overridden.
    pub(crate) fn of(overrides: Overrides) -> Option<Self> {
        let bytes = overrides.bytes.and_then(|bytes| bytes.to_string().parse::<Quantity>().ok()?.try_into().ok());
        let capacity =
            Self { messages_per_second: overrides.messages_per_s, connections: overrides.connections, bytes };
        Some(capacity).filter(|capacity| *capacity != Self::default())
    }
}

#[cfg(test)]
mod tests {
    use planner::Desired;

    use crate::chat_cluster::Spec;
    use crate::from_yaml;

    fn over(capacity: &str, earlier: &Desired) -> Result<Desired, String> {
        let head = "apiVersion: chatcells.dev/v1alpha1\nkind: ChatCluster\nmetadata: { name: local }";
        let cluster =
            from_yaml(&format!("{head}\nspec: {{ capacity: {capacity} }}")).map_err(|error| error.to_string())?;
        Ok(cluster.spec.over(earlier).unwrap())
    }

    #[test]
    fn overrides_reach_the_planner_survive_as_a_spec_and_change_nothing_else() {
        let default = Desired::default_of("local".parse().unwrap());
        let first = over("{ messagesPerSecond: 200, bytes: 1Gi }", &default).unwrap();
        let mut desired = over("{ connections: 50 }", &first).unwrap();
        assert_eq!(Spec::from(&desired).over(&default).as_ref(), Ok(&desired));

        let set = std::mem::take(&mut desired.capacity);
        let numbers = (set.messages_per_s.unwrap().get(), set.connections.unwrap().get(), set.bytes.unwrap().get());
        assert_eq!((numbers, desired), ((200, 50, 1 << 30), default));
    }

    #[test]
    fn a_limit_of_nothing_is_refused_by_name() {
        for field in ["messagesPerSecond", "connections", "bytes"] {
            let error = over(&format!("{{ {field}: 0 }}"), &Desired::default_of("local".parse().unwrap())).unwrap_err();
            assert!(error.contains(field), "{error}");
        }
    }
}
