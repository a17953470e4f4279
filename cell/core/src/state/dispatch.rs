//! Dispatches commands. Each command has its own file, in folders by subject.

use cell_store::Error;

use crate::ranges::command::forget_rows::forget_rows;
use crate::record::Command;
use crate::record::effect::Effect;
use crate::record::reply::{Rejection, Reply};
use crate::state::digest::Recent;
use crate::state::tables::Tables;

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
    crate::cell::command::fork::fork_before(tables, command)?;
    // Every command reads the blocks that it needs before its first change.
    Ok(crate::cold::read::faulted(dispatch(tables, digests, command, effects))?
        .unwrap_or_else(|need| Reply::Sealed(need.span)))
}

fn dispatch(
    tables: &mut Tables,
    digests: &Recent,
    command: &Command,
    effects: &mut Vec<Effect>,
) -> Result<Reply, Error> {
    match command {
        Command::Change(change) => crate::state::change::run(tables, effects, change),
        Command::Bootstrap(request) => Ok(crate::cell::command::bootstrap::bootstrap(tables, effects, request)),
        Command::Acknowledge(acks) => crate::mailboxes::command::acknowledge::acknowledge(tables, effects, acks),
        Command::Sweep(sweep) => crate::removal::command::sweep::sweep(tables, effects, sweep),
        Command::SweepDue(found) => crate::removal::command::sweep::sweep_due(tables, effects, found),
        Command::ChangeSetting(setting) => {
            Ok(crate::cell::command::change_setting::change_setting(tables, effects, *setting))
        }
        Command::Activate(activate) => crate::cell::command::activate::activate(tables, effects, activate),
        Command::CompareDigest(compare) => crate::cell::command::compare_digest::compare_digest(digests, compare),
        Command::RegisterVolume(register) => {
            Ok(crate::cell::command::register_volume::register_volume(tables, effects, register))
        }
        Command::ReportBoot(report) => Ok(crate::cell::command::report_boot::report_boot(tables, effects, report)),
        Command::RetireNode(retire) => Ok(crate::cell::command::retire_node::retire_node(tables, effects, retire)),
        Command::AddSigningKey(key) => crate::cell::command::keyring::add(tables, effects, key),
        Command::RetireSigningKey(retire) => crate::cell::command::keyring::retire(tables, effects, retire),
        Command::SplitRange(split) => Ok(crate::ranges::command::split_range::split_range(tables, effects, split)),
        Command::MergeRanges(merge) => Ok(crate::ranges::command::merge_ranges::merge_ranges(tables, effects, merge)),
        Command::StartMove(start) => Ok(crate::ranges::command::start_move::start_move(tables, effects, start)),
        Command::NoteCopied(note) => Ok(crate::ranges::command::start_move::note_copied(tables, note)),
        Command::FreezeRange(freeze) => Ok(crate::ranges::command::start_move::freeze_range(tables, effects, freeze)),
        Command::AbortMove(abort) => Ok(crate::ranges::command::finish_move::abort_move(tables, effects, abort)),
        Command::ReleaseRange(release) => {
            Ok(crate::ranges::command::finish_move::release_range(tables, effects, release))
        }
        Command::ForgetRows(forget) => forget_rows(tables, effects, forget),
        Command::OfferRange(offer) => Ok(crate::ranges::command::offer_range::offer_range(tables, effects, offer)),
        Command::StageRows(stage) => crate::ranges::command::offer_range::stage_rows(tables, stage),
        Command::InstallRange(install) => {
            Ok(crate::ranges::command::offer_range::install_range(tables, effects, install))
        }
        Command::RefuseRange(refuse) => Ok(crate::ranges::command::offer_range::refuse_range(tables, effects, refuse)),
        Command::Decommission => Ok(crate::cell::command::decommission::decommission(tables, effects)),
        Command::ApplyDeliveries(batch) => {
            crate::mailboxes::command::apply_deliveries::apply_deliveries(tables, effects, batch)
        }
        Command::AckDeliveries(settle) => crate::mailboxes::command::ack_deliveries::ack_deliveries(tables, settle),
        Command::BroadcastHead(broadcast) => {
            crate::groups::command::broadcast_head::broadcast_head(tables, effects, broadcast)
        }
        Command::SettlePushes(settle) => crate::users::command::push::settle(tables, settle),
        Command::RemoveExpired => crate::removal::command::remove_expired::remove_expired(tables, effects),
        Command::FindBlockers(find) => crate::users::command::block::find_blockers(tables, find),
        Command::LimitBacklog(rows) => Ok(crate::cell::command::change_setting::limit_backlog(tables, *rows)),
        Command::Restore(era, step) => crate::cell::command::restore::step(tables, effects, *era, step),
        Command::WalkRestored(era) => crate::cell::command::walk_restored::walk(tables, effects, *era),
        Command::EndResync(era) => Ok(crate::cell::command::walk_restored::end_resync(tables, effects, *era)),
        Command::Subscription(command) => crate::subscriptions::command::apply(tables, command),
        Command::CompleteFile(request) => crate::files::command::complete(tables, request),
        Command::ForgetFiles(files) => Ok(crate::files::command::forget(tables, files)),
        Command::Cold(command) => crate::cold::command::run(tables, effects, command),
    }
}
