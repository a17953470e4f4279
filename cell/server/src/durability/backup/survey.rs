//! Lists the store periodically: checks that the newest chain and its pieces still exist, and applies retention.

mod merging;
mod pieces;
mod retention;

use std::convert::Infallible;
use std::time::Duration;

use cell_backup::store::Cause;
use cell_backup::{Catalog, Holder, Holders, Target, cluster};
use tokio::time::{Instant, sleep};

use self::pieces::PieceWatch;
pub(super) use self::pieces::needed_holders;
use super::Parts;
use super::error::Error;
use super::leader::{Leader, RETRY_PAUSE};
use super::ledger::{Base, Defect, Ledger, Task};
use super::session::Session;

/// The interval of one small read, by which even an idle cell notices that its store is unreachable, empty or claimed
/// by another cluster.
const CLAIM_PERIOD: Duration = Duration::from_secs(5);

/// A listing is repeated after this time for each object in it, within the following bounds.
const PERIOD_PER_OBJECT: Duration = Duration::from_millis(20);
const PERIOD_MIN: Duration = Duration::from_secs(60);
const PIECES_PERIOD_MIN: Duration = Duration::from_secs(2);
const PERIOD_MAX: Duration = Duration::from_secs(3_600);

/// A change of either value makes a listing due at once.
type ListingInputs = (Option<Base>, Vec<Holder>);

struct Survey<'a> {
    leader: &'a Leader,
    session: &'a Session,
    pieces: PieceWatch,
    claim_due_at: Instant,
    listing_due_at: Instant,
    shared_due_at: Instant,
    last_inputs: Option<ListingInputs>,
}

/// Returns if the store has been deleted or has stopped belonging to this cluster.
pub(super) async fn run(leader: &Leader, session: &Session) -> Result<Infallible, Error> {
    let now = Instant::now();
    let mut survey = Survey {
        leader,
        session,
        pieces: PieceWatch::default(),
        claim_due_at: now + CLAIM_PERIOD,
        listing_due_at: now,
        shared_due_at: now + PERIOD_MIN,
        last_inputs: None,
    };
    loop {
        match survey.step().await {
            Err(Error::Cluster(error)) if !matches!(error, cluster::Error::Store(_)) => return Err(error.into()),
            Err(Error::Store(error)) if error.cause == Cause::NoOtherCell => return Err(error.into()),
            outcome => leader.report(Task::Survey, outcome.as_ref().err()),
        }
        sleep(RETRY_PAUSE).await;
    }
}

impl Survey<'_> {
    /// Runs the checks that are due. A check that fails stays due.
    async fn step(&mut self) -> Result<(), Error> {
        let (leader, session) = (self.leader, self.session);
        if Instant::now() >= self.claim_due_at {
            session.check_claim().await?;
            self.claim_due_at = Instant::now() + CLAIM_PERIOD;
        }
        let holders = session.cells.as_ref().map(|_| leader.parts.pieces.holders()).unwrap_or_default();
        let inputs = Some((leader.ledger().base(), holders));
        if Instant::now() >= self.listing_due_at || inputs != self.last_inputs || self.pieces.is_due() {
            let objects = u32::try_from(self.list().await?).unwrap_or(u32::MAX);
            let period_min = if session.cells.is_some() { PIECES_PERIOD_MIN } else { PERIOD_MIN };
            self.listing_due_at = Instant::now() + (PERIOD_PER_OBJECT * objects).clamp(period_min, PERIOD_MAX);
            self.last_inputs = inputs;
        }
        if Instant::now() >= self.shared_due_at {
            // A failure is not retried at once, because this step lists the whole store.
            self.shared_due_at = Instant::now() + PERIOD_MAX;
            // Makes the leader write the settings again if they were deleted.
            leader.ledger().settings = None;
            retention::expire_shared(leader, session).await?;
        }
        Ok(())
    }

    /// Returns the number of objects.
    async fn list(&mut self) -> Result<usize, Error> {
        let (leader, session) = (self.leader, self.session);
        // A listing may lack objects that are written while it runs, so it is compared with the state before it.
        let (base, end) = {
            let ledger = leader.ledger();
            (ledger.base(), ledger.intact_end())
        };
        let listing = session.catalog().await?;
        record_sizes(&mut leader.ledger(), &listing.catalog, &leader.parts);
        let defect = match end.map(|end| listing.catalog.chain(&leader.parts.cell, Target::At(end.time))) {
            Some(Ok(chain)) => self.pieces.check(leader, session, &chain).await?,
            Some(Err(error)) => Some(Defect::Broken(error.to_string())),
            None => None,
        };
        if let Some(defect) = defect {
            add_defect(leader, base, defect);
        }
        let expired = retention::expire(leader, session, &listing.catalog).await?;
        merging::merge(leader, session, &listing.catalog, &expired).await?;
        Ok(listing.objects)
    }
}

/// Records a defect in the chain of `base`. A newer base fixes it, even one that is already being written.
pub(super) fn add_defect(leader: &Leader, base: Option<Base>, defect: Defect) {
    let mut ledger = leader.ledger();
    if let Some(base) = base.filter(|base| ledger.base() == Some(*base)) {
        ledger.add_defect(base.at.index, defect);
    }
}

pub(super) fn record_sizes(ledger: &mut Ledger, catalog: &Catalog, parts: &Parts) {
    if let Some(own) = catalog.summary(&parts.cluster).cells.into_iter().find(|cell| cell.name == parts.cell) {
        (ledger.bytes, ledger.restorable_from) = (own.bytes, own.restorable_from.or(ledger.restorable_from));
    }
}
