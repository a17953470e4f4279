//! The groups that the chat knows, and the handling of their events.

use std::collections::BTreeMap;

use cell_client::{Conversation, ConversationId, ConversationKind, MemberChange, MemberRole, SendTarget, UserId};

use super::{ChatState, Effect, print};
use crate::chat::lines::{in_group, list_lines, member_line, printable, rename_line};

/// The placeholder for a group whose name is not known yet.
const UNNAMED: &str = "group";

/// The names of the groups, and their numbers for names that are hard to type.
#[derive(Default)]
pub(super) struct Groups {
    names: BTreeMap<ConversationId, String>,
    /// The names of groups that the user has left. A large group's last messages arrive after the leave.
    former: BTreeMap<ConversationId, String>,
    /// The groups of the last `/list`, numbered from 1.
    listed: Vec<ConversationId>,
    /// Some names are not loaded, so a name that seems unique may be ambiguous.
    pub(super) is_incomplete: bool,
}

pub(super) fn is_group(conversation: ConversationId) -> bool {
    conversation.kind() == ConversationKind::Group
}

impl Groups {
    /// Records a group's name. Returns true if the group is new.
    pub(super) fn record(&mut self, view: &Conversation) -> bool {
        let name = printable(view.name.as_deref().unwrap_or(UNNAMED));
        is_group(view.id) && self.names.insert(view.id, name).is_none()
    }

    /// Records the names from a complete conversation list.
    fn record_all(&mut self, conversations: &[Conversation]) {
        for conversation in conversations {
            self.record(conversation);
        }
        self.is_incomplete = false;
    }

    /// Marks every group that is not in `all` as left. The chat missed those events.
    pub(super) fn retain(&mut self, all: &[Conversation]) {
        self.former.extend(self.names.extract_if(.., |group, _| all.iter().all(|view| view.id != *group)));
    }

    pub(super) fn name(&self, group: ConversationId) -> &str {
        self.names.get(&group).or_else(|| self.former.get(&group)).map_or(UNNAMED, String::as_str)
    }

    /// The group's label in printed lines.
    pub(super) fn label(&self, group: ConversationId) -> String {
        format!("[{}]", self.name(group))
    }
}

impl ChatState {
    /// Resolves a number from the last list, or else a name. Numbers take precedence, because any user can create a
    /// group with any name and add this user to it.
    pub(super) fn find_group(&self, wanted: &str) -> Result<ConversationId, String> {
        let index = wanted.parse::<usize>().ok().and_then(|number| number.checked_sub(1));
        if let Some(group) = index.and_then(|index| self.groups.listed.get(index)) {
            return Ok(*group);
        }
        let mut named = self.groups.names.iter().filter(|(_, name)| *name == wanted).map(|(group, _)| *group);
        match (named.next(), named.next()) {
            (Some(group), None) if !self.groups.is_incomplete => Ok(group),
            (Some(_), Some(_)) => Err(format!("several groups are called {wanted}: use a number from /list")),
            _ => Err(format!("no group is called {wanted:?}: /list shows names and numbers")),
        }
    }

    /// Handles the response to [`Effect::ShowList`].
    pub(in crate::chat) fn on_list(&mut self, conversations: &[Conversation]) -> Vec<Effect> {
        self.groups.record_all(conversations);
        self.groups.listed = conversations.iter().map(|view| view.id).filter(|id| is_group(*id)).collect();
        list_lines(conversations).into_iter().map(print).collect()
    }

    /// Handles the response to [`Effect::LoadGroupNames`].
    pub(in crate::chat) fn on_names(&mut self, conversations: &[Conversation]) -> Vec<Effect> {
        self.groups.record_all(conversations);
        Vec::new()
    }

    /// Handles the response to [`Effect::FindGroup`].
    pub(in crate::chat) fn on_group_lookup(&mut self, name: &str, conversations: &[Conversation]) -> Vec<Effect> {
        self.groups.record_all(conversations);
        match self.find_group(name) {
            Ok(group) => self.select(SendTarget::Conversation(group)),
            Err(why) => self.on_group_error(&why),
        }
    }

    /// Handles the response to [`Effect::CreateGroup`].
    pub(in crate::chat) fn on_created(&mut self, group: ConversationId, name: String) -> Vec<Effect> {
        self.groups.names.insert(group, name);
        self.select(SendTarget::Conversation(group))
    }

    /// Reports a failure to create or find a group, or to remove a member. Clears the selection, so that the next lines
    /// do not reach the wrong recipients.
    pub(in crate::chat) fn on_group_error(&mut self, why: &str) -> Vec<Effect> {
        let deselected = self.peer.take().map(|_| "; no conversation is selected now: use /to or /group");
        vec![Effect::Error(format!("{why}{}", deselected.unwrap_or_default()))]
    }

    /// Handles the response to [`Effect::LeaveGroup`], or a leave on another device.
    pub(in crate::chat) fn on_left(&mut self, group: ConversationId) -> Vec<Effect> {
        let label = self.groups.label(group);
        match self.forget(group) {
            true => vec![print(format!("you left {label}"))],
            false => Vec::new(),
        }
    }

    /// Records that the user is not a member any more. Returns false if that was already known.
    fn forget(&mut self, group: ConversationId) -> bool {
        self.peer.take_if(|peer| *peer == SendTarget::Conversation(group));
        let Some(name) = self.groups.names.remove(&group) else { return false };
        self.groups.former.insert(group, name);
        true
    }

    pub(super) fn on_conversation(&mut self, view: &Conversation) -> Vec<Effect> {
        let is_new = self.groups.record(view);
        let name = self.groups.name(view.id);
        is_new.then(|| print(format!("you are in [{name}]: /group {name}"))).into_iter().collect()
    }

    pub(super) fn on_renamed(&mut self, group: ConversationId, name: &str, by: Option<&UserId>) -> Vec<Effect> {
        let (old, new) = (self.groups.name(group), printable(name));
        // A large group may report the same name again.
        if by.is_none() && old == new {
            return Vec::new();
        }
        let line = in_group(old, &rename_line(&new, by));
        let has_left = self.groups.former.contains_key(&group) && !self.groups.names.contains_key(&group);
        let names = if has_left { &mut self.groups.former } else { &mut self.groups.names };
        names.insert(group, new);
        vec![print(line)]
    }

    pub(super) fn on_member(
        &mut self,
        group: ConversationId,
        user: &UserId,
        change: MemberChange,
        role: Option<MemberRole>,
        by: &UserId,
    ) -> Vec<Effect> {
        let is_me = *user == self.me;
        if is_me && change == MemberChange::Leave {
            return self.on_left(group);
        }
        let line = in_group(self.groups.name(group), &member_line(user, change, role, by));
        if is_me && change == MemberChange::Remove {
            self.forget(group);
        }
        vec![print(line)]
    }
}
