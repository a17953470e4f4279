//! A block that grows as bytes equals one that is decoded.

use std::fmt::Debug;
use std::sync::Arc;

use cell_store::growing::{Growing, ITEMS_MAX, LEN_MAX};
use cell_store::kind::typed;
use cell_store::slot::{Peek, Value};
use cell_store::{Item, Row, codec};
use cell_types::{Cseq, Eseq, MessageId, Useq};
use proptest::prelude::*;

use crate::mailboxes::row::mailbox::MailboxBlock;
use crate::mailboxes::stored::{MailboxEntry, MailboxKind, Message};
use crate::messages::extras::MessageFlags;
use crate::messages::row::message::{MessageBlock, NewMessage};
use crate::messages::row::message_ref::MessageRef;
use crate::state::key::RowKey;
use crate::state::table::Table;
use crate::tests::test_cell::*;
use crate::users::row::push::PushKey;

fn message((index, len): (usize, &usize)) -> Message {
    Message {
        cseq: Cseq::new(index as u64 + 1),
        eseq: Eseq::new(300),
        sender: user("alice"),
        mid: Some(MessageId::from_u128(index as u128)),
        ts: START,
        body: Some(body(&"7".repeat(*len))),
        flags: MessageFlags::default(),
        revision: 0,
        re: None,
        reactions: Vec::new(),
        exp: None,
    }
}

/// Appends the items both ways, and compares after each.
fn grow<V, I>(items: impl Iterator<Item = [I; 2]>, check: impl Fn(Peek<'_, V>, Peek<'_, V>))
where
    V: Row + Clone + Default + PartialEq + Debug,
    I: Item<V>,
{
    let (kind, key) = (Table::<PushKey, V>::KIND, PushKey(user("alice").key()).to_bytes());
    let (mut value, mut expected) = (Value::Growing(Box::new(Growing::new(I::TRAILER))), V::default());
    for [item, again] in items {
        value.append(kind, &key, item, &mut Vec::new()).unwrap();
        again.push_to(&mut expected);
        assert_eq!(*typed::<V>(value.read(kind, &key).unwrap()), expected);
        let [mut bytes, mut expected_bytes] = [Vec::new(), Vec::new()];
        value.encode(kind, &key, &mut bytes);
        codec::encode(key.as_slice(), &expected, &mut expected_bytes);
        assert_eq!(bytes, expected_bytes);
        if let Value::Growing(block) = &value {
            assert_eq!(block.content_len(), expected.content_len());
            check(Peek::Growing(block), Peek::Decoded(Arc::new(expected.clone())));
        } else {
            assert!(bytes.len() > LEN_MAX, "a short block was decoded");
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn a_growing_block_equals_a_decoded_one(lens in prop::collection::vec(1..1_500_usize, 1..=ITEMS_MAX)) {
        let messages: Vec<_> = lens.iter().enumerate().map(message).collect();
        let items = messages.iter().map(|message| [(); 2].map(|()| NewMessage(message, [message.cseq.get() as u8; 16])));
        grow::<MessageBlock, _>(items, |growing, decoded| {
            let all = |block| (1..=16).map(|cseq| MessageBlock::peek(block, Cseq::new(cseq))).collect();
            let [growing, decoded]: [Vec<Option<MessageRef<'_>>>; 2] = [&growing, &decoded].map(all);
            assert_eq!(growing, decoded);
        });

        let conversation = direct("alice", "bob");
        let entry = |(message, len): (&Message, &usize)| {
            let kind = match len % 3 {
                0 => MailboxKind::Conversation { conversation, with: user("bob") },
                1 => MailboxKind::Read { conversation, user: user("bob"), upto: message.cseq },
                _ => MailboxKind::Message { conversation, message: message.clone() },
            };
            [(); 2].map(|()| Arc::new(MailboxEntry { at: START, kind: kind.clone() }))
        };
        grow::<MailboxBlock, _>(messages.iter().zip(&lens).map(entry), |growing, decoded| {
            for useq in (1..=16).map(Useq::new) {
                assert_eq!(MailboxBlock::peek(&growing, useq), MailboxBlock::peek(&decoded, useq));
            }
        });
    }
}
