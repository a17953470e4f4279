//! A request to restore cells, as a `ChatCell` carries it, and the operator's response.

use cell_types::Timestamp;
use k8s_openapi::jiff;
use planner::restore::{Order, Source};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

const BACKUP: &str = "backup";
const NOTHING: &str = "nothing";

/// A request to restore cells that have lost their data.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RestoreRequest {
    /// The cells to restore.
    #[schemars(length(min = 1, max = 10_000))]
    pub cells: Vec<RestoredCell>,
    /// Restores from the backup to this RFC 3339 time. Default: everything that is stored.
    pub at: Option<String>,
    /// Lets ranges of which no copy is left start empty. Default: false.
    pub allow_empty: Option<bool>,
    /// Lets only these ranges start empty, written as in `status.restore.emptyRanges`. Default: none.
    #[schemars(length(max = 1000))]
    pub empty: Option<Vec<String>>,
    /// Continues even if the erasures and revocations from after the restore point cannot be read. Default: false.
    pub skip_erasures: Option<bool>,
    /// Only checks the request, and reports the result in `status.request.report`. Default: false.
    pub dry_run: Option<bool>,
}

/// One cell of a restore.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RestoredCell {
    /// Name of the cell, for example `c1`.
    pub name: String,
    /// Source of its data: `backup`, `nothing`, or one of its replicas, for example `c1-2`.
    pub from: String,
}

/// The operator's response to the last `spec.restore`. If it has neither `era` nor `report`, the
/// request was refused, and `status.notRecovered` gives the reason.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Response {
    /// The `metadata.generation` that contained the request.
    pub generation: i64,
    /// Era of the restore that the request started. The ChatCluster's `status.restore` shows its progress.
    pub era: Option<i64>,
    /// Result of a dry run.
    pub report: Option<String>,
}

/// A field of a request has an invalid value.
#[derive(Debug, thiserror::Error)]
#[error("spec.restore.{field}: `{value}` is not {expected}")]
pub struct Error {
    field: &'static str,
    value: String,
    expected: &'static str,
}

impl RestoreRequest {
    /// The request for an order on the cluster's own store.
    pub fn of(order: &Order) -> Self {
        let mut request = Self {
            allow_empty: Some(order.allow_empty),
            empty: (!order.empty.is_empty()).then(|| order.empty.iter().map(ToString::to_string).collect()),
            skip_erasures: order.skip_erasures.then_some(true),
            ..Self::default()
        };
        for (cell, source) in &order.cells {
            let from = match source {
                Source::Backup { at } | Source::OtherStore { at } => {
                    request.at = at.map(planner::view::time);
                    BACKUP.to_owned()
                }
                Source::Replica(replica) => replica.to_string(),
                Source::Nothing => NOTHING.to_owned(),
            };
            request.cells.push(RestoredCell { name: cell.to_string(), from });
        }
        request
    }

    /// # Errors
    /// If a name or the time is invalid.
    pub fn order(&self) -> Result<Order, Error> {
        let invalid = |field, value: &str, expected| Error { field, value: value.to_owned(), expected };
        let time = |text: &str| parse_time(text).ok_or_else(|| invalid("at", text, "an RFC 3339 time after 1970"));
        let at = self.at.as_deref().map(time).transpose()?;
        let range = |text: &String| text.parse().map_err(|_| invalid("empty", text, "a range"));
        let mut order = Order {
            allow_empty: self.allow_empty == Some(true),
            empty: self.empty.iter().flatten().map(range).collect::<Result<_, _>>()?,
            skip_erasures: self.skip_erasures == Some(true),
            ..Order::default()
        };
        for RestoredCell { name, from } in &self.cells {
            let cell = name.parse().map_err(|_| invalid("cells", name, "the name of a cell"))?;
            let source = match from.as_str() {
                BACKUP => Source::Backup { at },
                NOTHING => Source::Nothing,
                replica => {
                    let replica = replica.parse::<cell_types::ReplicaName>().ok();
                    let replica = replica.filter(|replica| replica.cell().as_ref() == Some(&cell));
                    let expected = "`backup`, `nothing` or a replica of its cell";
                    Source::Replica(replica.ok_or_else(|| invalid("cells", from, expected))?)
                }
            };
            order.cells.insert(cell, source);
        }
        Ok(order)
    }
}

fn parse_time(text: &str) -> Option<Timestamp> {
    let millis = text.parse::<jiff::Timestamp>().ok()?.as_millisecond();
    u64::try_from(millis).ok().map(Timestamp::from_millis)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_carries_the_whole_order_and_names_an_invalid_value() {
        let at = Some(Timestamp::from_millis(1_800_000_000_123));
        let sources =
            [("c0", Source::Backup { at }), ("c1", Source::Replica("c1-2".parse().unwrap())), ("c2", Source::Nothing)];
        let cells = sources.map(|(cell, source)| (cell.parse().unwrap(), source)).into();
        let order = Order { cells, allow_empty: true, ..Order::default() };
        let mut request = RestoreRequest::of(&order);
        assert_eq!(request.order().unwrap(), order);

        request.cells[0].from = "c1-2".to_owned();
        assert!(request.order().unwrap_err().to_string().contains("`c1-2` is not"));
    }
}
