//! Converts messages that `cell_protocol` has parsed into the checker's form.

use crate::scan::Message;

/// Calls `check` with a message from a page or a snapshot.
pub fn with_message<T>(view: &cell_protocol::Message, check: impl FnOnce(&Message<'_>) -> T) -> T {
    let conversation = view.conversation.to_string();
    let mid = view.mid.map(|mid| mid.to_string()).unwrap_or_default();
    check(&Message {
        conversation: conversation.as_bytes(),
        cseq: view.cseq.get(),
        from: view.from.as_str().as_bytes(),
        mid: mid.as_bytes(),
        body: view.body.as_ref().map_or(&[], |body| body.as_bytes()),
    })
}
