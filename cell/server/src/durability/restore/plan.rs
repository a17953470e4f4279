//! Selects the chain that restores a cell, and refuses what can be known to fail without loading it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cell_backup::catalog::Tip;
use cell_backup::{Catalog, Chain, ClusterFile, ClusterSettings, Done, Log, State, Target, cell_prefix, chain};
use cell_types::restore::Loaded;
use cell_types::{CellName, ClusterId, Era, KeyRange, Level, Timestamp};
use futures_util::future::BoxFuture;

use super::source::Reader;
use super::{Error, Source};

/// The backup of a whole cluster in a store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoreContents {
    pub cluster: ClusterId,
    /// The cells to restore. Those that owned no range at that time are left out, unless a range has no copy.
    pub cells: BTreeMap<CellName, Loaded>,
    /// No cell owned these at its restore point. The source of a move may still hold a copy, which only a load finds.
    pub ranges_without_copy: Vec<KeyRange>,
    /// Every cell that has objects, including decommissioned ones.
    pub names_used: BTreeSet<CellName>,
    /// The highest era of any object or range.
    pub highest_era: Era,
    pub settings: Option<ClusterSettings>,
}

pub(super) struct Plan {
    pub(super) chain: Chain,
    /// The expected result according to the objects' headers, which list only owned ranges.
    pub(super) expected: Loaded,
}

/// Checks the key, the feature level, the chains and the time. It needs no cluster and changes nothing.
pub fn check_store(source: &Source, at: Option<Timestamp>) -> BoxFuture<'_, Result<StoreContents, Error>> {
    Box::pin(async move {
        let reader = Reader { source: source.clone(), retry_for: Duration::ZERO };
        let ClusterFile { cluster, .. } = ClusterFile::read(&*source.store).await?;
        let catalog = reader.catalog("").await?;
        let plans = plan_cluster(&reader, &catalog, at, Level::NEWEST).await?;
        let names_used: BTreeSet<_> = catalog.cells().cloned().collect();
        let eras = plans.values().map(|plan| plan.expected.highest_era);
        let highest_era =
            eras.chain(names_used.iter().map(|cell| stored_era(&catalog, cell))).max().unwrap_or_default();
        let ranges_without_copy = not_owned(&plans);
        let mut cells: BTreeMap<_, _> = plans.into_iter().map(|(cell, plan)| (cell, plan.expected)).collect();
        cells.retain(|_, loaded| !loaded.copies.is_empty() || !ranges_without_copy.is_empty());
        Ok(StoreContents {
            cluster,
            cells,
            ranges_without_copy,
            names_used,
            highest_era,
            settings: reader.settings().await?,
        })
    })
}

/// Plans the restore of a cell that returns to a running cluster.
pub(super) async fn plan_single(
    reader: &Reader,
    cell: &CellName,
    at: Option<Timestamp>,
    supported: Level,
) -> Result<Plan, Error> {
    reader.check_cluster().await?;
    let catalog = reader.catalog(&cell_prefix(cell)).await?;
    let plan = check_chain(reader, &catalog, catalog.chain(cell, target(at))?, supported).await?;
    let tip = catalog.highest_era(cell).and_then(|era| catalog.tip(cell, era));
    if let (Some(at), Some(tip)) = (at, tip) {
        // The range's earlier owner has deleted its copy since, so nothing would hold the range.
        let latest = read_state(reader, tip, Level::NEWEST).await?.ranges;
        let owned = plan.expected.copies.iter().map(|(range, _)| *range);
        if let Some(&range) = without(latest.iter().map(|owned| owned.range).collect(), owned).first() {
            return Err(Error::BeforeRangeArrived { cell: cell.clone(), range, at });
        }
    }
    Ok(plan)
}

/// Plans the restore of one cell of a whole cluster. `None` if the cell did not exist at that time.
pub(super) async fn plan_member(
    reader: &Reader,
    cell: &CellName,
    at: Option<Timestamp>,
    supported: Level,
) -> Result<Option<Plan>, Error> {
    reader.check_cluster().await?;
    let catalog = reader.catalog(&cell_prefix(cell)).await?;
    match catalog.chain(cell, target(at)) {
        // Only the other cells' backups can show whether that is harmless.
        Err(error) if is_outside(&error) => {
            Ok(plan_cluster(reader, &reader.catalog("").await?, at, supported).await?.remove(cell))
        }
        chain => check_chain(reader, &catalog, chain?, supported).await.map(Some),
    }
}

/// A cell whose backup does not include the time is left out if the others own every key.
async fn plan_cluster(
    reader: &Reader,
    catalog: &Catalog,
    at: Option<Timestamp>,
    supported: Level,
) -> Result<BTreeMap<CellName, Plan>, Error> {
    let chains: Vec<_> = catalog.cells().map(|cell| (cell.clone(), catalog.chain(cell, target(at)))).collect();

    let (mut plans, mut outside) = (BTreeMap::new(), None);
    for (cell, chain) in chains {
        let chain = match chain {
            Err(error) if is_outside(&error) => {
                outside.get_or_insert(error);
                continue;
            }
            chain => chain?,
        };
        plans.insert(cell, check_chain(reader, catalog, chain, supported).await?);
    }
    match outside {
        Some(error) if !not_owned(&plans).is_empty() => Err(error.into()),
        None if plans.is_empty() => Err(Error::NoCells),
        _ => Ok(plans),
    }
}

async fn check_chain(reader: &Reader, catalog: &Catalog, chain: Chain, supported: Level) -> Result<Plan, Error> {
    let done = read_done(reader, &chain).await?;
    if done.chunks > chain.chunks {
        return Err(chain::Error::MissingChunk { name: chain.base.chunk(chain.chunks + 1) }.into());
    }
    // The last object can end after the restore point.
    let last = chain.logs.iter().rfind(|log| log.until <= chain.stored_until);
    let tip = last.map_or_else(|| Tip::Base(chain.base.clone()), |log| Tip::Log(log.clone()));
    let state = read_state(reader, tip, supported).await?;
    let copies: Vec<_> = state.ranges.iter().map(|owned| (owned.range, owned.epoch)).collect();
    let stored = stored_era(catalog, &chain.base.writer.cell);
    let highest_era = copies.iter().map(|(_, epoch)| Era::of_epoch(*epoch)).fold(stored, Era::max);
    let expected = Loaded { until: Some(chain.stored_until), copies, highest_era, ..Loaded::default() };
    Ok(Plan { chain, expected })
}

pub(super) async fn read_done(reader: &Reader, chain: &Chain) -> Result<Done, Error> {
    let base = chain.base.clone();
    reader.read(&base.done(), move |key, sealed| Done::open(key, &base, &sealed)).await
}

async fn read_state(reader: &Reader, object: Tip, supported: Level) -> Result<State, Error> {
    let name = match &object {
        Tip::Base(base) => base.done(),
        Tip::Log(log) => log.to_string(),
    };
    let state = reader.read(&name, move |key, sealed| match &object {
        Tip::Base(base) => Done::open(key, base, &sealed).map(|done| done.state),
        Tip::Log(log) => Log::open(key, log, &sealed).map(|log| log.state),
    });
    match state.await? {
        State { level, .. } if level > supported => Err(Error::NewerLevel { name, level, supported }),
        state => Ok(state),
    }
}

fn stored_era(catalog: &Catalog, cell: &CellName) -> Era {
    Era::new(u32::try_from(catalog.highest_era(cell).unwrap_or_default()).unwrap_or(u32::MAX))
}

fn target(at: Option<Timestamp>) -> Target {
    at.map_or(Target::Newest, Target::At)
}

fn is_outside(error: &chain::Error) -> bool {
    matches!(error, chain::Error::NoBase { .. } | chain::Error::TooEarly { .. } | chain::Error::TooLate { .. })
}

fn not_owned(plans: &BTreeMap<CellName, Plan>) -> Vec<KeyRange> {
    without(vec![KeyRange::ALL], plans.values().flat_map(|plan| &plan.expected.copies).map(|(range, _)| *range))
}

fn without(ranges: Vec<KeyRange>, others: impl Iterator<Item = KeyRange>) -> Vec<KeyRange> {
    others.fold(ranges, |ranges, other| ranges.into_iter().flat_map(|range| range.without(other)).collect())
}
