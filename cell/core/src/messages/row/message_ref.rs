//! The fields of a message that searches, deduplication and receipts need, borrowed from a decoded message or from the
//! bytes of its block.
//!
//! Decoding allocates three times per message, and these readers scan many messages and keep few.

use cell_types::{Body, Cseq, Eseq, MessageId, Reaction, Timestamp};
use serde::Deserialize;

use crate::mailboxes::stored::Message;
use crate::messages::extras::MessageFlags;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(from = "Stored<'a>")]
pub(crate) struct MessageRef<'a> {
    pub(crate) cseq: Cseq,
    #[serde(borrow)]
    pub(crate) sender: &'a str,
    pub(crate) mid: Option<MessageId>,
    pub(crate) is_system: bool,
    pub(crate) body: Option<&'a [u8]>,
    pub(crate) re: Option<Cseq>,
}

/// The layout of [`Message`], which never changes.
#[derive(Deserialize)]
struct Stored<'a> {
    cseq: Cseq,
    _eseq: Eseq,
    sender: &'a str,
    mid: Option<MessageId>,
    _ts: Timestamp,
    body: Option<&'a [u8]>,
    flags: MessageFlags,
    _revision: u32,
    re: Option<Cseq>,
    #[serde(borrow)]
    _reactions: Vec<(&'a str, Reaction)>,
    _exp: Option<Timestamp>,
}

impl<'a> MessageRef<'a> {
    /// The messages at the start of a block's payload. `None` if it has another form.
    pub(crate) fn all_in(payload: &'a [u8]) -> Option<Vec<Self>> {
        postcard::take_from_bytes(payload).ok().map(|(all, _)| all)
    }

    pub(crate) fn body_len(self) -> usize {
        self.body.map_or(0, <[u8]>::len)
    }
}

impl<'a> From<Stored<'a>> for MessageRef<'a> {
    fn from(Stored { cseq, sender, mid, flags, body, re, .. }: Stored<'a>) -> Self {
        Self { cseq, sender, mid, is_system: flags.system, body, re }
    }
}

impl<'a> From<&'a Message> for MessageRef<'a> {
    fn from(message: &'a Message) -> Self {
        let body = message.body.as_ref().map(Body::as_bytes);
        let Message { cseq, mid, re, .. } = *message;
        Self { cseq, sender: message.sender.as_str(), mid, is_system: message.flags.system, body, re }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use cell_store::Row;

    use super::*;
    use crate::messages::row::message::MessageBlock;
    use crate::tests::test_cell::*;

    #[test]
    fn a_block_yields_the_same_references_whether_it_is_decoded_or_not() {
        let full = Message {
            cseq: Cseq::new(1),
            eseq: Eseq::new(300),
            sender: user("alice"),
            mid: Some(MessageId::from_u128(u128::MAX)),
            ts: START,
            body: Some(body(r#""hi""#)),
            flags: MessageFlags { system: true, ..MessageFlags::default() },
            revision: 200,
            re: Some(Cseq::new(999)),
            reactions: vec![(user("bob"), "👍".parse().unwrap())],
            exp: Some(START),
        };
        let bare = Message { cseq: Cseq::new(2), mid: None, body: None, re: None, exp: None, ..full.clone() };
        let (mut block, mut payload) = (MessageBlock::default(), Vec::new());
        [&full, &bare].into_iter().for_each(|message| block.push(Arc::new(message.clone()), [7; 16]));
        block.write(&mut payload);
        assert_eq!(MessageRef::all_in(&payload), Some(vec![(&full).into(), (&bare).into()]));
    }
}
