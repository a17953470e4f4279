//! A cell's replicated log, from which the registry and the membership are derived.

use std::fmt;

use super::Safeguard;

pub type NodeId = u8;

/// Real volume IDs are random and never repeat. The model counts up.
pub type VolumeId = u8;

/// The index of a slot in the cell: `c0-0`, `c0-1` or `c0-2`.
pub type Slot = usize;

pub const SLOTS: usize = 3;

/// A set of node IDs that is cheap to copy and hash.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct Nodes(u8);

impl Nodes {
    pub fn contains(self, node: NodeId) -> bool {
        self.0 & (1 << node) != 0
    }

    pub fn with(self, node: NodeId) -> Self {
        Self(self.0 | 1 << node)
    }

    pub fn without(self, node: NodeId) -> Self {
        Self(self.0 & !(1 << node))
    }

    pub fn and(self, others: Self) -> Self {
        Self(self.0 | others.0)
    }

    pub fn iter(self) -> impl Iterator<Item = NodeId> {
        (0..8).filter(move |node| self.contains(*node))
    }

    fn is_majority_of(self, voters: Self) -> bool {
        (self.0 & voters.0).count_ones() > voters.0.count_ones() / 2
    }
}

impl FromIterator<NodeId> for Nodes {
    fn from_iter<I: IntoIterator<Item = NodeId>>(nodes: I) -> Self {
        nodes.into_iter().fold(Self::default(), Self::with)
    }
}

impl fmt::Debug for Nodes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.iter()).finish()
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct Membership {
    pub voters: Nodes,
    /// The old voters during a joint change. A majority of them must also agree.
    pub before: Option<Nodes>,
    pub learners: Nodes,
}

impl Membership {
    pub fn all_voters(&self) -> Nodes {
        self.voters.and(self.before.unwrap_or_default())
    }

    pub fn members(&self) -> Nodes {
        self.all_voters().and(self.learners)
    }

    /// The joint configuration that starts a change to these voters.
    pub fn joint(&self, voters: Nodes) -> Self {
        Self { before: Some(self.voters), ..self.uniform(voters) }
    }

    /// The uniform configuration with these voters. Former voters become learners.
    pub fn uniform(&self, voters: Nodes) -> Self {
        let learners = self.members().iter().filter(|node| !voters.contains(*node)).collect();
        Self { voters, before: None, learners }
    }

    pub fn is_quorum(&self, nodes: Nodes) -> bool {
        nodes.is_majority_of(self.voters) && self.before.is_none_or(|before| nodes.is_majority_of(before))
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Command {
    /// A leader's first entry.
    Blank,
    RegisterVolume {
        slot: Slot,
        volume: VolumeId,
    },
    RetireNode(NodeId),
    ChangeMembership(Membership),
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct Entry {
    pub term: u8,
    pub command: Command,
}

impl fmt::Debug for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {:?}", self.term, self.command)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Registered {
    pub node: NodeId,
    pub slot: Slot,
    pub volume: VolumeId,
    pub retired: bool,
}

/// The effective membership: the last one in the log, committed or not. Without one, there are no voters.
pub fn membership(log: &[Entry]) -> Membership {
    let changed = log.iter().rev().find_map(|entry| match entry.command {
        Command::ChangeMembership(membership) => Some(membership),
        _ => None,
    });
    changed.unwrap_or_default()
}

/// Computes the registry from the applied entries, like `register_volume` and `retire_node`.
pub fn registry(applied: &[Entry], without: Option<Safeguard>) -> Vec<Registered> {
    let initial_member = |slot| Registered { node: slot as NodeId + 1, slot, volume: slot as VolumeId, retired: false };
    let mut registry: Vec<_> = (0..SLOTS).map(initial_member).collect();
    for entry in applied {
        match entry.command {
            Command::RegisterVolume { slot, volume } => {
                let is_known = registry.iter().any(|known| known.volume == volume);
                if is_known && without != Some(Safeguard::OncePerVolume) {
                    continue;
                }
                let node = match without {
                    Some(Safeguard::FreshNodeIds) => slot as NodeId + 1,
                    _ => registry.len() as NodeId + 1,
                };
                registry.push(Registered { node, slot, volume, retired: false });
            }
            Command::RetireNode(node) => {
                registry.iter_mut().filter(|known| known.node == node).for_each(|known| known.retired = true);
            }
            Command::Blank | Command::ChangeMembership(_) => {}
        }
    }
    registry
}
