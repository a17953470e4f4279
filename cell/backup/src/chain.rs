//! Selects the objects that restore a cell: a base, and log objects that continue it without a gap.

use cell_types::{CellName, Timestamp};

use crate::catalog::{Base, Catalog, CellObjects};
use crate::name::{BaseName, LogName};
use crate::summary::rfc3339;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Target {
    /// Everything that is stored of the newest era with a base.
    Newest,
    /// The last entry whose log time is not later than this, in the era that was current then.
    At(Timestamp),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Chain {
    pub base: BaseName,
    /// The number of listed chunks. Read as many as `done` states, so that a missing last chunk is noticed.
    pub chunks: u32,
    /// In order. An object can repeat entries of the base or of its predecessor, which the reader skips. With
    /// [`Target::At`], the last one can end with entries that are later than the target.
    pub logs: Vec<LogName>,
    /// The empty log objects along the chain. A restore does not need them.
    pub heartbeats: Vec<LogName>,
    /// The index of the last entry in the chain's objects.
    pub last_index: u64,
    /// The log time until which the chain has every entry. With [`Target::At`], it is the target.
    pub stored_until: Timestamp,
    pub base_bytes: u64,
    pub log_bytes: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("the store has no complete base of cell {cell}")]
    NoBase { cell: CellName },
    #[error("{name} is missing")]
    MissingChunk { name: String },
    #[error(
        "the backup has a gap: the entries {first} to {last} are missing between {after} and {before}; \
         the cell can be restored until {}", rfc3339(*stored_until)
    )]
    Gap { first: u64, last: u64, after: String, before: String, stored_until: Timestamp },
    #[error("{} is outside what is stored: the backup of cell {cell} begins at {}", rfc3339(*at), rfc3339(*from))]
    TooEarly { cell: CellName, at: Timestamp, from: Timestamp },
    #[error("{} is outside what is stored: the backup of cell {cell} ends at {}", rfc3339(*at), rfc3339(*until))]
    TooLate { cell: CellName, at: Timestamp, until: Timestamp },
}

impl Catalog {
    pub fn chain(&self, cell: &CellName, target: Target) -> Result<Chain, Error> {
        let no_base = || Error::NoBase { cell: cell.clone() };
        let objects = self.cells.get(cell).ok_or_else(no_base)?;
        let from = objects.done_bases().map(|base| base.name.time).min().ok_or_else(no_base)?;
        let at = match target {
            Target::Newest => Timestamp::MAX,
            Target::At(at) => at,
        };
        let base = objects.done_bases().rfind(|base| base.name.time <= at);
        let base = base.ok_or_else(|| Error::TooEarly { cell: cell.clone(), at, from })?;
        if let Some(number) = base.missing_chunk() {
            return Err(Error::MissingChunk { name: base.name.chunk(number) });
        }
        let Walk { chain, after_gap } = objects.walk(base, at);
        match after_gap {
            _ if chain.stored_until >= at => Ok(Chain { stored_until: at, ..chain }),
            Some(next) => Err(chain.gap_before(next)),
            None if target == Target::Newest => Ok(chain),
            None => Err(Error::TooLate { cell: cell.clone(), at, until: chain.stored_until }),
        }
    }
}

impl Catalog {
    /// The log objects that continue a certain base until a time, or until their first gap.
    pub fn logs_from(&self, base: &BaseName, until: Timestamp) -> Vec<LogName> {
        let Some(objects) = self.cells.get(&base.writer.cell) else { return Vec::new() };
        objects
            .done_bases()
            .find(|stored| stored.name == *base)
            .map(|base| objects.walk(base, until).chain.logs)
            .unwrap_or_default()
    }
}

impl Chain {
    /// Every object of the chain.
    pub fn names(&self) -> Vec<String> {
        let chunks = (1..=self.chunks).map(|number| self.base.chunk(number));
        chunks
            .chain([self.base.done()])
            .chain(self.logs.iter().chain(&self.heartbeats).map(LogName::to_string))
            .collect()
    }

    fn gap_before(&self, next: &LogName) -> Error {
        Error::Gap {
            first: self.last_index + 1,
            last: next.first - 1,
            after: self.logs.last().map_or_else(|| self.base.done(), LogName::to_string),
            before: next.to_string(),
            stored_until: self.stored_until,
        }
    }
}

pub(crate) struct Walk<'a> {
    pub(crate) chain: Chain,
    /// The first object that the chain could not reach.
    pub(crate) after_gap: Option<&'a LogName>,
}

impl CellObjects {
    /// Follows the log from `base` until it passes `at`, ends, or has a gap.
    pub(crate) fn walk(&self, base: &Base, at: Timestamp) -> Walk<'_> {
        let mut chain = Chain {
            base: base.name.clone(),
            chunks: base.chunks.last().copied().unwrap_or_default(),
            logs: Vec::new(),
            heartbeats: Vec::new(),
            last_index: base.name.index,
            stored_until: base.name.time,
            base_bytes: base.len,
            log_bytes: 0,
        };
        let era = base.name.writer.era;
        let mut after_gap = None;
        for stored in self.logs_of(era) {
            let log = &stored.name;
            if chain.stored_until > at {
                break;
            }
            if log.first > chain.last_index + 1 {
                after_gap = Some(log);
                break;
            }
            let adds_entries = log.last > chain.last_index;
            let adds_time = log.is_heartbeat() && log.last == chain.last_index && log.until > chain.stored_until;
            if adds_entries && log.from <= at {
                chain.logs.push(log.clone());
                chain.last_index = log.last;
                chain.log_bytes += stored.len;
            } else if adds_time {
                chain.heartbeats.push(log.clone());
            } else if !adds_entries {
                continue;
            }
            chain.stored_until = chain.stored_until.max(log.until);
        }
        // Like a heartbeat, a later base at the same index shows that no entry followed.
        let idle =
            self.done_bases().filter(|later| later.name.writer.era == era && later.name.index == chain.last_index);
        chain.stored_until = idle.map(|later| later.name.time).fold(chain.stored_until, Timestamp::max);
        Walk { chain, after_gap }
    }
}
