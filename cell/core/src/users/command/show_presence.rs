//! Sets who may see a user's presence. Only the user's home cell stores and checks this setting.

use std::sync::Arc;

use cell_store::Error;
use cell_types::UserId;

use crate::mailboxes::command::append::append;
use crate::mailboxes::stored::{MailboxEntry, MailboxKind};
use crate::record::effect::Effect;
use crate::record::reply::Reply;
use crate::state::tables::Tables;
use crate::users::actions::settings::ShowPresence;

pub(crate) fn show_presence(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    id: &UserId,
    ShowPresence { to, .. }: &ShowPresence,
) -> Result<Reply, Error> {
    let key = id.key();
    if tables.users.get(&key)?.map_or_else(Default::default, |user| user.shown_to) != *to {
        tables.user_mut(key, id)?.shown_to = *to;
        let kind = MailboxKind::AudienceChanged { to: *to };
        append(tables, effects, key, id, Arc::new(MailboxEntry { at: tables.position.log_time, kind }))?;
        effects.push(Effect::AudienceChanged { user: key });
    }
    Ok(Reply::Done)
}

#[cfg(test)]
mod tests {
    use cell_types::Audience;

    use super::*;
    use crate::mailboxes::view::SessionStart;
    use crate::record::*;
    use crate::tests::test_cell::*;

    fn show(cell: &mut TestCell, id: &str, to: Audience) -> Vec<String> {
        assert_eq!(cell.apply(client(user(id), ShowPresence::new(to))), Reply::Done);
        cell.take_effects()
    }

    fn sees(cell: &TestCell, by: &str, of: &str) -> bool {
        cell.state.shows_presence(&user(of), &user(by)).unwrap()
    }

    #[test]
    fn presence_is_visible_only_to_the_audience() {
        let mut cell = TestCell::new();
        assert!(sees(&cell, "bob", "alice"), "nobody has ever heard of alice");
        cell.send("bob", "alice", "hello");
        cell.take_effects();
        assert_eq!(
            show(&mut cell, "alice", Audience::Contacts),
            ["alice 3: shown to Contacts", "others see alice anew"]
        );
        assert!(show(&mut cell, "alice", Audience::Contacts).is_empty(), "it is so already");
        assert!(!sees(&cell, "bob", "alice"), "whoever writes to one is no contact yet");
        cell.send("alice", "bob", "who are you?");
        assert!(cell.take_effects().contains(&"others see alice anew".to_owned()));
        assert!(sees(&cell, "bob", "alice") && !sees(&cell, "carol", "alice"));
        cell.send("alice", "bob", "well?");
        assert!(!cell.take_effects().contains(&"others see alice anew".to_owned()), "bob knows already");
        show(&mut cell, "alice", Audience::Nobody);
        assert!(!sees(&cell, "bob", "alice") && sees(&cell, "alice", "alice"));
    }

    #[test]
    fn a_blocked_user_never_sees_presence() {
        let mut cell = TestCell::new();
        cell.apply(client(user("alice"), Block::new(user("bob"), true)));
        assert_eq!(cell.take_effects(), ["alice 1: bob is blocked", "others see alice anew"]);
        assert!(!sees(&cell, "bob", "alice") && sees(&cell, "alice", "bob"));
        cell.apply(client(user("alice"), Block::new(user("bob"), false)));
        assert!(sees(&cell, "bob", "alice"));
    }

    #[test]
    fn a_new_device_gets_the_audience() {
        let mut cell = TestCell::new();
        show(&mut cell, "alice", Audience::Nobody);
        let SessionStart::Fresh { shown_to, .. } = cell.open("alice", None) else { panic!("resumed") };
        assert_eq!(shown_to, Audience::Nobody);
    }
}
