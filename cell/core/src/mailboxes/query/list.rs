//! Walks a user's list of conversations, newest first, by merging the partitions that a filter selects.

use std::ops::RangeInclusive;

use cell_store::Error;
use cell_types::{ConversationId, ListFilter, Tag, Useq, UserKey};

use crate::mailboxes::row::listing::{ListedKey, Partition};
use crate::mailboxes::row::member::{ActivityKey, Member, MemberKey};
use crate::state::tables::{Tables, expect_row};
use crate::users::row::member_settings::SettingsView;

/// A conversation, and the mailbox entry that is its position in the list.
type Listed = Result<(Useq, ConversationId), Error>;

impl Tables {
    /// The conversations at these positions that match the filter.
    pub(crate) fn list(
        &self,
        user: UserKey,
        filter: &ListFilter,
        positions: RangeInclusive<Useq>,
    ) -> Result<impl Iterator<Item = Listed>, Error> {
        let selects_all = filter.selects_all();
        let check = move |row: Listed| {
            let (newest, conversation) = row?;
            if selects_all {
                return Ok(Some((newest, conversation)));
            }
            let at = MemberKey { user, conversation };
            let member = expect_row(self.members.get(&at)?, "member")?;
            Ok(self
                .matches(at, &member, self.settings_view(at, &member)?.as_deref(), filter)
                .then_some((newest, conversation)))
        };
        Ok(self.candidates(user, filter, positions)?.map(check).filter_map(Result::transpose))
    }

    /// The same without reading any member's row. It also has the conversations that are in no partition yet, and those whose unread
    /// messages are all gone.
    pub(crate) fn candidates(
        &self,
        user: UserKey,
        filter: &ListFilter,
        positions: RangeInclusive<Useq>,
    ) -> Result<impl Iterator<Item = Listed> + use<'_>, Error> {
        let (oldest, newest) = (*positions.start(), *positions.end());
        let mut sources: Vec<Box<dyn Iterator<Item = Listed> + '_>> = Vec::new();
        if let Some(conversation) = filter.conversation {
            let member = self.members.get(&MemberKey { user, conversation })?;
            let place = member.map(|member| self.place_in_list(user, &member)).transpose()?.flatten();
            sources.push(Box::new(
                place.filter(|place| positions.contains(place)).map(|place| Ok((place, conversation))).into_iter(),
            ));
        } else if oldest <= newest {
            let tag = filter.tag.as_ref().map_or(ListedKey::ANY_TAG, Tag::key);
            for partition in Partition::all().filter(|partition| partition.is_selected_by(filter)) {
                let rows = self.listed.range(
                    ListedKey::new(user, tag, partition, newest),
                    ListedKey::new(user, tag, partition, oldest),
                )?;
                sources.push(Box::new(rows.map(|row| row.map(|(key, id)| (key.newest(), id.0)))));
            }
            if filter.tag.is_none() {
                let rows = self.activity.range(ActivityKey::new(user, newest), ActivityKey::new(user, oldest))?;
                sources.push(Box::new(rows.map(|row| row.map(|(key, id)| (key.newest(), id.0)))));
            }
        }
        let mut sources: Vec<_> = sources.into_iter().map(Iterator::peekable).collect();
        Ok(std::iter::from_fn(move || {
            // An error comes first.
            let position = |row: &Listed| row.as_ref().map_or(u64::MAX, |(newest, _)| newest.get());
            let heads = sources.iter_mut().filter_map(|source| Some((source.peek().map(position)?, source)));
            heads.max_by_key(|(position, _)| *position)?.1.next()
        }))
    }

    /// The conversation's position in its member's list, if it is listed.
    pub(crate) fn place_in_list(&self, user: UserKey, member: &Member) -> Result<Option<Useq>, Error> {
        match (member.listing.place, member.newest()) {
            (None, Some(newest)) => Ok(self.activity.get(&ActivityKey::new(user, newest))?.map(|_| newest)),
            (place, _) => Ok(place.map(|(_, newest)| newest)),
        }
    }

    pub(crate) fn matches(
        &self,
        at: MemberKey,
        member: &Member,
        view: Option<&SettingsView>,
        filter: &ListFilter,
    ) -> bool {
        let partition = Partition::of(
            at.conversation,
            &view.map(SettingsView::settings).unwrap_or_default(),
            self.unread(member, view) > 0,
        );
        partition.is_selected_by(filter)
            && filter.tag.as_ref().is_none_or(|tag| member.listing.tags.contains(&tag.key()))
    }
}
