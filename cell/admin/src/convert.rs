//! Converts between wire types and domain types. Invalid input is rejected here, with the name of the field.

use std::collections::{BTreeMap, BTreeSet};

use cell_types::{
    CellIdentity, Incarnation, KeyRange, Level, Lifecycle, NodeId, OperatorTerm, ReplicaCount, ReplicaStatus, Role,
    Space,
};

use crate::field::{Error, parse};
use crate::model::{Bootstrap, Fence, SetVoters, TransferLeadership};
use crate::{ranges, wire};

fn count(field: &'static str, count: u32) -> Result<ReplicaCount, Error> {
    ReplicaCount::try_from(count).map_err(|error| Error::Invalid { field, why: error.to_string() })
}

impl From<&Fence> for wire::Fence {
    fn from(fence: &Fence) -> Self {
        Self {
            cluster: fence.identity.cluster.to_string(),
            cell: fence.identity.cell.to_string(),
            incarnation: fence.identity.incarnation.get(),
            operator_term: fence.term.get(),
        }
    }
}

impl TryFrom<Option<wire::Fence>> for Fence {
    type Error = Error;

    fn try_from(fence: Option<wire::Fence>) -> Result<Self, Error> {
        let fence = fence.ok_or(Error::Missing("fence"))?;
        let identity = CellIdentity {
            cluster: parse("cluster", &fence.cluster)?,
            cell: parse("cell", &fence.cell)?,
            incarnation: Incarnation::new(fence.incarnation),
        };
        Ok(Self { identity, term: OperatorTerm::new(fence.operator_term) })
    }
}

impl From<ReplicaStatus> for wire::StatusResponse {
    fn from(status: ReplicaStatus) -> Self {
        Self {
            cluster: status.identity.cluster.to_string(),
            cell: status.identity.cell.to_string(),
            incarnation: status.identity.incarnation.get(),
            replica: status.replica.to_string(),
            volume: status.volume.to_string(),
            node: status.node.map(NodeId::get),
            lifecycle: wire::Lifecycle::from(status.lifecycle).into(),
            role: wire::Role::from(status.role).into(),
            leader: status.leader.map(|leader| leader.to_string()),
            raft_term: status.raft_term,
            ranges: status.ranges.iter().map(Into::into).collect(),
            loads: status.loads.iter().map(Into::into).collect(),
            measuring: status.measuring,
            moves: status.moves.iter().map(Into::into).collect(),
            arrived: status.arrived.iter().map(Into::into).collect(),
            receives: status.incoming.into_iter().map(Into::into).collect(),
            took_too_long: status.cutover_timeouts.into_iter().map(Into::into).collect(),
            outranked: status.superseding_claims.iter().map(Into::into).collect(),
            retired: status.decommissioned,
            voters: status.voters.iter().map(ToString::to_string).collect(),
            voters_wanted: status.desired_voters.map(ReplicaCount::get),
            log_index: status.log_index,
            committed_index: status.committed_index,
            applied_index: status.applied_index,
            durable_index: status.durable_index,
            volume_size_bytes: status.space.map_or(0, |space| space.size_bytes),
            volume_used_bytes: status.space.map_or(0, |space| space.used_bytes),
            serving: status.serving,
            catching_up: status.catching_up,
            lacks_token_keys: status.lacks_token_keys,
            damaged: status.damaged,
            level: status.level.get(),
            level_supported: status.level_supported.get(),
            durability: Some(status.durability.into()),
            keys: status.keys.map(Into::into),
            messages: status.messages,
            connections: status.connections,
            capacity: Some(status.capacity.into()),
            process: status.process,
            operator_term: status.operator_term.get(),
        }
    }
}

impl TryFrom<wire::StatusResponse> for ReplicaStatus {
    type Error = Error;

    fn try_from(status: wire::StatusResponse) -> Result<Self, Error> {
        Ok(Self {
            lifecycle: Lifecycle::try_from(status.lifecycle())?,
            role: Role::try_from(status.role())?,
            identity: CellIdentity {
                cluster: parse("cluster", &status.cluster)?,
                cell: parse("cell", &status.cell)?,
                incarnation: Incarnation::new(status.incarnation),
            },
            replica: parse("replica", &status.replica)?,
            volume: parse("volume", &status.volume)?,
            node: status.node.map(NodeId::new),
            leader: status.leader.map(|leader| parse("leader", &leader)).transpose()?,
            raft_term: status.raft_term,
            ranges: status.ranges.into_iter().map(TryInto::try_into).collect::<Result<_, _>>()?,
            loads: status.loads.into_iter().map(TryInto::try_into).collect::<Result<_, _>>()?,
            measuring: status.measuring,
            moves: status.moves.into_iter().map(TryInto::try_into).collect::<Result<_, _>>()?,
            arrived: status.arrived.into_iter().map(TryInto::try_into).collect::<Result<_, _>>()?,
            incoming: parse_ranges(status.receives)?,
            cutover_timeouts: parse_ranges(status.took_too_long)?,
            superseding_claims: status.outranked.into_iter().map(TryInto::try_into).collect::<Result<_, _>>()?,
            decommissioned: status.retired,
            voters: status.voters.iter().map(|slot| parse("voters", slot)).collect::<Result<BTreeSet<_>, _>>()?,
            desired_voters: status.voters_wanted.map(|wanted| count("voters_wanted", wanted)).transpose()?,
            log_index: status.log_index,
            committed_index: status.committed_index,
            applied_index: status.applied_index,
            durable_index: status.durable_index,
            space: (status.volume_size_bytes > 0)
                .then_some(Space { used_bytes: status.volume_used_bytes, size_bytes: status.volume_size_bytes }),
            serving: status.serving,
            catching_up: status.catching_up,
            lacks_token_keys: status.lacks_token_keys,
            damaged: status.damaged,
            level: level(status.level),
            level_supported: level(status.level_supported),
            durability: status.durability.unwrap_or_default().try_into()?,
            keys: status.keys.map(Into::into),
            messages: status.messages,
            connections: status.connections,
            capacity: status.capacity.unwrap_or_default().try_into()?,
            process: status.process,
            operator_term: OperatorTerm::new(status.operator_term),
        })
    }
}

pub(crate) fn parse_ranges(ranges: Vec<wire::Range>) -> Result<Vec<KeyRange>, Error> {
    ranges.into_iter().map(|range| ranges::parse(Some(range))).collect()
}

impl From<Lifecycle> for wire::Lifecycle {
    fn from(lifecycle: Lifecycle) -> Self {
        match lifecycle {
            Lifecycle::Empty => Self::Empty,
            Lifecycle::Bootstrapping => Self::Founding,
            Lifecycle::Joining => Self::Joining,
            Lifecycle::Running => Self::Running,
            Lifecycle::Removed => Self::Removed,
            Lifecycle::Failed => Self::Failed,
        }
    }
}

impl TryFrom<wire::Lifecycle> for Lifecycle {
    type Error = Error;

    fn try_from(lifecycle: wire::Lifecycle) -> Result<Self, Error> {
        match lifecycle {
            wire::Lifecycle::Unspecified => Err(Error::Missing("lifecycle")),
            wire::Lifecycle::Empty => Ok(Self::Empty),
            wire::Lifecycle::Founding => Ok(Self::Bootstrapping),
            wire::Lifecycle::Joining => Ok(Self::Joining),
            wire::Lifecycle::Running => Ok(Self::Running),
            wire::Lifecycle::Removed => Ok(Self::Removed),
            wire::Lifecycle::Failed => Ok(Self::Failed),
        }
    }
}

impl From<Role> for wire::Role {
    fn from(role: Role) -> Self {
        match role {
            Role::Leader => Self::Leader,
            Role::Follower => Self::Follower,
            Role::Learner => Self::Learner,
            Role::Down => Self::Down,
        }
    }
}

impl TryFrom<wire::Role> for Role {
    type Error = Error;

    fn try_from(role: wire::Role) -> Result<Self, Error> {
        match role {
            wire::Role::Unspecified => Err(Error::Missing("role")),
            wire::Role::Leader => Ok(Self::Leader),
            wire::Role::Follower => Ok(Self::Follower),
            wire::Role::Learner => Ok(Self::Learner),
            wire::Role::Down => Ok(Self::Down),
        }
    }
}

/// An absent field reads as 0. The planner then names the release to upgrade through.
fn level(number: u32) -> Level {
    Level::new(number).max(Level::default())
}

/// Builds the wire request for a bootstrap.
pub(crate) fn bootstrap_request(fence: &Fence, bootstrap: &Bootstrap) -> wire::FoundRequest {
    let initial_members = bootstrap.initial_members.iter();
    wire::FoundRequest {
        fence: Some(fence.into()),
        founders: initial_members
            .map(|(slot, volume)| wire::Founder { replica: slot.to_string(), volume: volume.to_string() })
            .collect(),
        voters: bootstrap.voters.get(),
        level: bootstrap.level.get(),
        ranges: bootstrap.ranges.iter().map(Into::into).collect(),
    }
}

impl TryFrom<wire::FoundRequest> for Bootstrap {
    type Error = Error;

    fn try_from(request: wire::FoundRequest) -> Result<Self, Error> {
        let mut initial_members = BTreeMap::new();
        for member in &request.founders {
            let replica = parse("founder", &member.replica)?;
            if initial_members.insert(replica, parse("founders.volume", &member.volume)?).is_some() {
                return Err(Error::Invalid { field: "founders", why: format!("{} is listed twice", member.replica) });
            }
        }
        Ok(Self {
            initial_members,
            voters: count("voters", request.voters)?,
            level: level(request.level),
            ranges: request.ranges.into_iter().map(TryInto::try_into).collect::<Result<_, _>>()?,
        })
    }
}

impl TryFrom<wire::HandOverRequest> for TransferLeadership {
    type Error = Error;

    fn try_from(request: wire::HandOverRequest) -> Result<Self, Error> {
        Ok(Self { to: request.to.map(|to| parse("to", &to)).transpose()? })
    }
}

impl TryFrom<wire::SetVotersRequest> for SetVoters {
    type Error = Error;

    fn try_from(request: wire::SetVotersRequest) -> Result<Self, Error> {
        Ok(Self { voters: count("voters", request.voters)? })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fence() -> wire::Fence {
        wire::Fence { cluster: "local".into(), cell: "c0".into(), incarnation: 1, operator_term: 3 }
    }

    #[test]
    fn a_duplicate_initial_member_is_refused() {
        let member = wire::Founder { replica: "c0-0".into(), volume: "0".repeat(32) };
        let request = wire::FoundRequest {
            fence: Some(fence()),
            founders: vec![member.clone(), member],
            level: 0,
            voters: 1,
            ranges: vec![],
        };
        assert!(Bootstrap::try_from(request).unwrap_err().to_string().contains("c0-0 is listed twice"));
    }

    #[test]
    fn an_error_names_the_invalid_field() {
        let wrong = wire::Fence { cell: "C0".into(), ..fence() };
        assert!(Fence::try_from(Some(wrong)).unwrap_err().to_string().starts_with("field cell is invalid"));
        assert_eq!(Fence::try_from(None), Err(Error::Missing("fence")));
        let request = wire::SetVotersRequest { fence: Some(fence()), voters: 2 };
        assert!(SetVoters::try_from(request).unwrap_err().to_string().contains("1, 3 or 5"));
    }
}
