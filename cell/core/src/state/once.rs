//! Applies a change at most once for each `mid`.

use cell_store::Error;
use cell_types::{ConversationId, MessageId, UserId};
use serde::Serialize;
use xxhash_rust::xxh3::xxh3_64;

use crate::messages::row::requests::{Answered, OwnRequestsKey, Requests, RequestsKey};
use crate::record::change::{Action, Change};
use crate::record::reply::{Rejection, Reply};
use crate::state::key::RowKey;
use crate::state::table::Table;
use crate::state::tables::Tables;

/// Remembers a user's `mid` at the change's home. A change without one is simply applied.
pub(crate) fn for_mid(
    tables: &mut Tables,
    change: &Change,
    apply: impl FnOnce(&mut Tables) -> Result<Reply, Error>,
) -> Result<Reply, Error> {
    let Some((mid, user)) = change.mid.zip(change.actor.user()) else { return apply(tables) };
    let request = (mid, arguments(user, &change.action));
    if let Some(conversation) = change.conversation() {
        let key = RequestsKey { conversation, member: user.key() };
        return once(tables, |tables| &mut tables.requests, key, request, apply);
    }
    let conversation =
        if let Action::Arrange(arrange) = &change.action { arrange.conversation } else { ConversationId::FIRST };
    let key = OwnRequestsKey { user: user.key(), conversation };
    once(
        tables,
        |tables| &mut tables.own_requests,
        key,
        request,
        |tables| {
            let reply = apply(tables)?;
            if reply == Reply::Done {
                // A user with any row must have a user row.
                tables.user_mut(user.key(), user)?;
            }
            Ok(reply)
        },
    )
}

/// Whether a conversation's home has answered this user's `mid`.
pub(crate) fn is_answered(tables: &Tables, id: ConversationId, user: &UserId, mid: MessageId) -> Result<bool, Error> {
    let known = tables.requests.get(&RequestsKey { conversation: id, member: user.key() })?;
    Ok(known.is_some_and(|known| known.find(mid).is_some()))
}

/// The hash that tells a retry from a reuse of its `mid`. Rows store it, so the input of an existing arm never changes.
fn arguments(user: &UserId, action: &Action) -> u64 {
    match action {
        Action::Amend(it) => hash(&(0_u8, user, it.conversation, it.cseq, &it.change)),
        Action::Pin(it) => hash(&(1_u8, user, it.conversation, it.cseq, it.on)),
        Action::SetTimer(it) => hash(&(2_u8, user, it.conversation, it.ttl)),
        Action::Block(it) => hash(&(3_u8, user, &it.user, it.on)),
        Action::Arrange(it) => hash(&(4_u8, user, it.conversation, it.mute_until, it.archived, it.marked, it.notify)),
        Action::ShowPresence(it) => hash(&(5_u8, user, it.to)),
        Action::ReadAll(it) => hash(&(6_u8, user, &it.tag)),
        Action::Join(it) => hash(&(7_u8, user, it.conversation)),
        other => hash(&(8_u8, other)),
    }
}

pub(crate) fn hash(arguments: &impl Serialize) -> u64 {
    xxh3_64(&postcard::to_vec(arguments).expect("writing to memory cannot fail"))
}

/// A retry gets the first answer, whatever has changed since. A request that is refused or unfinished does not use up its `mid`.
pub(crate) fn once<K: RowKey>(
    tables: &mut Tables,
    table: fn(&mut Tables) -> &mut Table<K, Requests>,
    key: K,
    (mid, hash): (MessageId, u64),
    apply: impl FnOnce(&mut Tables) -> Result<Reply, Error>,
) -> Result<Reply, Error> {
    let hash = hash.to_le_bytes();
    if let Some(first) = table(tables).get(&key)?.and_then(|requests| requests.find(mid)) {
        let answer = first.revision.map_or(Reply::Done, |revision| Reply::Amended { revision });
        return Ok(if first.hash == hash { answer } else { Reply::Rejected(Rejection::MidReuse) });
    }
    let reply = apply(tables)?;
    let revision = match reply {
        Reply::Done => None,
        Reply::Amended { revision } => Some(revision),
        _ => return Ok(reply),
    };
    table(tables).get_mut_or(&key, Requests::default)?.remember(Answered { mid, hash, revision });
    Ok(reply)
}
