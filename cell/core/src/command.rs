//! Dispatches commands. Each command has its own file, in folders by subject.

mod cell;
mod change;
mod cold;
mod conversation;
mod file;
mod group;
mod mailbox;
mod once;
mod range;
mod removal;
mod restore;
mod screen;
mod subscription;
mod thawing;
mod user;

pub(crate) use group::broadcast_head::{commands_per_turn, round_begins_with};
pub use group::change_members::ACCEPTED_FOR_MS;
pub(crate) use group::change_members::mailbox_kind as shown_change;
pub(crate) use group::join::refusal as join_refusal;
pub(crate) use group::recall::last_in_full;
pub(crate) use mailbox::delivery::introduced_after;
pub use mailbox::fan_out::INLINE_MEMBERS_MAX;
pub(crate) use mailbox::fan_out::{blank_for, introduction, introduction_now};
pub(crate) use mailbox::withdrawn::{WITHDRAWN_MAX, remove_body, withhold};
pub(crate) use range::finish_move::end as end_move;
pub(crate) use range::forget_rows::forget_rows;
pub(crate) use removal::sweep::{next_entity, would_sweep};
pub use screen::Screening;
pub use thawing::Thawing;

use crate::digest::Recent;
use crate::tables::Tables;
use crate::{Command, Effect, Error, Rejection, Reply};

/// Applies one command. A rejection changes nothing.
pub(crate) fn run(
    tables: &mut Tables,
    digests: &Recent,
    command: &Command,
    effects: &mut Vec<Effect>,
) -> Result<Reply, Error> {
    if tables.cell.identity.is_none() && !matches!(command, Command::Bootstrap(_)) {
        return Ok(Reply::Rejected(Rejection::NotBootstrapped));
    }
    restore::fork::fork_before(tables, command)?;
    // Every command reads the blocks that it needs before its first change.
    Ok(crate::cold::faulted(dispatch(tables, digests, command, effects))?
        .unwrap_or_else(|need| Reply::Sealed(need.span)))
}

fn dispatch(
    tables: &mut Tables,
    digests: &Recent,
    command: &Command,
    effects: &mut Vec<Effect>,
) -> Result<Reply, Error> {
    match command {
        Command::Change(change) => change::run(tables, effects, change),
        Command::Bootstrap(request) => Ok(cell::bootstrap::bootstrap(tables, effects, request)),
        Command::Acknowledge(acks) => mailbox::acknowledge::acknowledge(tables, effects, acks),
        Command::Sweep(sweep) => removal::sweep::sweep(tables, effects, sweep),
        Command::SweepDue(found) => removal::sweep::sweep_due(tables, effects, found),
        Command::ChangeSetting(setting) => Ok(cell::change_setting::change_setting(tables, effects, *setting)),
        Command::Activate(activate) => cell::activate::activate(tables, effects, activate),
        Command::CompareDigest(compare) => cell::compare_digest::compare_digest(digests, compare),
        Command::RegisterVolume(register) => Ok(cell::register_volume::register_volume(tables, effects, register)),
        Command::ReportBoot(report) => Ok(cell::report_boot::report_boot(tables, effects, report)),
        Command::RetireNode(retire) => Ok(cell::retire_node::retire_node(tables, effects, retire)),
        Command::AddSigningKey(key) => cell::keyring::add(tables, effects, key),
        Command::RetireSigningKey(retire) => cell::keyring::retire(tables, effects, retire),
        Command::SplitRange(split) => Ok(range::split_range::split_range(tables, effects, split)),
        Command::MergeRanges(merge) => Ok(range::merge_ranges::merge_ranges(tables, effects, merge)),
        Command::StartMove(start) => Ok(range::start_move::start_move(tables, effects, start)),
        Command::NoteCopied(note) => Ok(range::start_move::note_copied(tables, note)),
        Command::FreezeRange(freeze) => Ok(range::start_move::freeze_range(tables, effects, freeze)),
        Command::AbortMove(abort) => Ok(range::finish_move::abort_move(tables, effects, abort)),
        Command::ReleaseRange(release) => Ok(range::finish_move::release_range(tables, effects, release)),
        Command::ForgetRows(forget) => forget_rows(tables, effects, forget),
        Command::OfferRange(offer) => Ok(range::offer_range::offer_range(tables, effects, offer)),
        Command::StageRows(stage) => range::offer_range::stage_rows(tables, stage),
        Command::InstallRange(install) => Ok(range::offer_range::install_range(tables, effects, install)),
        Command::RefuseRange(refuse) => Ok(range::offer_range::refuse_range(tables, effects, refuse)),
        Command::Decommission => Ok(cell::decommission::decommission(tables, effects)),
        Command::ApplyDeliveries(batch) => mailbox::apply_deliveries::apply_deliveries(tables, effects, batch),
        Command::AckDeliveries(settle) => mailbox::ack_deliveries::ack_deliveries(tables, settle),
        Command::BroadcastHead(broadcast) => group::broadcast_head::broadcast_head(tables, effects, broadcast),
        Command::SettlePushes(settle) => user::push::settle(tables, settle),
        Command::RemoveExpired => removal::remove_expired::remove_expired(tables, effects),
        Command::FindBlockers(find) => user::block::find_blockers(tables, find),
        Command::LimitBacklog(rows) => Ok(cell::change_setting::limit_backlog(tables, *rows)),
        Command::Restore(era, step) => restore::steps::step(tables, effects, *era, step),
        Command::WalkRestored(era) => restore::walk::walk(tables, effects, *era),
        Command::EndResync(era) => Ok(restore::walk::end_resync(tables, effects, *era)),
        Command::Subscription(command) => subscription::apply(tables, command),
        Command::CompleteFile(request) => file::complete(tables, request),
        Command::ForgetFiles(files) => Ok(file::forget(tables, files)),
        Command::Cold(command) => cold::run(tables, effects, command),
    }
}
