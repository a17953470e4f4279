//! Bootstrap: the first command of a cell.

use std::collections::BTreeSet;

use cell_types::{BootCount, NodeId};

use super::change_setting::is_voter_count;
use crate::cell::stored::{Identity, Registered};
use crate::record::Bootstrap;
use crate::record::effect::Effect;
use crate::record::reply::{Rejection, Reply};
use crate::state::tables::Tables;

/// Applied once. A repeat changes nothing, whichever replica proposes it.
pub(crate) fn bootstrap(tables: &mut Tables, effects: &mut Vec<Effect>, request: &Bootstrap) -> Reply {
    let cell = &mut tables.cell;
    if cell.identity.is_some() {
        return Reply::Done;
    }
    if !is_voter_count(request.voters) || !is_consistent(request) {
        return Reply::Rejected(Rejection::BadSetting);
    }
    let Bootstrap { cluster, cell: name, incarnation, ranges, initial_members, voters } = request.clone();
    cell.identity = Some(Identity { cluster, cell: name, incarnation });
    cell.ranges = ranges;
    cell.ranges.sort();
    cell.settings.voters = voters;
    cell.registry = initial_members
        .into_iter()
        .map(|(replica, volume, node)| Registered { node, replica, volume, boot: BootCount::new(0), retired: false })
        .collect();
    cell.registry.sort_by_key(|registered| registered.node);
    let last = cell.registry.last().map_or(0, |registered| registered.node.get());
    cell.next_node = NodeId::new(last + 1);
    effects.push(Effect::CellChanged);
    Reply::Done
}

/// Checks that no slot, volume or node appears twice, and that the ranges do not overlap.
fn is_consistent(request: &Bootstrap) -> bool {
    let slots: BTreeSet<_> = request.initial_members.iter().map(|(replica, _, _)| replica).collect();
    let volumes: BTreeSet<_> = request.initial_members.iter().map(|(_, volume, _)| volume).collect();
    let nodes: BTreeSet<_> = request.initial_members.iter().map(|(_, _, node)| node).collect();
    let mut ranges: Vec<_> = request.ranges.iter().map(|(range, _)| *range).collect();
    ranges.sort();
    let is_disjoint = ranges.windows(2).all(|pair| pair[0].end() <= u128::from(pair[1].start().get()));
    [slots.len(), volumes.len(), nodes.len()].iter().all(|len| *len == request.initial_members.len())
        && !nodes.contains(&NodeId::new(u64::MAX))
        && is_disjoint
}

#[cfg(test)]
mod tests {
    use cell_types::{Epoch, KeyRange, PlacementKey};

    use super::*;
    use crate::Command;
    use crate::tests::test_cell::*;

    fn all() -> Bootstrap {
        let Command::Bootstrap(request) = bootstrap_command(vec![(KeyRange::ALL, Epoch::new(1))]) else {
            panic!("not Found")
        };
        request
    }

    #[test]
    fn bootstrap_sets_the_identity_and_the_ranges() {
        let mut cell = TestCell::empty();
        assert!(cell.state.identity().is_none());
        assert_eq!(cell.apply(all()), Reply::Done);
        assert_eq!(cell.take_effects(), ["cell changed"]);
        assert_eq!(cell.state.identity().unwrap().cell.as_str(), "c0");
        assert_eq!(cell.state.ranges(), [(KeyRange::ALL, Epoch::new(1))]);
        assert_eq!(cell.state.registry().len(), 3);
        assert_eq!(cell.state.next_node(), NodeId::new(4));
    }

    #[test]
    fn a_second_bootstrap_changes_nothing_even_with_other_arguments() {
        let mut cell = TestCell::new();
        assert_eq!(cell.apply(Bootstrap { voters: 5, ranges: Vec::new(), ..all() }), Reply::Done);
        assert!(cell.take_effects().is_empty());
        assert_eq!(cell.state.settings().voters, 3);
    }

    #[test]
    fn an_inconsistent_bootstrap_is_refused() {
        let half = (KeyRange::new(PlacementKey::new(0), 1 << 63).unwrap(), Epoch::new(1));
        let overlapping = Bootstrap { ranges: vec![half, (KeyRange::ALL, Epoch::new(1))], ..all() };
        let twice = Bootstrap { initial_members: [all().initial_members, all().initial_members].concat(), ..all() };
        for request in [Bootstrap { voters: 2, ..all() }, overlapping, twice] {
            assert_eq!(TestCell::empty().apply(request), rejected(Rejection::BadSetting));
        }
    }
}
