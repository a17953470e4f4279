//! The cell's replicas and their volumes, with Raft's elections, replication and commits.

use std::mem::replace;

use super::log::{Command, Entry, Membership, NodeId, Nodes, SLOTS, Slot, VolumeId, membership};

/// A volume, and the replica on it while it is mounted.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Volume {
    pub id: VolumeId,
    /// `None` if the volume is empty, and its replica is asking to join.
    pub node: Option<NodeId>,
    pub term: u8,
    /// Whether it considers itself the leader. A later term may have another one.
    pub leads: bool,
    pub log: Vec<Entry>,
    /// The number of entries that it knows to be committed.
    committed: usize,
}

impl Volume {
    pub fn empty(id: VolumeId) -> Self {
        Self { id, node: None, term: 0, leads: false, log: Vec::new(), committed: 0 }
    }

    pub fn applied(&self) -> &[Entry] {
        &self.log[..self.committed]
    }

    pub fn propose(&mut self, command: Command) {
        self.log.push(Entry { term: self.term, command });
    }

    /// Proposes a command at most once per term. On a repeated request, the leader waits for its first proposal.
    pub fn propose_once(&mut self, command: Command) {
        if !self.log.contains(&Entry { term: self.term, command }) {
            self.propose(command);
        }
    }

    /// How up to date the log is, for Raft's election restriction.
    fn progress(&self) -> (u8, usize) {
        (self.log.last().map_or(0, |entry| entry.term), self.log.len())
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Cell {
    pub mounted: [Volume; SLOTS],
    /// The volume that was lost last.
    pub lost: Option<Volume>,
    pub next_volume: VolumeId,
    /// The longest log that any leader has committed.
    pub committed: Vec<Entry>,
}

impl Cell {
    /// Creates a cell of nodes 1 to 3, with its leader in this slot.
    pub fn bootstrapped(leader: Slot) -> Self {
        let initial_members = Membership::default().uniform((1..=SLOTS as NodeId).collect());
        let log = vec![Entry { term: 1, command: Command::ChangeMembership(initial_members) }];
        let initial_member = |slot| Volume {
            id: slot as VolumeId,
            node: Some(slot as NodeId + 1),
            term: 1,
            leads: slot == leader,
            committed: log.len(),
            log: log.clone(),
        };
        Self {
            mounted: [0, 1, 2].map(initial_member),
            lost: None,
            next_volume: SLOTS as VolumeId,
            committed: log.clone(),
        }
    }

    /// Mounts an empty volume and returns the old one.
    pub fn replace_volume(&mut self, slot: Slot) -> Volume {
        let empty = Volume::empty(self.next_volume);
        self.next_volume += 1;
        replace(&mut self.mounted[slot], empty)
    }

    /// The running nodes among `nodes` that satisfy `accepts`.
    fn reachable(&self, nodes: Nodes, accepts: impl Fn(&Volume) -> bool) -> Nodes {
        let running = self.mounted.iter().filter(|volume| accepts(volume)).filter_map(|volume| volume.node);
        running.filter(|node| nodes.contains(*node)).collect()
    }

    /// The minimal sets of nodes that would elect this replica.
    pub fn electors(&self, slot: Slot) -> Vec<Nodes> {
        let candidate = &self.mounted[slot];
        let membership = membership(&candidate.log);
        let Some(own) = candidate.node.filter(|own| membership.all_voters().contains(*own)) else { return Vec::new() };
        let willing = self.reachable(membership.all_voters(), |voter| voter.progress() <= candidate.progress());
        let others: Vec<_> = willing.without(own).iter().collect();
        let sets = (0..1_u8 << others.len()).map(|chosen| {
            let chosen = others.iter().enumerate().filter(|(index, _)| chosen & 1 << index != 0);
            chosen.map(|(_, node)| *node).collect::<Nodes>().with(own)
        });
        let is_smallest = |nodes: &Nodes| {
            let can_spare = |node| node != own && membership.is_quorum(nodes.without(node));
            membership.is_quorum(*nodes) && !nodes.iter().any(can_spare)
        };
        sets.filter(is_smallest).collect()
    }

    pub fn elect(&mut self, slot: Slot, by: Nodes) {
        let mut electors: Vec<_> =
            self.mounted.iter_mut().filter(|volume| volume.node.is_some_and(|node| by.contains(node))).collect();
        let term = electors.iter().map(|volume| volume.term).max().unwrap_or(0) + 1;
        for volume in &mut electors {
            volume.term = term;
            volume.leads = false;
        }
        self.mounted[slot].leads = true;
        self.mounted[slot].propose(Command::Blank);
    }

    /// A leader sends its whole log to another member, which accepts it unless it knows a later term.
    pub fn append(&mut self, leader: Slot, to: Slot) {
        let Volume { term, log, .. } = self.mounted[leader].clone();
        let follower = &mut self.mounted[to];
        let is_member = follower.node.is_some_and(|node| membership(&log).members().contains(node));
        if is_member && follower.term <= term {
            (follower.term, follower.leads, follower.log) = (term, false, log);
            self.commit(leader);
            self.mounted[to].committed = self.mounted[leader].committed;
        }
    }

    /// Commits the entries that a quorum has received from this leader in its own term.
    fn commit(&mut self, slot: Slot) {
        let leader = &self.mounted[slot];
        let membership = membership(&leader.log);
        let is_committed = |end: &usize| {
            let log = &leader.log[..*end];
            let has = |volume: &Volume| volume.term == leader.term && volume.log.starts_with(log);
            log[end - 1].term == leader.term && membership.is_quorum(self.reachable(membership.all_voters(), has))
        };
        let Some(end) = (leader.committed + 1..=leader.log.len()).rev().find(is_committed) else { return };
        if leader.log[..end].starts_with(&self.committed) {
            self.committed = leader.log[..end].to_vec();
        }
        self.mounted[slot].committed = end;
    }

    /// Whether a quorum still follows this leader.
    pub fn can_commit(&self, leader: &Volume) -> bool {
        let membership = membership(&leader.log);
        let follows = |voter: &Volume| voter.term <= leader.term;
        leader.leads && membership.is_quorum(self.reachable(membership.all_voters(), follows))
    }
}
