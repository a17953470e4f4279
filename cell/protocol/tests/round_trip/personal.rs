//! Strategies for the commands and events of user settings.

use super::*;

use cell_types::Audience;

pub(super) fn command() -> impl Strategy<Value = Command> {
    let set = prop_oneof![
        (option::of(time()), any::<bool>().prop_map(Some)),
        (time().prop_map(Some), option::of(any::<bool>())),
    ];
    prop_oneof![
        (user(), any::<bool>()).prop_map(|(user, on)| Command::Block { user, on, mid: None }),
        (conversation_ref(), cseq()).prop_map(|(conversation, cseq)| Command::Hide { conversation, cseq }),
        (conversation_ref(), set).prop_map(|(conversation, (mute_until, archived))| Command::Arrange {
            conversation,
            mute_until,
            archived,
            marked: None,
            mid: None,
            notify: None
        }),
        audience().prop_map(|to| Command::ShowPresence { to, mid: None }),
    ]
}

pub(super) fn audience() -> impl Strategy<Value = Audience> {
    prop_oneof![Just(Audience::Everybody), Just(Audience::Contacts), Just(Audience::Nobody)]
}

pub(super) fn event() -> impl Strategy<Value = EventKind> {
    prop_oneof![
        (user(), any::<bool>()).prop_map(|(user, on)| EventKind::Blocked { user, on }),
        (conversation(), cseq()).prop_map(|(conversation, cseq)| EventKind::Hidden { conversation, cseq }),
        (conversation(), time(), any::<bool>()).prop_map(|(conversation, mute_until, archived)| {
            EventKind::Arranged { conversation, mute_until, archived, marked: false, notify: Default::default() }
        }),
        audience().prop_map(|to| EventKind::Shown { to }),
    ]
}
