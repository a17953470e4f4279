//! A conversation that is older than its range's era forks before anything changes it.

use std::sync::Arc;

use cell_types::{ConversationId, Era};

use crate::row::Conversation;
use crate::tables::{Tables, expect_row};
use crate::{Command, Error};

/// Forks the conversation that a command is about, if it is older than its range's era.
pub(in crate::command) fn fork_before(tables: &mut Tables, command: &Command) -> Result<(), Error> {
    if tables.cell.ranges.iter().all(|(_, epoch)| Era::of_epoch(*epoch) == Era::ZERO) {
        return Ok(());
    }
    conversation_of(command).map_or(Ok(()), |id| fork(tables, id))
}

pub(in crate::command) fn fork(tables: &mut Tables, id: ConversationId) -> Result<(), Error> {
    let era = tables.cell.era(id.home());
    let is_old = |tables: &Tables| {
        Ok::<_, Error>(tables.conversations.get(&id)?.is_some_and(|it| it.lineage.incarnation < era.get()))
    };
    if era > Era::ZERO && tables.owns(id.home()) && is_old(tables)? {
        expect_row(tables.conversations.get_mut(&id)?, "conversation")?.fork(era);
    }
    Ok(())
}

impl Tables {
    /// The conversation as other cells must see it: forked, even if no command has used it yet. Otherwise the
    /// acknowledgement of a delivery under the old lineage would clear the outbox row that the resync has created.
    pub(crate) fn conversation_in_era(&self, id: ConversationId) -> Result<Arc<Conversation>, Error> {
        let (mut conversation, era) =
            (expect_row(self.conversations.get(&id)?, "conversation")?, self.cell.era(id.home()));
        if conversation.lineage.incarnation < era.get() {
            Arc::make_mut(&mut conversation).fork(era);
        }
        Ok(conversation)
    }
}

/// Has no default arm, so that a new command cannot be forgotten.
fn conversation_of(command: &Command) -> Option<ConversationId> {
    Some(match command {
        Command::Send(send) => send.conversation(),
        Command::Post(post) => post.message.conversation(),
        Command::Block(block) => ConversationId::direct(&block.by, &block.user),
        Command::ChangeMembers(change) | Command::AddWithout(change, _) => change.conversation,
        Command::MarkRead(mark) => mark.conversation,
        Command::BroadcastHead(broadcast) => broadcast.conversation,
        Command::Amend(amend) => amend.conversation,
        Command::Hide(hide) => hide.conversation,
        Command::EraseConversation(erase) => erase.conversation,
        Command::SetTimer(set) => set.conversation,
        Command::Pin(pin) => pin.conversation,
        Command::Rename(rename) => rename.conversation,
        Command::Clear(clear) => clear.conversation,
        Command::Import(import) => import.conversation,
        Command::Conversation(command) => command.conversation(),
        Command::File(command) => command.conversation()?,
        Command::Identified(identified) => identified.write.conversation()?,
        Command::Erasure(command) => command.conversation()?,
        Command::Bootstrap(..)
        | Command::Acknowledge(..)
        | Command::Sweep(..)
        | Command::SweepDue(..)
        | Command::Cold(..)
        | Command::ChangeSetting(..)
        | Command::Activate(..)
        | Command::CompareDigest(..)
        | Command::RegisterVolume(..)
        | Command::ReportBoot(..)
        | Command::RetireNode(..)
        | Command::AddSigningKey(..)
        | Command::RetireSigningKey(..)
        | Command::SplitRange(..)
        | Command::MergeRanges(..)
        | Command::StartMove(..)
        | Command::NoteCopied(..)
        | Command::FreezeRange(..)
        | Command::AbortMove(..)
        | Command::ReleaseRange(..)
        | Command::ForgetRows(..)
        | Command::OfferRange(..)
        | Command::StageRows(..)
        | Command::InstallRange(..)
        | Command::RefuseRange(..)
        | Command::ApplyDeliveries(..)
        | Command::AckDeliveries(..)
        | Command::MakeGroup(..)
        | Command::MakeGroupWithout(..)
        | Command::RegisterPush(..)
        | Command::SettlePushes(..)
        | Command::ReplayPushes(..)
        | Command::Arrange(..)
        | Command::RevokeTokens(..)
        | Command::ForgetConversation(..)
        | Command::EraseUser(..)
        | Command::ShowPresence(..)
        | Command::FindBlockers(..)
        | Command::LimitBacklog(..)
        | Command::Restore(..)
        | Command::WalkRestored(..)
        | Command::EndResync(..)
        | Command::Subscription(..)
        | Command::Account(..)
        | Command::Decommission
        | Command::RemoveExpired => return None,
    })
}
