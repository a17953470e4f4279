//! Removing data: retention, expiry and erasure.

pub(super) mod budget;
pub(super) mod erase_conversation;
pub(super) mod erase_user;
pub(super) mod remove_expired;
pub(super) mod sweep;
pub(super) mod sweep_conversation;
pub(super) mod sweep_mids;
pub(super) mod sweep_retention;
pub(super) mod sweep_user;
mod upgrade;

use self::erase_conversation::Sealed;
use crate::effect::Effect;
use crate::record::ErasureCommand;
use crate::reply::Reply;
use crate::state::Error;
use crate::tables::Tables;

pub(super) fn run(tables: &mut Tables, effects: &mut Vec<Effect>, command: &ErasureCommand) -> Result<Reply, Error> {
    match command {
        ErasureCommand::Fence(user, before) => {
            tables.fences.set(&crate::fences::Fence(user.key(), *before), true);
            effects.push(Effect::CellChanged);
            Ok(Reply::Done)
        }
        ErasureCommand::RepeatInConversation(erase, before) => {
            erase_conversation::erase_conversation(tables, effects, erase, Some(*before), Sealed::Thaw)
        }
        ErasureCommand::WithoutSealed(erase, before) => {
            erase_conversation::erase_conversation(tables, effects, erase, *before, Sealed::Hide)
        }
        ErasureCommand::RepeatAtHome(erase, before) => erase_user::erase_user(tables, effects, erase, Some(*before)),
        ErasureCommand::Import(import, files, erased) => {
            super::conversation::import::import_with(tables, effects, import, files, erased)
        }
    }
}
