//! `restore CELL...`: the flags, and the checks that precede a restore request. The caller stores the request.

use std::collections::BTreeMap;
use std::str::FromStr;

use cell_types::restore::LoadSource;
use cell_types::{CellName, KeyRange, ReplicaName, Timestamp};
use clap::Args;
use operator_admin_bridge::{CheckedOrder, check_order};
use planner::restore::{Order, Refusal, Source};
use planner::{Desired, Observed};

use crate::Cells;

#[derive(Debug, Clone, Default, Args)]
pub struct RestoreFlags {
    /// What to restore from; may repeat. A replica counts for its cell, `backup` or `nothing` for the others [default: backup]
    #[arg(long, value_name = "backup|REPLICA|nothing")]
    pub from: Vec<Origin>,
    /// Restore the backup up to this time (RFC 3339, such as 2027-01-04T12:00:00Z) [default: everything that is stored]
    #[arg(long, value_name = "TIME", value_parser = time)]
    pub at: Option<Timestamp>,
    /// Let this range start empty if no copy of it is left; may repeat
    #[arg(long, value_name = "RANGE")]
    pub empty: Vec<KeyRange>,
    /// Let every range of which no copy is left start empty, instead of failing
    #[arg(long)]
    pub allow_empty: bool,
    /// Continue even if the erasures and revocations from after the restore point cannot be read; you must repeat them yourself
    #[arg(long)]
    pub skip_erasures: bool,
    /// Print each cell's restore point and any range without a copy, and change nothing
    #[arg(long)]
    pub dry_run: bool,
    /// Return once the request is accepted
    #[arg(long)]
    pub no_wait: bool,
}

/// A value of `--from`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Origin {
    Backup,
    Nothing,
    Replica(ReplicaName),
}

/// Flags that contradict each other.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum UsageError {
    #[error("--from cannot be both `backup` and `nothing`")]
    BackupAndNothing,
    #[error("--from {0} is not a replica of a cell that is being restored")]
    OtherCell(ReplicaName),
    #[error("--from names two replicas of {0}")]
    TwoReplicas(CellName),
    #[error("--at applies only to cells that are restored from the backup")]
    TimeWithoutBackup,
}

impl RestoreFlags {
    /// # Errors
    /// If the flags contradict each other or the cells.
    pub fn order(&self, cells: &[CellName]) -> Result<Order, UsageError> {
        let default = match (self.from.contains(&Origin::Backup), self.from.contains(&Origin::Nothing)) {
            (true, true) => return Err(UsageError::BackupAndNothing),
            (false, true) => Source::Nothing,
            (_, false) => Source::Backup { at: self.at },
        };
        let mut sources: BTreeMap<_, _> = cells.iter().map(|cell| (cell.clone(), default.clone())).collect();
        for origin in &self.from {
            let Origin::Replica(replica) = origin else { continue };
            let cell = replica.cell().filter(|cell| cells.contains(cell));
            let cell = cell.ok_or_else(|| UsageError::OtherCell(replica.clone()))?;
            let earlier = sources.insert(cell.clone(), Source::Replica(replica.clone()));
            if matches!(earlier, Some(Source::Replica(other)) if other != *replica) {
                return Err(UsageError::TwoReplicas(cell));
            }
        }
        if self.at.is_some() && !sources.values().any(|source| matches!(source, Source::Backup { .. })) {
            return Err(UsageError::TimeWithoutBackup);
        }
        Ok(self.order_of(sources))
    }

    /// The restore request for these sources, with the options from the flags.
    pub fn order_of(&self, cells: BTreeMap<CellName, Source>) -> Order {
        let Self { allow_empty, skip_erasures, .. } = *self;
        Order { cells, allow_empty, empty: self.empty.clone(), skip_erasures, even_if_serving: false }
    }
}

impl FromStr for Origin {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text {
            "backup" => Ok(Self::Backup),
            "nothing" => Ok(Self::Nothing),
            _ => {
                let replica = text.parse().ok().filter(|replica: &ReplicaName| replica.cell().is_some());
                replica.map(Self::Replica).ok_or("expected `backup`, `nothing`, or a replica such as c0-1")
            }
        }
    }
}

/// Inspects the source of each named cell through one of its replicas. Changes nothing.
///
/// # Errors
/// If the request cannot be carried out.
pub async fn check(
    cells: &impl Cells,
    desired: &Desired,
    observed: &Observed,
    order: &Order,
) -> Result<CheckedOrder, Refusal> {
    let inspect = |replica: ReplicaName, source: LoadSource| async move {
        let client = cells.client(&replica).ok_or_else(|| format!("{replica} does not respond"))?;
        client.inspect(source).await.map_err(crate::reason)
    };
    check_order(desired, observed, order, crate::now().as_millis() / 1_000, inspect).await
}

fn time(text: &str) -> Result<Timestamp, String> {
    operator_terminal::time::parse(text).map(Timestamp::from_millis)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sources(from: &[&str], at: Option<u64>) -> Result<Vec<Source>, UsageError> {
        let from = from.iter().map(|origin| origin.parse().unwrap()).collect();
        let flags = RestoreFlags { from, at: at.map(Timestamp::from_millis), ..RestoreFlags::default() };
        Ok(flags.order(&["c0", "c1"].map(|cell| cell.parse().unwrap()))?.cells.into_values().collect())
    }

    #[test]
    fn a_replica_applies_to_its_cell_and_a_keyword_to_the_rest() {
        let replica = Source::Replica("c1-2".parse().unwrap());
        let backup = Source::Backup { at: Some(Timestamp::from_millis(7)) };
        assert_eq!(sources(&["c1-2"], Some(7)), Ok(vec![backup, replica.clone()]));
        assert_eq!(sources(&["c1-2", "nothing"], None), Ok(vec![Source::Nothing, replica]));
    }

    #[test]
    fn contradictions_are_refused() {
        assert_eq!(sources(&["backup", "nothing"], None), Err(UsageError::BackupAndNothing));
        assert_eq!(sources(&["c2-0"], None), Err(UsageError::OtherCell("c2-0".parse().unwrap())));
        assert_eq!(sources(&["c1-0", "c1-1"], None), Err(UsageError::TwoReplicas("c1".parse().unwrap())));
        assert_eq!(sources(&["nothing"], Some(7)), Err(UsageError::TimeWithoutBackup));
        assert!("tape".parse::<Origin>().is_err());
    }
}
