//! Checks that a user's conversation list contains each of the user's conversations exactly once. A direct conversation
//! counts from its first message.

use std::collections::BTreeSet;

use super::{Check, Truth, Violation, name};

#[derive(Default)]
pub(super) struct ListedOnce;

impl Check for ListedOnce {
    fn name(&self) -> &'static str {
        "listed once"
    }

    fn finish(&mut self, truth: &Truth) -> Result<(), Violation> {
        for (user, list) in &truth.lists {
            let mut listed = BTreeSet::new();
            if let Some(twice) = list.iter().find(|conversation| !listed.insert(**conversation)) {
                return Err(format!("{}'s list names {twice} twice", name(user)));
            }
            for (id, known) in &truth.conversations {
                if known.members.contains(user) && !listed.contains(id) {
                    return Err(format!("{}'s list does not name {id}", name(user)));
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use cell_types::{ConversationId, MessageId, UserId};

    use super::*;
    use crate::check::truth::Conversation;

    #[test]
    fn detects_a_conversation_that_is_listed_twice_or_not_at_all() {
        let (alice, bob): (UserId, UserId) = ("alice".parse().unwrap(), "bob".parse().unwrap());
        let verdict = |conversation, list: Vec<ConversationId>| {
            let mut truth = Truth::default();
            let members = BTreeSet::from([alice.clone(), bob.clone()]);
            truth.conversations.insert(conversation, Conversation { members, messages: Vec::new() });
            truth.lists.insert(alice.clone(), list);
            ListedOnce.finish(&truth)
        };
        for id in [ConversationId::direct(&alice, &bob), ConversationId::group(&bob, MessageId::from_u128(1))] {
            assert_eq!(verdict(id, vec![id]), Ok(()));
            assert!(verdict(id, vec![id, id]).is_err());
            assert!(verdict(id, vec![]).is_err());
        }
    }
}
