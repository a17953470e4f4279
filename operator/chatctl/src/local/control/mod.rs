//! The control socket in the data directory, through which other commands request changes from a running `up`. A
//! request and its response are one line of JSON each. Only `up` changes the desired state.

mod call;
mod listen;
mod path;

use cell_types::{CellName, Era, KeyRange};
use serde::{Deserialize, Serialize};

use planner::range_text;
use planner::restore::Order;

pub(crate) use call::{Error, call};
pub(crate) use listen::{Call, Control};

/// The maximum length of a request or response. A plan of a thousand actions fits.
const LINE_LEN_MAX: u64 = 1 << 20;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "request", rename_all = "camelCase")]
pub(crate) enum Request {
    /// Sets the number of cells.
    Scale { cells: u32 },
    /// Moves all ranges off a cell and keeps it empty.
    Drain { cell: CellName },
    /// Lets a drained cell accept ranges again.
    Undrain { cell: CellName },
    /// Restores cells, in at least this era. The caller has checked the sources.
    Restore { order: Order, era: Era },
    Move {
        #[serde(with = "range_text")]
        range: KeyRange,
        to: CellName,
    },
    /// Starts a one-time rebalance.
    Rebalance,
    /// Cancels the rebalance.
    CancelRebalance,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "answer", rename_all = "camelCase")]
pub(crate) enum Response {
    /// The request is persisted and will be carried out.
    Accepted {
        /// Descriptions of the actions that start immediately.
        actions: Vec<String>,
    },
    /// Nothing has changed.
    Refused { why: String },
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_are_readable_on_the_wire() {
        let to = "c1".parse().unwrap();
        let request = Request::Move { range: "0-10000000000000000".parse().unwrap(), to };
        let text = r#"{"request":"move","range":"0000000000000000-10000000000000000","to":"c1"}"#;
        assert_eq!(serde_json::to_string(&request).unwrap(), text);
        assert_eq!(serde_json::from_str::<Request>(text).unwrap(), request);
        assert_eq!(serde_json::to_string(&Request::Rebalance).unwrap(), r#"{"request":"rebalance"}"#);
        assert!(serde_json::from_str::<Request>(r#"{"request":"scale","cells":-1}"#).is_err());
    }
}
