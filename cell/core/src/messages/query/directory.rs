//! Lists the conversations of a range for the backend, all of them or those with a tag.

use cell_store::{Entity, Error};
use cell_types::{ConversationId, KeyRange, PlacementKey, Tag};

use crate::messages::row::tagged::ByTag;
use crate::messages::view::Description;
use crate::record::reply::Rejection;
use crate::removal::command::sweep::next_entity;
use crate::state::State;
use crate::state::key::ChatEntity;

/// Users and conversations that one page scans. No log entry is applied meanwhile.
const SCANNED_MAX: usize = if cfg!(test) { 3 } else { 1_000 };

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DirectoryPage {
    pub conversations: Vec<(ConversationId, Description)>,
    /// Where the next page begins. `None` at the end of the key space.
    pub next: Option<ConversationId>,
}

impl State {
    /// At most `limit` conversations from `from` on, which need not exist, and at most to the end of its range.
    pub fn directory(
        &self,
        tag: Option<&Tag>,
        from: ConversationId,
        limit: usize,
    ) -> Result<Result<DirectoryPage, Rejection>, Error> {
        let range = match self.served_range(from.home()) {
            Ok(range) => range,
            Err(rejection) => return Ok(Err(rejection)),
        };
        let (mut ids, unscanned) = match tag {
            Some(tag) => (self.tagged_in(range, tag, from, limit + 1)?, None),
            None => self.all_in(range, from, limit + 1)?,
        };
        let next_range =
            u64::try_from(range.end()).ok().map(|key| Entity::before(PlacementKey::new(key)).conversation_at_most());
        let next = ids.get(limit).copied().or(unscanned).or(next_range);
        ids.truncate(limit);
        let described = ids.into_iter().map(|id| Ok(self.describe(id)?.ok().map(|description| (id, description))));
        Ok(Ok(DirectoryPage {
            conversations: described.filter_map(Result::transpose).collect::<Result<_, Error>>()?,
            next,
        }))
    }

    fn tagged_in(
        &self,
        range: KeyRange,
        tag: &Tag,
        from: ConversationId,
        count_max: usize,
    ) -> Result<Vec<ConversationId>, Error> {
        let (first, last) = (ByTag(tag.key(), from), ByTag(tag.key(), ConversationId::LAST));
        let keys = self.tables.tag_index.range(self.tables.disk(), &first, &last, count_max)?;
        Ok(keys.into_iter().map(|ByTag(_, id)| id).take_while(|id| range.contains(id.home())).collect())
    }

    /// Also returns where a scan that has reached its limit continues.
    fn all_in(
        &self,
        range: KeyRange,
        from: ConversationId,
        count_max: usize,
    ) -> Result<(Vec<ConversationId>, Option<ConversationId>), Error> {
        let (mut ids, mut next) = (Vec::new(), Some(Entity::conversation(from)));
        for _ in 0..SCANNED_MAX {
            let Some(entity) = next.filter(|_| ids.len() < count_max) else { break };
            if let Some(id) = entity.as_conversation()
                && self.tables.conversations.get(&id)?.is_some_and(|row| row.exists())
            {
                ids.push(id);
            }
            next = next_entity(&self.tables, entity, range)?;
        }
        Ok((ids, next.map(Entity::conversation_at_most)))
    }
}
