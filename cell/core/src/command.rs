//! What a cell can be asked to change, one file per command. This one only dispatches.

mod acknowledge;
mod activate;
mod amend;
mod append;
mod arrange;
mod block;
mod budget;
mod change_members;
mod change_setting;
mod compare_digest;
mod deliver;
mod delivery;
mod erase_conversation;
mod erase_user;
mod fan_out;
mod forget_rows;
mod found;
mod hide;
mod keyring;
mod make_group;
mod mark_read;
mod merge_ranges;
mod offer_range;
mod personal;
mod push;
mod recall;
mod receipts;
mod register_volume;
mod remove_ended;
mod report_boot;
mod retire_cell;
mod retire_node;
mod revoke_tokens;
mod rewind;
mod send;
mod set_timer;
mod settle_parcels;
mod show_presence;
mod split_range;
mod start_move;
mod sweep;
mod sweep_conversation;
mod sweep_old;
mod sweep_user;
mod take_back;
mod take_parcels;
mod tell_head;
mod watermark;
mod withdrawn;

pub use change_members::ACCEPTED_FOR_MS;
pub(crate) use change_members::shown as shown_change;
pub(crate) use delivery::introduced_after;
pub use fan_out::INLINE_MEMBERS_MAX;
pub(crate) use fan_out::{blank_for, introduction, introduction_now};
pub(crate) use forget_rows::forget_rows;
pub(crate) use personal::tell as tell_decided;
pub(crate) use recall::last_in_full;
pub(crate) use sweep::next_entity;
pub(crate) use take_back::end as end_move;
pub(crate) use tell_head::{commands_per_turn, round_begins_with};
pub(crate) use withdrawn::{WITHDRAWN_MAX, end_body, withhold};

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
    if tables.cell.identity.is_none() && !matches!(command, Command::Found(_)) {
        return Ok(Reply::Rejected(Rejection::NotFounded));
    }
    match command {
        Command::Found(found) => Ok(found::found(tables, effects, found)),
        Command::Send(send) => send::send(tables, effects, send),
        Command::MarkRead(mark) => mark_read::mark_read(tables, effects, mark),
        Command::Acknowledge(acks) => acknowledge::acknowledge(tables, effects, acks),
        Command::Sweep(sweep) => sweep::sweep(tables, effects, sweep),
        Command::ChangeSetting(setting) => Ok(change_setting::change_setting(tables, effects, *setting)),
        Command::Activate(activate) => activate::activate(tables, effects, activate),
        Command::CompareDigest(compare) => compare_digest::compare_digest(digests, compare),
        Command::RegisterVolume(register) => Ok(register_volume::register_volume(tables, effects, register)),
        Command::ReportBoot(report) => Ok(report_boot::report_boot(tables, effects, report)),
        Command::RetireNode(retire) => Ok(retire_node::retire_node(tables, effects, retire)),
        Command::AddSigningKey(key) => keyring::add(tables, effects, key),
        Command::RetireSigningKey(retire) => keyring::retire(tables, effects, retire),
        Command::SplitRange(split) => Ok(split_range::split_range(tables, effects, split)),
        Command::MergeRanges(merge) => Ok(merge_ranges::merge_ranges(tables, effects, merge)),
        Command::StartMove(start) => Ok(start_move::start_move(tables, effects, start)),
        Command::NoteCopied(note) => Ok(start_move::note_copied(tables, note)),
        Command::FreezeRange(freeze) => Ok(start_move::freeze_range(tables, effects, freeze)),
        Command::TakeBack(back) => Ok(take_back::take_back(tables, effects, back)),
        Command::ReleaseRange(release) => Ok(take_back::release_range(tables, effects, release)),
        Command::ForgetRows(forget) => forget_rows(tables, effects, forget),
        Command::OfferRange(offer) => Ok(offer_range::offer_range(tables, effects, offer)),
        Command::StageRows(stage) => offer_range::stage_rows(tables, stage),
        Command::InstallRange(install) => Ok(offer_range::install_range(tables, effects, install)),
        Command::RefuseRange(refuse) => Ok(offer_range::refuse_range(tables, effects, refuse)),
        Command::RetireCell => Ok(retire_cell::retire_cell(tables, effects)),
        Command::TakeParcels(take) => take_parcels::take_parcels(tables, effects, take),
        Command::SettleParcels(settle) => settle_parcels::settle_parcels(tables, settle),
        Command::MakeGroup(make) => make_group::make_group(tables, effects, make),
        Command::ChangeMembers(change) => change_members::change_members(tables, effects, change),
        Command::TellHead(tell) => tell_head::tell_head(tables, effects, tell),
        Command::Amend(amend) => amend::amend(tables, effects, amend),
        Command::RegisterPush(register) => push::register(tables, register),
        Command::SettlePushes(settle) => push::settle(tables, settle),
        Command::ReplayPushes(replay) => push::replay(tables, effects, replay),
        Command::Block(block) => block::block(tables, effects, block),
        Command::Hide(hide) => hide::hide(tables, effects, hide),
        Command::Arrange(arrange) => arrange::arrange(tables, effects, arrange),
        Command::RevokeTokens(revoke) => revoke_tokens::revoke_tokens(tables, effects, revoke),
        Command::EraseConversation(erase) => erase_conversation::erase_conversation(tables, effects, erase),
        Command::ForgetConversation(forget) => erase_user::forget_conversation(tables, forget),
        Command::EraseUser(erase) => erase_user::erase_user(tables, effects, erase),
        Command::SetTimer(set) => set_timer::set_timer(tables, effects, set),
        Command::RemoveEnded => remove_ended::remove_ended(tables),
        Command::ShowPresence(show) => show_presence::show_presence(tables, effects, show),
    }
}
