//! Translates the planner's verbs into admin calls to replicas.

use cell_admin::{Admin, Bootstrap, Client, MoveRange, Refusal, SetVoters, TransferLeadership, client};
use cell_types::custody::Promotion;
use cell_types::restore::{LoadSource, RestoreStep};
use cell_types::{Era, KeyRange, Level, PlacementKey, ReplicaName};
use planner::{BootstrapRecord, Verb};

/// An idempotent call to a replica. Success means that the operation is done, or continues by itself.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Call {
    Bootstrap(Bootstrap),
    TransferLeadership(TransferLeadership),
    SetVoters(SetVoters),
    Split(PlacementKey),
    Merge(PlacementKey),
    MoveRange(MoveRange),
    AbortMove(KeyRange),
    Activate(Level),
    Decommission,
    Promote,
    RestoreStep(Era, RestoreStep),
    Load(Era, LoadSource),
}

impl Call {
    /// The replica to call, and the call. None for a verb that the executor performs itself.
    pub fn of(verb: &Verb) -> Option<(&ReplicaName, Self)> {
        Some(match verb {
            Verb::Bootstrap { replica, record, level } => (replica, Self::Bootstrap(bootstrap_request(record, *level))),
            Verb::TransferLeadership { leader, to, .. } => {
                (leader, Self::TransferLeadership(TransferLeadership { to: Some(to.clone()) }))
            }
            Verb::SetVoters { leader, voters, .. } => (leader, Self::SetVoters(SetVoters { voters: *voters })),
            Verb::Split { leader, at, .. } => (leader, Self::Split(*at)),
            Verb::Merge { leader, at, .. } => (leader, Self::Merge(*at)),
            Verb::Move { leader, range, to, .. } => {
                (leader, Self::MoveRange(MoveRange { range: *range, to: to.clone() }))
            }
            Verb::AbortMove { leader, range, .. } => (leader, Self::AbortMove(*range)),
            Verb::Activate { leader, level, .. } => (leader, Self::Activate(*level)),
            Verb::Decommission { leader, .. } => (leader, Self::Decommission),
            Verb::Promote { replica } => (replica, Self::Promote),
            Verb::RestoreStep { leader, era, step, .. } => (leader, Self::RestoreStep(*era, step.clone())),
            Verb::Load { replica, era, source } => (replica, Self::Load(*era, *source)),
            Verb::StartReplica { .. }
            | Verb::StopReplica { .. }
            | Verb::RestartReplica { .. }
            | Verb::ReplaceReplica { .. }
            | Verb::ReleaseVolume { .. }
            | Verb::RecordInitialMembers(_)
            | Verb::ConfirmBootstrap { .. }
            | Verb::ConfirmDecommission { .. }
            | Verb::ForgetCell { .. }
            | Verb::RecordRestore(_)
            | Verb::RepeatErasure { .. }
            | Verb::Wait { .. }
            | Verb::Blocked { .. } => return None,
        })
    }

    /// Calls a replica over the network.
    ///
    /// # Errors
    /// When it refuses, or does not respond in time.
    pub async fn send(&self, client: &Client) -> Result<(), client::Error> {
        match self {
            Self::Bootstrap(request) => client.bootstrap(request).await,
            Self::TransferLeadership(transfer) => client.transfer_leadership(transfer).await,
            Self::SetVoters(set) => client.set_voters(*set).await,
            Self::Split(at) => client.split(*at).await,
            Self::Merge(at) => client.merge(*at).await,
            Self::MoveRange(move_range) => client.move_range(move_range).await,
            Self::AbortMove(range) => client.abort_move(*range).await,
            Self::Activate(level) => client.activate(*level).await,
            Self::Decommission => client.decommission().await,
            Self::Promote => client.promote(Promotion::Follow).await,
            Self::RestoreStep(era, step) => client.restore_step(*era, step).await,
            Self::Load(era, source) => client.load(*era, *source).await,
        }
    }

    /// Calls a replica that runs in this process, as a simulated one does.
    ///
    /// # Errors
    /// When it refuses.
    pub async fn send_local(self, replica: &impl Admin) -> Result<(), Refusal> {
        match self {
            Self::Bootstrap(request) => replica.bootstrap(request).await,
            Self::TransferLeadership(transfer) => replica.transfer_leadership(transfer).await,
            Self::SetVoters(set) => replica.set_voters(set).await,
            Self::Split(at) => replica.split(at).await,
            Self::Merge(at) => replica.merge(at).await,
            Self::MoveRange(move_range) => replica.move_range(move_range).await,
            Self::AbortMove(range) => replica.abort_move(range).await,
            Self::Activate(level) => replica.activate(level).await,
            Self::Decommission => replica.decommission().await,
            Self::Promote => replica.promote(Promotion::Follow).await,
            Self::RestoreStep(era, step) => replica.restore_step(era, step).await,
            Self::Load(era, source) => replica.load(era, source).await,
        }
    }
}

fn bootstrap_request(record: &BootstrapRecord, level: Level) -> Bootstrap {
    Bootstrap {
        initial_members: record.initial_members.clone(),
        voters: record.voters,
        ranges: record.ranges.clone(),
        level,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_move_calls_the_leader_and_starting_a_process_calls_no_replica() {
        let (cell, to) = ("c0".parse().unwrap(), "c1".parse().unwrap());
        let leader: ReplicaName = "c0-2".parse().unwrap();
        let verb = Verb::Move { cell, leader: leader.clone(), range: KeyRange::ALL, to };
        let (callee, call) = Call::of(&verb).unwrap();
        assert_eq!(callee, &leader);
        assert_eq!(call, Call::MoveRange(MoveRange { range: KeyRange::ALL, to: "c1".parse().unwrap() }));
        assert_eq!(Call::of(&Verb::StartReplica { replica: leader }), None);
    }

    #[test]
    fn the_leader_is_asked_to_raise_the_level() {
        let leader: ReplicaName = "c0-2".parse().unwrap();
        let verb = Verb::Activate { cell: "c0".parse().unwrap(), leader: leader.clone(), level: Level::NEWEST };
        assert_eq!(Call::of(&verb), Some((&leader, Call::Activate(Level::NEWEST))));
    }
}
