//! Strategies for the frames of feature level 2.

use cell_protocol::{Answer, Command, EventKind};
use cell_types::Notice;
use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;

use super::{conversation, conversation_ref, cseq, mid, time, user};

const NAME: &str = "\\PC{1,128}";

pub(super) fn command() -> impl Strategy<Value = Command> {
    prop_oneof![
        (conversation_ref(), cseq(), any::<bool>()).prop_map(|(conversation, cseq, on)| Command::Pin {
            conversation,
            cseq,
            on,
            mid: None
        }),
        conversation_ref().prop_map(|conversation| Command::Pins { conversation }),
        (mid(), conversation_ref(), NAME).prop_map(|(mid, conversation, name)| Command::Rename {
            mid,
            conversation,
            name
        }),
        (conversation_ref(), cseq()).prop_map(|(conversation, upto)| Command::Clear { conversation, upto }),
    ]
}

pub(super) fn event() -> impl Strategy<Value = EventKind> {
    let by = || option::of(user());
    prop_oneof![
        (conversation(), cseq(), any::<bool>(), by()).prop_map(|(conv, cseq, on, by)| Notice::Pin {
            conv,
            cseq,
            on,
            by
        }),
        (conversation(), NAME, by(), time()).prop_map(|(conv, name, by, ts)| Notice::Rename { conv, name, by, ts }),
        (conversation(), cseq()).prop_map(|(conv, upto)| Notice::Clear { conv, upto }),
    ]
    .prop_map(EventKind::Notice)
}

pub(super) fn answer() -> impl Strategy<Value = Answer> {
    (conversation(), vec(cseq(), 0..4)).prop_map(|(conversation, pins)| Answer::Pins { conversation, pins })
}
