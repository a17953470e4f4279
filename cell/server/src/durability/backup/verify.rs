//! Verification: reads the newest chain, the settings and the attachments, and names every bad object or piece.
//!
//! A leader writes nothing for it, because a second copy of the cell may not fit on its volume. Without a cluster, the chain is also
//! replayed into a scratch file.

mod attachments;

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use cell_backup::cells::Depth;
use cell_backup::{
    Chain, ClusterSettings, Credentials, Location, LogName, NOTES_PREFIX, Store, Target, cell_prefix, chain, location,
};
use cell_raft::load::Loader;
use cell_types::restore::{BackupProgress, Verification};
use cell_types::{CellName, Level};
use tokio::time::{Instant, sleep};

use self::attachments::AttachmentStore;
use super::error::Error;
use super::leader::{Leader, TICK};
use super::ledger::Defect;
use super::session::{Session, read};
pub(crate) use super::session::{list, read_tip};
use super::survey::add_defect;
use crate::durability::restore::{self, File, Source, Uploads, load_chain, read_chain};

const PERIOD: Duration = Duration::from_secs(24 * 3_600);

/// A new leader does not know when its predecessor verified. The delay keeps a rolling update from verifying at each step.
const FIRST_AFTER: Duration = Duration::from_secs(600);

const AFTER_FAILURE: Duration = Duration::from_secs(3_600);

/// The most problems that are kept, because every status repeats them.
const PROBLEMS_MAX: usize = 100;

type Progress<'a> = &'a (dyn Fn(u64, u64) + Send + Sync);

/// The result of a verification. It has passed if there are no problems.
#[derive(Debug, Default)]
pub(crate) struct Findings {
    pub(crate) problems: Vec<String>,
    /// Set if a new base would help. It does not help if the store is unreachable.
    defect: Option<Defect>,
    chain: Option<Chain>,
}

/// Verifies on request and daily.
pub(super) async fn run(leader: &Leader, session: &Session) -> Infallible {
    let mut due_at = Instant::now() + FIRST_AFTER;
    loop {
        sleep(TICK).await;
        let (number, completed, base) = {
            let ledger = leader.ledger();
            (ledger.requests.verification, ledger.verification.as_ref().map_or(0, |last| last.number), ledger.base())
        };
        if base.is_none() || (number == completed && Instant::now() < due_at) {
            continue;
        }
        let Findings { problems, defect, .. } = verify_own(leader, session, number != completed).await;
        leader.ledger().verify_progress = None;
        due_at = Instant::now() + if problems.is_empty() { PERIOD } else { AFTER_FAILURE };
        if let Some(defect) = defect {
            add_defect(leader, base, defect);
        }
        if problems.is_empty() {
            tracing::info!("the backup is verified");
            leader.ledger().last_verified = Some(leader.parts.replica.time());
        } else {
            tracing::error!(?problems, "the verification of the backup failed");
        }
        leader.ledger().verification = Some(Verification { number, problems });
    }
}

async fn verify_own(leader: &Leader, session: &Session, is_requested: bool) -> Findings {
    let _reading = session.reading.lock().await;
    let progress =
        |bytes_done, bytes_total| leader.ledger().verify_progress = Some(BackupProgress { bytes_done, bytes_total });
    let mut findings = verify_chain(&session.source, &leader.parts.cell, None, &progress).await;
    if session.cells.is_none() {
        let is_expected = leader.ledger().settings.is_some();
        if findings.check_settings(&session.source, is_expected).await.is_none() {
            leader.ledger().settings = None;
        }
        attachments::verify_own(leader, session, is_requested, &mut findings).await;
    }
    if let Some(cold) = leader.parts.sealed.get().and_then(std::sync::Weak::upgrade) {
        cold.missing_segments().await.into_iter().for_each(|problem| findings.add(problem, None));
    }
    let Some((cells, chain)) = session.cells.as_ref().zip(findings.chain.take()) else { return findings };
    match cells.check(&chain.names(), Depth::Contents).await {
        Ok(report) => {
            for problem in report.problems {
                // Its holder now lists it as damaged, so the next survey repairs it.
                findings.add(problem.to_string(), None);
            }
        }
        Err(error) => findings.add(error.to_string(), None),
    }
    findings
}

/// Without a cluster: replays the newest chain of a cell, and checks the settings and the attachments of that state.
pub(crate) async fn verify(source: &Source, cell: &CellName, loader: Loader, progress: Progress<'_>) -> Findings {
    let file = File::new(loader);
    let mut findings = verify_chain(source, cell, Some(&file), progress).await;
    if let Some(chain) = findings.chain.as_ref().filter(|_| findings.problems.is_empty()) {
        let base = read_tip(source, cell_backup::catalog::Tip::Base(chain.base.clone())).await;
        let settings =
            findings.check_settings(source, base.is_ok_and(|state| state.level >= Level::CLUSTER_BACKUPS)).await;
        match open_cold_store(settings.as_ref()) {
            Ok(cold) => match restore::missing_segments(&file, &*source.store, cold.as_deref()).await {
                Ok(missing) => missing.into_iter().for_each(|problem| findings.add(problem, None)),
                Err(error) => findings.add(error.to_string(), None),
            },
            Err(error) => findings.add(format!("failed to open the store of sealed history: {error}"), None),
        }
        match settings.and_then(|settings| settings.attachments).map(|stored| AttachmentStore::open(source, &stored)) {
            Some(Ok(location)) => attachments::verify_loaded(&location, Uploads::of_file(&file), &mut findings).await,
            Some(Err(error)) => findings.add(format!("failed to open the bucket of the attachments: {error}"), None),
            None => {}
        }
    }
    file.discard().await;
    findings
}

/// The folder or bucket of the stored `spec.coldStorage`. A bucket is opened with the credentials of the environment.
fn open_cold_store(settings: Option<&ClusterSettings>) -> Result<Option<Arc<dyn Store>>, location::Error> {
    let field = |name: &str| settings?.spec.as_ref()?["coldStorage"][name].as_str();
    match field("store").map(|store| Location::new(store, field("endpoint"), field("region"))).transpose()? {
        None | Some(Location::None | Location::Cells) => Ok(None),
        Some(location) => location.open(&Credentials::from_env()).map(Some),
    }
}

/// Verifies the newest chain of a cell, and the notes that the cell has written since its base.
async fn verify_chain(source: &Source, cell: &CellName, file: Option<&File>, progress: Progress<'_>) -> Findings {
    let mut findings = Findings::default();
    match newest_chain(source, cell).await {
        Ok(Ok(chain)) => {
            findings.check(source, &chain, file, progress).await;
            findings.chain = Some(chain);
        }
        Ok(Err(error)) => findings.add(error.to_string(), Some(Defect::Broken)),
        Err(error) => findings.add(error.to_string(), None),
    }
    findings
}

/// Lists twice if necessary. A listing can show an object that was written meanwhile, but not its predecessor. A real
/// gap shows in the second listing too.
async fn newest_chain(source: &Source, cell: &CellName) -> Result<Result<Chain, chain::Error>, Error> {
    let prefix = cell_prefix(cell);
    match list(source, &prefix).await?.catalog.chain(cell, Target::Newest) {
        Ok(chain) => Ok(Ok(chain)),
        Err(_) => Ok(list(source, &prefix).await?.catalog.chain(cell, Target::Newest)),
    }
}

impl Findings {
    async fn check_settings(&mut self, source: &Source, is_expected: bool) -> Option<ClusterSettings> {
        let settings = ClusterSettings::read(&*source.store, &source.key).await;
        match &settings {
            Ok(None) if is_expected => self.add("the store has no object in settings/".to_owned(), None),
            Err(error) => self.add(error.to_string(), None),
            Ok(_) => {}
        }
        settings.ok().flatten()
    }

    async fn check(&mut self, source: &Source, chain: &Chain, file: Option<&File>, progress: Progress<'_>) {
        // Reading stops at the first bad object, and covers neither heartbeats nor notes. Only the last heartbeat is kept.
        let mut unread: Vec<_> =
            chain.heartbeats.last().filter(|_| file.is_none()).map(LogName::to_string).into_iter().collect();
        let outcome = match file {
            Some(file) => load_chain(source, chain, file, progress).await,
            None => read_chain(source, chain, progress).await,
        };
        if let Err(error) = outcome {
            let is_access = matches!(&error, restore::Error::Store(error) if !Error::from(error.clone()).is_damage());
            let Some(bad) = error.object().filter(|_| !is_access) else {
                return self.add(error.to_string(), None);
            };
            self.add(error.to_string(), Some(Defect::Broken));
            unread = chain.names().into_iter().filter(|name| name != bad).collect();
        }
        match list(source, NOTES_PREFIX).await {
            Ok(listing) => {
                let notes = listing.catalog.notes_since(chain.base.time).iter();
                unread.extend(notes.filter(|note| note.cell == chain.base.writer.cell).map(ToString::to_string));
            }
            Err(error) => self.add(error.to_string(), None),
        }
        for name in unread {
            let sealed_as = name.clone();
            if let Err(error) = read(source, &name, move |key, bytes| key.open(&sealed_as, &bytes)).await {
                self.add(error.to_string(), error.is_damage().then_some(Defect::Broken));
                if !error.is_damage() {
                    return;
                }
            }
        }
    }

    fn add(&mut self, problem: String, defect: Option<fn(String) -> Defect>) {
        self.defect = self.defect.take().or_else(|| defect.map(|defect| defect(problem.clone())));
        if self.problems.len() < PROBLEMS_MAX {
            self.problems.push(problem);
        }
    }
}
