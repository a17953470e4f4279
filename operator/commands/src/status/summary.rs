//! The status of a cluster as both programs show it. Each fills this model from what it can see.

use cell_types::Level;
use operator_terminal::amount;

#[derive(Debug, Default)]
pub struct Summary {
    pub cluster: String,
    /// `None` if the cluster is ready.
    pub why_not_ready: Option<String>,
    /// Why all other fields may be outdated.
    pub stale: Option<String>,
    pub conditions: Vec<Condition>,
    pub backup: Option<Backup>,
    /// The latest one.
    pub restore: Option<Restore>,
    pub cold: Option<Cold>,
    pub capacity: Option<Capacity>,
    /// The desired number of cells, and the reason.
    pub autoscaling: Option<(i64, String)>,
    /// The active feature level, and the state of an upgrade that is not finalized.
    pub level: Option<(Level, Option<String>)>,
    /// Lines about what only one executor has.
    pub notes: Vec<String>,
    /// Cells, replicas, ranges and moves, in the detail that the executor knows.
    pub tables: Vec<Vec<String>>,
}

#[derive(Debug)]
pub struct Condition {
    pub kind: String,
    pub holds: bool,
    pub reason: String,
    pub message: String,
}

#[derive(Debug)]
pub struct Backup {
    pub store: String,
    pub restorable_from: Option<String>,
    pub last_verified: Option<String>,
}

#[derive(Debug)]
pub struct Restore {
    pub era: u64,
    pub cells: Vec<String>,
    pub phase: String,
    pub message: String,
    pub empty_ranges: Vec<String>,
}

#[derive(Debug)]
pub struct Cold {
    pub store: String,
    pub messages: u64,
    pub bytes: u64,
}

/// Of the fullest cell.
#[derive(Debug)]
pub struct Capacity {
    pub used: f64,
    pub bound_by: String,
    pub cell: String,
    pub cells_needed: i64,
    pub full_in_days: Option<f64>,
    pub message: Option<String>,
}

impl Summary {
    pub fn is_ready(&self) -> bool {
        self.why_not_ready.is_none() && self.stale.is_none()
    }

    /// The verdict with the problems and settings, and then the tables.
    pub fn sections(self) -> Vec<Vec<String>> {
        let verdict = self.why_not_ready.as_ref().map_or_else(|| "ready".to_owned(), |why| format!("not ready: {why}"));
        let (headline, mut lines) = match &self.stale {
            Some(why) => {
                (format!("status is stale: {why}"), vec![format!("last reported, and possibly outdated: {verdict}")])
            }
            None => (verdict, Vec::new()),
        };
        let mut conditions = Vec::from_iter(self.conditions.iter().filter(|condition| self.is_noteworthy(condition)));
        // A guest says so first.
        conditions.sort_by_key(|condition| condition.kind != "Owner");
        for Condition { kind, holds, message, .. } in conditions {
            lines.push(format!("{}{kind}: {message}", if *holds { "" } else { "Not " }));
        }
        lines.extend(self.backup.map(Backup::line));
        lines.extend(self.restore.into_iter().flat_map(Restore::lines));
        lines.extend(self.cold.map(|cold| amount::sealed(cold.messages, cold.bytes, &cold.store)));
        lines.extend(self.capacity.into_iter().flat_map(Capacity::lines));
        lines.extend(self.autoscaling.map(|(cells, why)| format!("autoscaling: desired cells: {cells}; {why}")));
        lines.extend(self.level.map(|(level, upgrade)| format!("feature level {level}{}", after("; ", upgrade))));
        let lines = lines.into_iter().chain(self.notes).map(|line| format!("  {line}"));
        let summary = [format!("cluster {}: {headline}", self.cluster)].into_iter().chain(lines).collect();
        [summary].into_iter().chain(self.tables).collect()
    }

    /// Most conditions are omitted while they are in their normal state.
    fn is_noteworthy(&self, condition: &Condition) -> bool {
        let is_unusual = match condition.kind.as_str() {
            "Ready" | "Owner" | "Wiped" | "GatewaysReady" => true,
            "BackedUp" => self.backup.is_some(),
            "BackendActive" | "AttachmentsOwned" | "ColdStorageHealthy" => !condition.holds,
            "KeysInSync" => condition.reason != "KeysLoaded",
            "MutualTls" => condition.reason != "TlsRequired",
            _ => condition.holds,
        };
        is_unusual && self.why_not_ready.as_ref() != Some(&condition.message)
    }
}

impl Backup {
    fn line(self) -> String {
        let (from, verified) =
            (after(", restorable from ", self.restorable_from), after(", last verified ", self.last_verified));
        format!("backup store {}{from}{verified}", self.store)
    }
}

impl Restore {
    fn lines(self) -> impl Iterator<Item = String> {
        let message = if self.message.is_empty() { self.message } else { format!(" ({})", self.message) };
        let line = format!("restore of {} in era {}: {}{message}", self.cells.join(", "), self.era, self.phase);
        [line].into_iter().chain(self.empty_ranges.into_iter().map(|range| format!("  {range} had no copy")))
    }
}

impl Capacity {
    fn lines(self) -> impl Iterator<Item = String> {
        let bound = format!("{} in {}", self.bound_by, self.cell);
        let summary = amount::capacity(self.used, &bound, self.cells_needed, self.full_in_days);
        [summary].into_iter().chain(self.message).map(|line| format!("capacity: {line}"))
    }
}

fn after(words: &str, text: Option<String>) -> String {
    text.map(|text| format!("{words}{text}")).unwrap_or_default()
}
