//! Reads each pair's whole history after a run, and compares it with the acknowledged messages.

use std::sync::Arc;
use std::time::Duration;

use cell_protocol::{Answer, Command, Page, PageMore};
use cell_types::{ConversationId, Cseq};
use futures_util::{StreamExt, stream};

use super::report::HistoryStats;
use super::shared::{Shared, SharedPair, lock};
use crate::check::{HistoryCheck, Kind, with_message};
use crate::clock::MILLI;
use crate::dataset::Side;
use crate::mix::Prng;
use crate::net::session::{Error, SessionInfo, SessionOptions};
use crate::net::{Backoff, Session};

/// Enough concurrent pairs to keep the servers busy.
const CONCURRENCY: usize = 32;

/// The protocol's largest page.
const PAGE_LIMIT: u64 = cell_protocol::limits::HISTORY_LIMIT_MAX;

/// A separate device, so that the run's cursors are not changed.
const DEVICE: &str = "check";

/// Reads the histories of all pairs.
pub(super) async fn verify(shared: &Shared, pairs: &[Arc<SharedPair>]) -> HistoryStats {
    let mut all = stream::iter(pairs).map(|pair| Box::pin(verify_pair(shared, pair))).buffer_unordered(CONCURRENCY);
    let mut figures = HistoryStats::default();
    while let Some(one) = all.next().await {
        figures.add(&one);
    }
    figures
}

/// Reads one history, retrying through server failures within the tail's time limit.
async fn verify_pair(shared: &Shared, shared_pair: &SharedPair) -> HistoryStats {
    let (index, conversation) = {
        let pair = lock(shared_pair);
        (pair.index, pair.conversation().map(str::to_owned))
    };
    // Without a conversation, no message was ever acked or delivered.
    let Some(conversation) = conversation else { return HistoryStats::default() };
    // Both sides see the same history, so half of the pairs are read from each side.
    let side = if index.is_multiple_of(2) { Side::A } else { Side::B };
    let mut check = HistoryCheck::new(format!("history of {}", shared.dataset.user(index, side)));
    let mut figures = HistoryStats { conversations: 1, ..HistoryStats::default() };
    let Ok(conversation) = conversation.parse::<ConversationId>() else {
        report_violation(shared, Kind::BadFrame, index, &format!("{conversation} is no conversation's id"));
        return figures;
    };
    let deadline = shared.clock.now() + shared.config.tail_limit_ms * MILLI;
    let mut rng = Prng::new(shared.config.seed ^ u64::from(index));
    let mut backoff = Backoff::new(shared.config.backoff_max_ms);
    loop {
        match attempt(shared, shared_pair, side, conversation, &mut check, &mut figures, &mut rng).await {
            Ok(()) => break,
            Err(error) if !error.is_temporary() => {
                report_violation(shared, Kind::Refused, index, &error.to_string());
                return figures;
            }
            Err(error) if shared.clock.now() >= deadline => {
                report_violation(shared, Kind::TimedOut, index, &format!("history not read to its end: {error}"));
                return figures;
            }
            Err(_) => tokio::time::sleep(backoff.next(&mut rng)).await,
        }
    }
    check.finish(&lock(shared_pair), &mut shared.stats().violations);
    figures
}

fn report_violation(shared: &Shared, kind: Kind, index: u32, detail: &str) {
    shared.stats().violations.push(kind, &shared.dataset.user(index, Side::A), detail);
}

/// Continues where the previous attempt stopped.
async fn attempt(
    shared: &Shared,
    shared_pair: &SharedPair,
    side: Side,
    conversation: ConversationId,
    check: &mut HistoryCheck,
    figures: &mut HistoryStats,
    rng: &mut Prng,
) -> Result<(), Error> {
    let target = &shared.config.target;
    let user = lock(shared_pair).name(side).to_owned();
    let opening = SessionOptions {
        url: &target.urls[rng.below(target.urls.len() as u64) as usize],
        device: DEVICE,
        token: target.token(&user),
        resume: None,
        limit: Duration::from_millis(shared.config.answer_limit_ms),
    };
    let (mut session, opened) = Session::open(opening).await?;
    check_snapshot(shared, shared_pair, conversation, &opened);
    loop {
        let page = Page::After(Cseq::new(u64::from(check.after())));
        let command = Command::History { conversation: Ok(conversation), page, limit: Some(PAGE_LIMIT) };
        let Answer::Page { messages, more: PageMore::OneWay(more), .. } = session.request(command).await? else {
            return Err(Error::OutOfPlace("an answer that is no page".into()));
        };
        figures.pages += 1;
        figures.messages += messages.len() as u64;
        {
            let mut pair = lock(shared_pair);
            let mut stats = shared.stats();
            for view in &messages {
                with_message(view, |message| check.message(&shared.dataset, &mut pair, message, &mut stats.violations));
            }
        }
        if !more {
            break;
        }
        if messages.is_empty() {
            return Err(Error::OutOfPlace("an empty page that promises more".into()));
        }
    }
    // Everything is read, so a failed close does not matter.
    drop(session.close().await);
    Ok(())
}

/// Checks that a new device's snapshot shows the conversation with all acknowledged messages.
fn check_snapshot(shared: &Shared, shared_pair: &SharedPair, conversation: ConversationId, opened: &SessionInfo) {
    let pair = lock(shared_pair);
    let last_acked = |side: Side| {
        let ledger = pair.ledger(side);
        ledger.acked_below().checked_sub(1).and_then(|number| ledger.cseq(number)).map_or(0, u64::from)
    };
    let acked = last_acked(Side::A).max(last_acked(Side::B));
    // Only a device with a cursor gets no snapshot, and this device has one if an earlier attempt failed.
    let Some(snapshot) = &opened.snapshot else { return };
    let shown = snapshot.conversations.iter().find(|view| view.id == conversation).map(|view| view.head.get());
    if shown.unwrap_or(0) < acked {
        let detail = format!("a snapshot shows {shown:?}, {acked} was acked");
        report_violation(shared, Kind::HeadTooLow, pair.index, &detail);
    }
}
