//! Applies a write at most once for each `mid`.

use cell_types::{ConversationId, MessageId};
use serde::Serialize;
use xxhash_rust::xxh3::xxh3_64;

use super::conversation::{amend::amend, pin::pin, set_timer::set_timer};
use super::user::{arrange::arrange, block::block, read_all::read_all, show_presence::show_presence};
use crate::effect::Effect;
use crate::record::{Identified, Write};
use crate::reply::{Rejection, Reply};
use crate::row::{Answered, OwnRequestsKey, Requests, RequestsKey};
use crate::state::Error;
use crate::store::{RowKey, Table};
use crate::tables::Tables;

pub(super) fn run(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    Identified { mid, write }: &Identified,
) -> Result<Reply, Error> {
    let mut apply = |tables: &mut Tables| match write {
        Write::React(react) => amend(tables, effects, react),
        Write::Pin(request) => pin(tables, effects, request),
        Write::SetTimer(set) => set_timer(tables, effects, set),
        Write::Block(request) => block(tables, effects, request),
        Write::Arrange(request, marks) => arrange(tables, effects, request, *marks),
        Write::ShowPresence(show) => show_presence(tables, effects, show),
        Write::ReadAll(read) => read_all(tables, effects, read),
        Write::Join(join) => super::group::join::join(tables, effects, join),
    };
    let (Some(mid), user) = (*mid, write.user().key()) else { return apply(tables) };
    if let Some(conversation) = write.conversation() {
        return once(
            tables,
            |tables| &mut tables.requests,
            RequestsKey { conversation, member: user },
            (mid, write),
            apply,
        );
    }
    let conversation =
        if let Write::Arrange(arrange, _) = write { arrange.conversation } else { ConversationId::FIRST };
    once(
        tables,
        |tables| &mut tables.own_requests,
        OwnRequestsKey { user, conversation },
        (mid, write),
        |tables| {
            let reply = apply(tables)?;
            if reply == Reply::Done {
                // A user with any row must have a user row.
                tables.user_mut(user, write.user())?;
            }
            Ok(reply)
        },
    )
}

/// A retry gets the first answer, whatever has changed since. A request that is refused or unfinished does not use up its `mid`.
pub(super) fn once<K: RowKey>(
    tables: &mut Tables,
    table: fn(&mut Tables) -> &mut Table<K, Requests>,
    key: K,
    (mid, arguments): (MessageId, &impl Serialize),
    apply: impl FnOnce(&mut Tables) -> Result<Reply, Error>,
) -> Result<Reply, Error> {
    if let Err(rejection) = tables.check_owner(key.entity().placement()) {
        return Ok(Reply::Rejected(rejection));
    }
    let hash = xxh3_64(&postcard::to_vec(arguments).expect("writing to memory cannot fail")).to_le_bytes();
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
