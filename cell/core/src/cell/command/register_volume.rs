//! Giving a replica's new volume a node id that was never used before.

use std::collections::BTreeSet;

use cell_types::planted::{Planted, is_planted};
use cell_types::{BootCount, NodeId};

use crate::cell::stored::Registered;
use crate::record::RegisterVolume;
use crate::record::effect::Effect;
use crate::record::reply::{Rejection, Reply};
use crate::state::tables::Tables;

/// The limit of active volumes per slot: the one that serves, and those that have tried to join since. The server
/// retires a volume once another has replaced it.
const LIVE_PER_SLOT_MAX: usize = 16;

/// Retired volumes stay in the registry so that they can learn that they were replaced. This allows three a day for a
/// year.
const RETIRED_MAX: usize = 1_000;

/// Idempotent by volume id. A new volume may take an existing slot; a new slot only if the cell has too few replicas.
pub(crate) fn register_volume(tables: &mut Tables, effects: &mut Vec<Effect>, register: &RegisterVolume) -> Reply {
    let RegisterVolume { replica, volume } = register.clone();
    let cell = &mut tables.cell;
    if let Some(known) = cell.registry.iter().find(|registered| registered.volume == volume) {
        return if known.retired {
            Reply::Rejected(Rejection::NodeRetired)
        } else {
            Reply::Registered { node: known.node }
        };
    }
    if is_planted(Planted::WipedReplicaKeepsId)
        && let Some(known) = cell.registry.iter_mut().find(|known| known.replica == replica && !known.retired)
    {
        known.volume = volume;
        return Reply::Registered { node: known.node };
    }
    let live = || cell.registry.iter().filter(|registered| !registered.retired);
    let mut slots: BTreeSet<_> = live().map(|registered| &registered.replica).collect();
    slots.insert(&replica);
    if slots.len() > cell.settings.voters as usize {
        return Reply::Rejected(Rejection::TooManyReplicas);
    }
    if live().filter(|registered| registered.replica == replica).count() >= LIVE_PER_SLOT_MAX {
        return Reply::Rejected(Rejection::LimitReached("volumes per replica"));
    }
    let node = cell.next_node;
    cell.next_node = NodeId::new(node.get() + 1);
    cell.registry.push(Registered { node, replica, volume, boot: BootCount::new(0), retired: false });
    forget_oldest_retired(&mut cell.registry);
    effects.push(Effect::CellChanged);
    Reply::Registered { node }
}

fn forget_oldest_retired(registry: &mut Vec<Registered>) {
    if registry.iter().filter(|registered| registered.retired).count() > RETIRED_MAX
        && let Some(oldest) = registry.iter().position(|registered| registered.retired)
    {
        registry.remove(oldest);
    }
}

#[cfg(test)]
mod tests {
    use cell_types::VolumeId;

    use super::*;
    use crate::cell::stored::Setting;
    use crate::record::RetireNode;
    use crate::tests::test_cell::*;

    fn register(replica: &str, volume: u128) -> RegisterVolume {
        RegisterVolume { replica: replica.parse().unwrap(), volume: VolumeId::new(volume) }
    }

    fn node(id: u64) -> Reply {
        Reply::Registered { node: NodeId::new(id) }
    }

    #[test]
    fn a_new_volume_in_a_slot_gets_a_fresh_id_and_the_same_one_when_it_asks_again() {
        let mut cell = TestCell::new();
        assert_eq!(cell.apply(register("c0-1", 77)), node(4));
        assert_eq!(cell.take_effects(), ["cell changed"]);
        assert_eq!(cell.apply(register("c0-1", 77)), node(4));
        assert!(cell.take_effects().is_empty());
        assert_eq!(cell.apply(register("c0-1", 78)), node(5));
    }

    #[test]
    fn a_replaced_volume_is_rejected_and_ids_are_never_reused() {
        let mut cell = TestCell::new();
        cell.apply(register("c0-1", 77));
        assert_eq!(cell.apply(RetireNode { node: NodeId::new(4) }), Reply::Done);
        assert_eq!(cell.apply(register("c0-1", 77)), rejected(Rejection::NodeRetired));
        assert_eq!(cell.apply(register("c0-1", 78)), node(5));
    }

    #[test]
    fn an_extra_slot_is_refused_until_the_voter_count_is_raised() {
        let mut cell = TestCell::new();
        assert_eq!(cell.apply(register("c0-3", 9)), rejected(Rejection::TooManyReplicas));
        assert_eq!(cell.set(Setting::Voters(5)), Reply::Done);
        assert_eq!(cell.apply(register("c0-3", 9)), node(4));
    }

    #[test]
    fn one_slot_cannot_fill_the_registry() {
        let mut cell = TestCell::new();
        let last = (0..20).map(|n| cell.apply(register("c0-1", 100 + n))).last();
        assert_eq!(last, Some(rejected(Rejection::LimitReached("volumes per replica"))));
        assert_eq!(cell.state.registry().len(), 3 + LIVE_PER_SLOT_MAX - 1);
    }

    #[test]
    fn the_number_of_retired_volumes_is_bounded() {
        let mut cell = TestCell::new();
        for n in 0..RETIRED_MAX as u64 + 10 {
            assert_eq!(cell.apply(register("c0-1", 1_000 + u128::from(n))), node(4 + n));
            cell.apply(RetireNode { node: NodeId::new(4 + n) });
        }
        assert!(cell.state.registry().len() <= 3 + RETIRED_MAX + 1);
    }
}
