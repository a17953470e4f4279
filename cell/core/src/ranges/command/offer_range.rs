//! The target's side of a move: accepts the offer, stages the rows, and then installs or refuses the range.

use cell_store::Error;
use cell_store::key::moves_with;
use cell_types::planted::{Planted, is_planted};
use cell_types::{CellName, Claim, ConversationId, Useq, UserKey};

use crate::messages::row::bucket::BucketKey;
use crate::ranges::actions::{InstallRange, OfferRange, RefuseRange, StageRows};
use crate::ranges::digest::RangeDigest;
use crate::ranges::patch::restore;
use crate::ranges::transfer::{CopyProgress, Incoming, TRANSFERS_MAX};
use crate::record::effect::Effect;
use crate::record::reply::{Rejection, Reply};
use crate::state::key::RowKey;
use crate::state::tables::Tables;
use crate::subscriptions::row::PendingKey;
use crate::users::row::push::PushKey;

/// Replies with the progress of the copy. Rejects the offer if the range has had a later owner since.
pub(crate) fn offer_range(tables: &mut Tables, effects: &mut Vec<Effect>, offer: &OfferRange) -> Reply {
    let OfferRange { source, attempt, range, epoch, term } = offer.clone();
    let is_restoring = tables.cell.open_restore().is_some();
    let transfers = &mut tables.transfers;
    if transfers.is_decommissioned {
        return Reply::Rejected(Rejection::CellDecommissioned);
    }
    if let Some(index) = transfers.incoming_index(&source, attempt) {
        let known = &mut transfers.incoming[index];
        if term < known.term {
            return Reply::Rejected(Rejection::NoSuchMove);
        }
        known.term = term;
        return Reply::Copied(known.progress.clone());
    }
    // Refuses offers from every cell, because a restored cell does not know yet which others are fenced.
    if is_restoring {
        return Reply::Rejected(Rejection::RangeBusy);
    }
    if transfers.highest_concluded(range) > epoch {
        return Reply::Rejected(Rejection::OldOffer);
    }
    // A later attempt implies that the earlier one has ended, even if that was never reported.
    if let Some(index) = transfers.incoming.iter().position(|known| known.range.overlaps(range)) {
        if transfers.incoming[index].epoch < epoch {
            transfers.drop_incoming(index);
            // Prevents a delayed offer from restarting the earlier attempt.
            transfers.conclude(Claim { range, cell: source, epoch });
            effects.push(Effect::CellChanged);
        }
        return Reply::Rejected(Rejection::RangeBusy);
    }
    let has_leftovers = transfers.leftovers.iter().any(|left| left.range.overlaps(range));
    let is_owned = tables.cell.ranges.iter().any(|(owned, _)| owned.overlaps(range));
    if is_owned || (has_leftovers && !is_planted(Planted::DeleteEatsReturnedRange)) {
        return Reply::Rejected(Rejection::RangeBusy);
    }
    if transfers.incoming.len() >= TRANSFERS_MAX {
        return Reply::Rejected(Rejection::RangeBusy);
    }
    let progress = CopyProgress { as_of: attempt.get(), ..CopyProgress::default() };
    let digest = RangeDigest::default();
    transfers.incoming.push(Incoming {
        source,
        attempt,
        range,
        epoch,
        term,
        progress: progress.clone(),
        digest,
        is_damaged: false,
    });
    effects.push(Effect::CellChanged);
    Reply::Copied(progress)
}

/// Stages the rows if they are the next chunk from the leader that offered last. Always replies with the progress of
/// the copy.
pub(crate) fn stage_rows(tables: &mut Tables, stage: &StageRows) -> Result<Reply, Error> {
    let transfers = &tables.transfers;
    let index = transfers.incoming_index(&stage.source, stage.attempt).or_else(|| {
        let other = || transfers.incoming.iter().position(|incoming| incoming.source == stage.source);
        is_planted(Planted::ChunkOfEarlierAttempt).then(other)?
    });
    let Some(index) = index else {
        if is_planted(Planted::LateChunkAfterInstall) {
            write_over_served(tables, stage)?;
        }
        return Ok(Reply::Rejected(Rejection::NoSuchMove));
    };
    let mut incoming = transfers.incoming[index].clone();
    let is_next = stage.term == incoming.term && stage.progress.next == incoming.progress.next + 1;
    let is_mistaken = is_planted(Planted::ChunkOfEarlierAttempt) && stage.attempt != incoming.attempt;
    if !is_next && !is_mistaken {
        return Ok(Reply::Copied(incoming.progress));
    }
    for (key, sent) in &stage.rows {
        // No rows exist yet beyond the position of the first pass.
        let is_copied = incoming.progress.is_swept || key[..] <= incoming.progress.after[..];
        let before = if is_copied { tables.row_bytes(key)? } else { None };
        match &before {
            Some(before) => incoming.digest.remove(key, before),
            // The row was created and deleted between two rounds, so the next checkpoint need not delete it.
            None if sent.is_none() && is_copied && moves_with(incoming.range, key) => continue,
            None => {}
        }
        // A patch that does not apply yields empty bytes, which are rejected as an invalid row.
        let before = before.unwrap_or_default();
        let value = sent.as_ref().map(|sent| restore(&before, sent).unwrap_or_default());
        let is_left_behind = (value.is_none() && is_planted(Planted::MergeForgetsTombstone))
            || (is_planted(Planted::DedupeLeftBehind) && BucketKey::from_bytes(key).is_some())
            || (is_planted(Planted::CopyLacksRows) && BucketKey::from_bytes(key).is_some())
            || (is_planted(Planted::PushLeftBehind) && PushKey::from_bytes(key).is_some())
            || (is_planted(Planted::SubscriptionsLeftBehind) && PendingKey::from_bytes(key).is_some());
        if is_left_behind {
            continue;
        }
        if !moves_with(incoming.range, key) || !tables.put_bytes(key, value.as_deref()) {
            incoming.is_damaged = true;
            break;
        }
        tables.index_staged(key)?;
        if let Some(value) = value {
            incoming.digest.add(key, &value);
        }
        if is_planted(Planted::UseqRestartedAtTarget)
            && let Some(key) = UserKey::from_bytes(key)
            && let Some(user) = tables.users.get_mut(&key)?
        {
            user.head = Useq::new(user.head.get().saturating_sub(1));
        }
        if is_planted(Planted::BlocksLeftBehind)
            && let Some(key) = <ConversationId as RowKey>::from_bytes(key)
            && let Some(conversation) = tables.conversations.get_mut(&key)?
        {
            conversation.participants.iter_mut().for_each(|participant| participant.blocks = false);
        }
    }
    tables.decisions.extend([incoming.digest.rows, incoming.digest.sum]);
    incoming.progress = stage.progress.clone();
    let progress = incoming.progress.clone();
    tables.transfers.incoming[index] = incoming;
    Ok(Reply::Copied(progress))
}

/// Implements a planted bug.
fn write_over_served(tables: &mut Tables, stage: &StageRows) -> Result<(), Error> {
    for (key, sent) in &stage.rows {
        if tables.cell.ranges.iter().any(|(range, _)| moves_with(*range, key)) {
            let before = tables.row_bytes(key)?.unwrap_or_default();
            let value = sent.as_ref().map(|sent| restore(&before, sent).unwrap_or_default());
            tables.put_bytes(key, value.as_deref());
        }
    }
    Ok(())
}

/// The point of no return. A repeat confirms that the range is installed.
pub(crate) fn install_range(tables: &mut Tables, effects: &mut Vec<Effect>, install: &InstallRange) -> Reply {
    let InstallRange { source, attempt, range, epoch, term, digest, log_time, load } = install.clone();
    let Some(own) = own_name(tables) else { return Reply::Rejected(Rejection::NotBootstrapped) };
    let Some(index) = tables.transfers.incoming_index(&source, attempt) else {
        let outcome = outcome(tables, &own, range, epoch);
        return outcome.unwrap_or(Reply::Rejected(Rejection::NoSuchMove));
    };
    let incoming = &tables.transfers.incoming[index];
    if incoming.term != term {
        return Reply::Rejected(Rejection::NoSuchMove);
    }
    let differs = incoming.is_damaged || incoming.digest != digest || !incoming.progress.is_swept;
    let skips_check = [
        Planted::DedupeLeftBehind,
        Planted::MergeForgetsTombstone,
        Planted::ChunkOfEarlierAttempt,
        Planted::UseqRestartedAtTarget,
        Planted::BlocksLeftBehind,
        Planted::PushLeftBehind,
        Planted::SubscriptionsLeftBehind,
    ];
    if differs && !skips_check.into_iter().any(is_planted) {
        return Reply::Rejected(Rejection::RangeDiffers);
    }
    tables.transfers.incoming.remove(index);
    tables.transfers.conclude(Claim { range, cell: own, epoch: epoch.next() });
    tables.cell.ranges.push((range, epoch.next()));
    tables.cell.ranges.sort();
    tables.position.log_time = tables.position.log_time.max(log_time);
    effects.extend([Effect::RangeArrived { range, load }, Effect::CellChanged]);
    Reply::Installed
}

/// Permanently aborts an attempt, unless it has succeeded. The reply never changes afterwards.
pub(crate) fn refuse_range(tables: &mut Tables, effects: &mut Vec<Effect>, refuse: &RefuseRange) -> Reply {
    let RefuseRange { source, attempt, range, epoch } = refuse.clone();
    let Some(own) = own_name(tables) else { return Reply::Rejected(Rejection::NotBootstrapped) };
    // This also applies if a later attempt was refused before this one.
    if let Some(index) = tables.transfers.incoming_index(&source, attempt) {
        tables.transfers.drop_incoming(index);
        effects.push(Effect::CellChanged);
    }
    if let Some(outcome) = outcome(tables, &own, range, epoch) {
        return outcome;
    }
    tables.transfers.conclude(Claim { range, cell: source, epoch: epoch.next() });
    Reply::Refused
}

fn own_name(tables: &Tables) -> Option<CellName> {
    tables.cell.identity.as_ref().map(|identity| identity.cell.clone())
}

/// The outcome of the offer of a range at an epoch, if it is decided. An epoch beyond the next one implies that this
/// cell owned the range in between, because the source has not continued.
fn outcome(tables: &Tables, own: &CellName, range: cell_types::KeyRange, epoch: cell_types::Epoch) -> Option<Reply> {
    let (cell, concluded) = tables.transfers.concluded(range.start())?;
    if concluded <= epoch {
        return None;
    }
    let is_installed = concluded > epoch.next() || cell == *own;
    Some(if is_installed { Reply::Installed } else { Reply::Refused })
}
