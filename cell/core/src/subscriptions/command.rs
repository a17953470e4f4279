//! Sets the cell's list of subscriptions, and advances or discards their positions.

use cell_store::Error;
use cell_types::ConversationId;

use crate::record::reply::{Rejection, Reply};
use crate::state::tables::{Tables, expect_row};
use crate::subscriptions::actions::{EventPosition, SubscriptionCommand, SubscriptionKey};
use crate::subscriptions::row::{Pending, PendingKey};

pub(crate) fn apply(tables: &mut Tables, command: &SubscriptionCommand) -> Result<Reply, Error> {
    match command {
        SubscriptionCommand::Set(subscriptions) => {
            tables.cell.subscriptions.clone_from(subscriptions);
            Ok(Reply::Done)
        }
        SubscriptionCommand::Acknowledge(subscription, positions) => {
            let mut again = Vec::new();
            for (index, position) in positions.iter().enumerate() {
                if tables.owns(position.conversation.home()) {
                    acknowledge(tables, *subscription, position)?;
                } else {
                    again.push(index);
                }
            }
            Ok(Reply::Acknowledged { again })
        }
        SubscriptionCommand::Discard(subscription, conversations) => discard(tables, *subscription, conversations),
    }
}

/// A position that is late, repeated or from before a restore changes nothing.
fn acknowledge(tables: &mut Tables, subscription: SubscriptionKey, position: &EventPosition) -> Result<(), Error> {
    let EventPosition { conversation: id, eseq, incarnation, at } = *position;
    let key = PendingKey { conversation: id, subscription };
    let Some(before) = tables.pending_row(key)?.filter(|row| row.acknowledged < eseq) else { return Ok(()) };
    let conversation = expect_row(tables.conversations.get(&id)?, "conversation")?;
    if eseq > conversation.eseq || conversation.incarnation_of(eseq) != incarnation {
        return Ok(());
    }
    tables.decisions.push(conversation.eseq.get() - eseq.get());
    if eseq == conversation.eseq {
        tables.remove_pending(key, before);
        return Ok(());
    }
    tables.update_pending(key, before, Pending { acknowledged: eseq, since: before.since.max(at) })
}

fn discard(
    tables: &mut Tables,
    subscription: SubscriptionKey,
    conversations: &[ConversationId],
) -> Result<Reply, Error> {
    if tables.cell.subscriptions.iter().any(|subscribed| SubscriptionKey::of(&subscribed.name) == subscription) {
        return Ok(Reply::Rejected(Rejection::Conflict("the subscription is active")));
    }
    for conversation in conversations {
        let key = PendingKey { conversation: *conversation, subscription };
        if let Some(before) = tables.pending_row(key)?.filter(|_| tables.owns(conversation.home())) {
            tables.remove_pending(key, before);
        }
    }
    Ok(Reply::Done)
}
