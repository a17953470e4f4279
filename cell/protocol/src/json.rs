//! Writing JSON objects into a buffer, without a tree in between.

use cell_types::{ConversationId, MessageId};
use serde::Serialize;

/// Why the `expect`s here hold.
const IN_MEMORY: &str = "writing to memory does not fail";

/// A value whose text needs no escapes. `Display` would take longer than the rest of a message does.
pub(crate) trait Plain {
    fn ascii(&self) -> impl AsRef<[u8]>;
}

impl Plain for str {
    fn ascii(&self) -> impl AsRef<[u8]> {
        self
    }
}

impl Plain for ConversationId {
    fn ascii(&self) -> impl AsRef<[u8]> {
        self.to_ascii()
    }
}

impl Plain for MessageId {
    fn ascii(&self) -> impl AsRef<[u8]> {
        self.to_ascii()
    }
}

impl<T: Plain + ?Sized> Plain for &T {
    fn ascii(&self) -> impl AsRef<[u8]> {
        (**self).ascii()
    }
}

/// An object that is being written; [`Self::end`] closes it. Names of fields need no escapes.
pub(crate) struct ObjectWriter<'a> {
    out: &'a mut Vec<u8>,
}

impl<'a> ObjectWriter<'a> {
    pub(crate) fn begin(out: &'a mut Vec<u8>) -> Self {
        out.push(b'{');
        Self { out }
    }

    /// Starts a frame, with its type as the first field.
    pub(crate) fn frame(out: &'a mut Vec<u8>, t: &str) -> Self {
        out.extend_from_slice(b"{\"t\":\"");
        out.extend_from_slice(t.as_bytes());
        out.push(b'"');
        Self { out }
    }

    pub(crate) fn end(self) {
        self.out.push(b'}');
    }

    /// Writes a field's name; the caller writes its value.
    #[inline]
    pub(crate) fn key(&mut self, name: &str) -> &mut Vec<u8> {
        if self.out.last() != Some(&b'{') {
            self.out.push(b',');
        }
        self.out.push(b'"');
        self.out.extend_from_slice(name.as_bytes());
        self.out.extend_from_slice(b"\":");
        self.out
    }

    /// Text, with the escapes that it needs.
    #[inline]
    pub(crate) fn text(&mut self, name: &str, text: &str) {
        self.value(name, text);
    }

    /// Text that needs no escapes by its type.
    #[inline]
    pub(crate) fn plain(&mut self, name: &str, text: impl Plain) {
        let out = self.key(name);
        out.push(b'"');
        out.extend_from_slice(text.ascii().as_ref());
        out.push(b'"');
    }

    #[inline]
    pub(crate) fn number(&mut self, name: &str, number: u64) {
        self.value(name, &number);
    }

    pub(crate) fn flag(&mut self, name: &str, flag: bool) {
        self.raw(name, if flag { b"true" } else { b"false" });
    }

    /// Writes nothing for `false`.
    #[inline]
    pub(crate) fn flag_if_set(&mut self, name: &str, flag: bool) {
        if flag {
            self.flag(name, true);
        }
    }

    /// Writes nothing for `None`.
    #[inline]
    pub(crate) fn optional<T: Serialize>(&mut self, name: &str, value: &Option<T>) {
        if let Some(value) = value {
            self.value(name, value);
        }
    }

    /// Writes JSON unchanged.
    #[inline]
    pub(crate) fn raw(&mut self, name: &str, json: &[u8]) {
        self.key(name).extend_from_slice(json);
    }

    /// Writes `null` if there is no text.
    pub(crate) fn text_or_null(&mut self, name: &str, text: Option<&str>) {
        self.value(name, &text);
    }

    /// An array, each element written by `write`.
    pub(crate) fn array<T>(&mut self, name: &str, items: &[T], write: impl Fn(&T, &mut Vec<u8>)) {
        let out = self.key(name);
        out.push(b'[');
        for (n, item) in items.iter().enumerate() {
            if n > 0 {
                out.push(b',');
            }
            write(item, out);
        }
        out.push(b']');
    }

    /// Anything that serde can write.
    #[inline]
    pub(crate) fn value<T: Serialize + ?Sized>(&mut self, name: &str, value: &T) {
        serde_json::to_writer(self.key(name), value).expect(IN_MEMORY);
    }
}
