//! Why a cell has no known leader with a quorum. A replica that did not answer may be healthy, so its silence proves
//! nothing about its cell.

use cell_types::{CellName, ReplicaName};

use crate::observed::{ObservedCell, Process, Slot};

impl ObservedCell {
    /// Names the replicas that did not answer, if the cell may have a leader with a quorum among or with them.
    pub(crate) fn silence(&self) -> Option<String> {
        let is_silent = |slot: &Slot| slot.status.is_none() && slot.process == Process::Running && !slot.lost;
        let silent: Vec<&str> =
            self.slots.iter().filter(|(_, slot)| is_silent(slot)).map(|(name, _)| name.as_str()).collect();
        let is_among = |replica: &ReplicaName| silent.contains(&replica.as_str());
        let voters = self.statuses().map(|(_, status)| status.voters.len()).max().filter(|voters| *voters > 0);
        let (voters, answered) = (voters.unwrap_or(self.slots.len()), self.statuses().count());
        let decide_the_majority = 2 * answered <= voters && 2 * (answered + silent.len()) > voters;
        let include_the_leader = self.statuses().any(|(_, status)| status.leader.as_ref().is_some_and(is_among));
        (self.elected_leader().is_none() && (decide_the_majority || include_the_leader) && !silent.is_empty())
            .then(|| format!("{} did not answer", silent.join(", ")))
    }

    /// A sentence for a cell of which no replica has reported that it leads.
    pub fn why_leaderless(&self, name: &CellName) -> String {
        let failure = self.slots.iter().find_map(|(replica, slot)| Some((replica, slot.failure.as_ref()?)));
        match (self.silence(), failure) {
            (Some(silence), _) => format!("the state of {name} is unknown: {silence}"),
            (None, Some((replica, why))) => format!("{name} has no leader: {replica} has failed: {why}"),
            (None, None) => format!("{name} has no leader"),
        }
    }
}
