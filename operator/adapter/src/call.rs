//! Translates the planner's verbs into admin calls to replicas.

use cell_admin::{Admin, Client, Found, HandOver, MoveRange, OwnedRange, Refusal, SetVoters, client};
use cell_types::restore::{LoadSource, RestoreStep};
use cell_types::{Era, KeyRange, Level, PlacementKey, ReplicaName};
use operator_plan::{FoundingRecord, Verb};

/// An idempotent call to a replica. Success means that the operation is done, or continues by itself.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Call {
    Found(Found),
    HandOver(HandOver),
    SetVoters(SetVoters),
    Split(PlacementKey),
    Merge(PlacementKey),
    MoveRange(MoveRange),
    TakeBack(KeyRange),
    Activate(Level),
    Retire,
    RestoreStep(Era, RestoreStep),
    Load(Era, LoadSource),
}

impl Call {
    /// The replica to call, and the call. None for a verb that the executor performs itself.
    pub fn of(verb: &Verb) -> Option<(&ReplicaName, Self)> {
        Some(match verb {
            Verb::Found { replica, record, level } => (replica, Self::Found(found(record, *level))),
            Verb::HandOver { leader, to, .. } => (leader, Self::HandOver(HandOver { to: Some(to.clone()) })),
            Verb::SetVoters { leader, voters, .. } => (leader, Self::SetVoters(SetVoters { voters: *voters })),
            Verb::Split { leader, at, .. } => (leader, Self::Split(*at)),
            Verb::Merge { leader, at, .. } => (leader, Self::Merge(*at)),
            Verb::Move { leader, range, to, .. } => {
                (leader, Self::MoveRange(MoveRange { range: *range, to: to.clone() }))
            }
            Verb::TakeBack { leader, range, .. } => (leader, Self::TakeBack(*range)),
            Verb::Activate { leader, level, .. } => (leader, Self::Activate(*level)),
            Verb::Retire { leader, .. } => (leader, Self::Retire),
            Verb::RestoreStep { leader, era, step, .. } => (leader, Self::RestoreStep(*era, step.clone())),
            Verb::Load { replica, era, source } => (replica, Self::Load(*era, *source)),
            Verb::StartReplica { .. }
            | Verb::StopReplica { .. }
            | Verb::RestartReplica { .. }
            | Verb::ReplaceReplica { .. }
            | Verb::SetVolumeAside { .. }
            | Verb::RecordFounders(_)
            | Verb::ConfirmFounding { .. }
            | Verb::ConfirmEnd { .. }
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
    pub async fn ask(&self, client: &Client) -> Result<(), client::Error> {
        match self {
            Self::Found(found) => client.found(found).await,
            Self::HandOver(hand_over) => client.hand_over(hand_over).await,
            Self::SetVoters(set) => client.set_voters(*set).await,
            Self::Split(at) => client.split(*at).await,
            Self::Merge(at) => client.merge(*at).await,
            Self::MoveRange(move_range) => client.move_range(move_range).await,
            Self::TakeBack(range) => client.take_back(*range).await,
            Self::Activate(level) => client.activate(*level).await,
            Self::Retire => client.retire().await,
            Self::RestoreStep(era, step) => client.restore_step(*era, step).await,
            Self::Load(era, source) => client.load(*era, *source).await,
        }
    }

    /// Calls a replica that runs in this process, as a simulated one does.
    ///
    /// # Errors
    /// When it refuses.
    pub async fn ask_here(self, replica: &impl Admin) -> Result<(), Refusal> {
        match self {
            Self::Found(found) => replica.found(found).await,
            Self::HandOver(hand_over) => replica.hand_over(hand_over).await,
            Self::SetVoters(set) => replica.set_voters(set).await,
            Self::Split(at) => replica.split(at).await,
            Self::Merge(at) => replica.merge(at).await,
            Self::MoveRange(move_range) => replica.move_range(move_range).await,
            Self::TakeBack(range) => replica.take_back(range).await,
            Self::Activate(level) => replica.activate(level).await,
            Self::Retire => replica.retire().await,
            Self::RestoreStep(era, step) => replica.restore_step(era, step).await,
            Self::Load(era, source) => replica.load(era, source).await,
        }
    }
}

fn found(record: &FoundingRecord, level: Level) -> Found {
    Found {
        founders: record.founders.clone(),
        voters: record.voters,
        ranges: record.ranges.iter().map(|(range, epoch)| OwnedRange { range: *range, epoch: *epoch }).collect(),
        level,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_leader_is_asked_for_a_move_and_nobody_for_a_process() {
        let (cell, to) = ("c0".parse().unwrap(), "c1".parse().unwrap());
        let leader: ReplicaName = "c0-2".parse().unwrap();
        let verb = Verb::Move { cell, leader: leader.clone(), range: KeyRange::ALL, to };
        let (asked, call) = Call::of(&verb).unwrap();
        assert_eq!(asked, &leader);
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
