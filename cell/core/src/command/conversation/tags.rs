//! Changes a conversation's tags.

use cell_types::{ConversationId, Tag, UserKey};

use super::announce::full_backlog;
use super::publish::announce_change;
use crate::command::identified::once;
use crate::effect::Effect;
use crate::record::UpdateGroup;
use crate::reply::Reply;
use crate::row::{Changed, GroupDetails, GroupDetailsKey, RequestsKey, Tagged, TaggedKey};
use crate::state::Error;
use crate::tables::Tables;

/// For a direct conversation. A group's tags change together with its name and data.
pub(super) fn tag_direct(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    update: &UpdateGroup,
    tags: &[Tag],
) -> Result<Reply, Error> {
    let id = update.conversation;
    let key = RequestsKey { conversation: id, member: UserKey::FIRST };
    once(
        tables,
        |tables| &mut tables.requests,
        key,
        (update.mid, &tags),
        |tables| {
            if tables.group_details.get(&GroupDetailsKey(id))?.unwrap_or_default().tags != tags {
                if let Some(rejection) = full_backlog(tables, id)? {
                    return Ok(Reply::Rejected(rejection));
                }
                store_tags(tables, id, tags)?;
                announce_change(tables, effects, id, Changed::Labels)?;
            }
            Ok(Reply::Done)
        },
    )
}

/// Replaces the tags, and the rows by which the backend finds the conversation.
pub(in crate::command) fn store_tags(tables: &mut Tables, id: ConversationId, tags: &[Tag]) -> Result<(), Error> {
    let details = tables.group_details.get_mut_or(&GroupDetailsKey(id), GroupDetails::default)?;
    for old in std::mem::replace(&mut details.tags, tags.to_vec()) {
        tables.tagged.remove(&TaggedKey(id, old.key()));
    }
    tags.iter().try_for_each(|tag| tables.tagged.get_mut_or(&TaggedKey(id, tag.key()), || Tagged).map(drop))
}
