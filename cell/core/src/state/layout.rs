//! Finds the entries of a block and their bodies in its bytes, without decoding them.
//!
//! This repeats the field order of [`crate::mailboxes::stored::Message`]. A mistake here costs space, never data: the codec is lossless
//! wherever it cuts.

use std::ops::Range;

use cell_store::codec::BLOCK_PAYLOAD_AT;
use cell_store::pack::varint;
use cell_store::schema::Entry;

use crate::mailboxes::row::long_body::LongBodyKey;
use crate::mailboxes::row::mailbox::MailboxBlockKey;
use crate::mailboxes::stored::MailboxKind;
use crate::messages::row::message::MessageBlockKey;
use crate::state::key::RowKey;

/// The length of a `mid`, and of the tag in a conversation's ID.
const ID_LEN: usize = 16;

/// The header of a block of this kind, and then as many of its entries as can be read.
pub(crate) fn entries(kind: u8, row: &[u8]) -> impl Iterator<Item = Entry> {
    let mut reader = Reader { rest: row.get(BLOCK_PAYLOAD_AT..).unwrap_or_default(), row_len: row.len() };
    let count = if kind == LongBodyKey::KIND { 1 } else { reader.rest.split_off_first().map_or(0, |count| *count) };
    let header = Entry { text: reader.nothing(), end: reader.at() };
    let entries = (0..count).map_while(move |_| {
        let text = match kind {
            MailboxBlockKey::KIND => reader.mailbox_entry(),
            MessageBlockKey::KIND => reader.message(),
            _ => reader.bytes(),
        };
        Some(Entry { text: text?, end: reader.at() })
    });
    std::iter::once(header).chain(entries)
}

/// Each method passes a value, and returns where its text is, if it has one.
struct Reader<'a> {
    rest: &'a [u8],
    row_len: usize,
}

impl Reader<'_> {
    fn mailbox_entry(&mut self) -> Option<Range<usize>> {
        let _at = self.number()?;
        let Some(rest) = self.rest.strip_prefix(&[MailboxKind::MESSAGE_TAG]) else {
            self.rest = postcard::take_from_bytes::<MailboxKind>(self.rest).ok()?.1;
            return Some(self.nothing());
        };
        self.rest = rest;
        let _conversation = (self.number()?, self.number()?, self.skip(ID_LEN)?);
        self.message()
    }

    fn message(&mut self) -> Option<Range<usize>> {
        let (_cseq, _eseq, _sender) = (self.number()?, self.number()?, self.bytes()?);
        let (_mid, _ts) = (self.optional(|reader| reader.skip(ID_LEN))?, self.number()?);
        let body = self.optional(Self::bytes)?.unwrap_or_else(|| self.nothing());
        self.rest = postcard::take_from_bytes::<crate::messages::extras::MessageFlags>(self.rest).ok()?.1;
        let (_revision, _re) = (self.number()?, self.optional(Self::number)?);
        for _ in 0..self.number()? {
            let (_user, _reaction) = (self.bytes()?, self.bytes()?);
        }
        let _exp = self.optional(Self::number)?;
        Some(body)
    }

    fn optional<T>(&mut self, read: impl FnOnce(&mut Self) -> Option<T>) -> Option<Option<T>> {
        if *self.rest.split_off_first()? == 0 { Some(None) } else { read(self).map(Some) }
    }

    fn bytes(&mut self) -> Option<Range<usize>> {
        let len = varint::take_len(&mut self.rest, self.row_len)?;
        self.skip(len)
    }

    fn number(&mut self) -> Option<u64> {
        varint::take(&mut self.rest)
    }

    fn skip(&mut self, len: usize) -> Option<Range<usize>> {
        let start = self.at();
        self.rest.split_off(..len).map(|_| start..start + len)
    }

    fn nothing(&self) -> Range<usize> {
        self.at()..self.at()
    }

    fn at(&self) -> usize {
        self.row_len - self.rest.len()
    }
}

#[cfg(test)]
mod tests {
    use cell_store::key::kind_of;
    use cell_types::Cseq;

    use super::*;
    use crate::Command;
    use crate::record::*;
    use crate::tests::test_cell::*;

    #[test]
    fn every_body_is_found_whatever_else_a_block_has() {
        let (mut cell, long) = (TestCell::at_newest_level(), "x".repeat(3_000));
        cell.send("alice", "bob", "one");
        let change = AmendKind::React { reaction: "👍".parse().unwrap(), on: true };
        cell.apply(client(user("bob"), Amend::new(direct("alice", "bob"), Cseq::new(1), change)));
        cell.read("bob", "alice", 1);
        let answer = Sending { re: Some(Cseq::new(1)), ..cell.message("bob", "alice", "two") };
        cell.apply(Command::from(answer));
        cell.send("alice", "bob", &long);
        cell.send("alice", "bob", "four");
        let rows = cell.dump();
        for (kind, texts) in [
            (MessageBlockKey::KIND, &["one", "two", &long, "four"][..]),
            (MailboxBlockKey::KIND, &["one", "two", "four"]),
            (LongBodyKey::KIND, &[&long]),
        ] {
            let (_, row) = rows.iter().find(|(key, _)| key[0] == 1 && kind_of(&key[1..]) == Some(kind)).unwrap();
            let found = entries(kind, row).map(|entry| row[entry.text].to_vec()).filter(|text| !text.is_empty());
            let bodies = texts.iter().map(|text| body(text).as_bytes().to_vec());
            assert_eq!(Vec::from_iter(found), Vec::from_iter(bodies), "kind {kind}");
        }
    }
}
