//! `backup list` and `backup verify` on a store, without a cluster.
//!
//! The futures are boxed, because `chatctl` would otherwise compile them and all that they call a second time.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use anyhow::{Context, ensure};
use cell_backup::{Catalog, ClusterFile, Credentials, Location, Summary};
use cell_raft::load::Loader;
use cell_types::CellName;
use cell_types::restore::StoreUse;
use futures_util::future::BoxFuture;

use crate::durability::backup::verify;
use crate::durability::restore::{Source, SourceKind};
use crate::process::os::stores::read_key;
use crate::process::os::volume::FolderVolume;

/// Opens a folder or a bucket for reading. S3 credentials come from the environment.
pub fn open(store: &Location, key_file: &Path) -> anyhow::Result<Source> {
    let key = read_key(key_file)?;
    let store = store.open(&Credentials::from_env())?;
    Ok(Source { store, key, kind: SourceKind::Other })
}

/// Whether a new cluster may start with this store.
pub fn store_use(source: &Source) -> BoxFuture<'_, StoreUse> {
    Box::pin(async move { crate::durability::backup::store_use(&*source.store).await })
}

/// Describes the newest chain of each cell. Fails if the key is wrong.
pub fn list(source: &Source) -> BoxFuture<'_, anyhow::Result<Summary>> {
    Box::pin(async move {
        let file = ClusterFile::read(&*source.store).await?;
        Ok(checked_catalog(source).await?.summary(&file.cluster))
    })
}

/// Verifies one cell or all, and returns the problems of each. `scratch_folder` needs space for the largest cell.
pub fn verify<'a>(
    source: &'a Source,
    cell: Option<&'a CellName>,
    scratch_folder: &'a Path,
    progress: &'a (dyn Fn(&CellName, u64, u64) + Send + Sync),
) -> BoxFuture<'a, anyhow::Result<BTreeMap<CellName, Vec<String>>>> {
    Box::pin(async move {
        ClusterFile::read(&*source.store).await?;
        let catalog = checked_catalog(source).await?;
        let cells: Vec<_> = cell.map_or_else(|| catalog.cells().collect(), |cell| vec![cell]);
        ensure!(!cells.is_empty(), "the store contains no backup of any cell");
        let volume = Arc::new(FolderVolume::open(scratch_folder).context("failed to open the scratch folder")?);
        let mut problems = BTreeMap::new();
        for cell in cells {
            let progress = |done, total| progress(cell, done, total);
            let findings = verify::verify(source, cell, Loader::scratch(volume.clone()), &progress).await;
            problems.insert(cell.clone(), findings.problems);
        }
        Ok(problems)
    })
}

/// Lists the store, and tries the key on one object. Damage is left for a verification to report.
async fn checked_catalog(source: &Source) -> anyhow::Result<Catalog> {
    let catalog = verify::list(source, "").await?.catalog;
    let tips: Vec<_> = catalog.cells().filter_map(|cell| catalog.tip(cell, catalog.highest_era(cell)?)).collect();
    for tip in tips {
        match verify::read_tip(source, tip).await {
            Ok(_) => break,
            Err(error) if error.is_damage() => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(catalog)
}
