//! Finding runs of imported messages in a conversation's event log.

use cell_store::Error;
use cell_types::{ConversationId, Cseq, Eseq};

use crate::messages::row::conversation::Conversation;
use crate::messages::row::event::{Event, EventBlockKey};
use crate::state::tables::Tables;

impl Tables {
    /// The last message and event of the uninterrupted run of imported messages that includes this event. `None` if the
    /// event is not an imported message. A run can have millions of events, so a binary search finds its end.
    pub(crate) fn imported_run(
        &self,
        id: ConversationId,
        conversation: &Conversation,
        eseq: Eseq,
    ) -> Result<Option<(Cseq, Eseq)>, Error> {
        if conversation.imported == Cseq::ZERO {
            return Ok(None);
        }
        let message_at = |offset: u64| {
            let at = Eseq::new(eseq.get() + offset);
            let block = self.events.get(&EventBlockKey::of(id, at))?;
            Ok::<_, Error>(match block.as_deref().and_then(|block| block.get(at)) {
                Some(Event::Message(cseq)) => Some(cseq.get()),
                _ => None,
            })
        };
        let Some(first) = message_at(0)?.filter(|first| *first <= conversation.imported.get()) else { return Ok(None) };
        // The run includes the offset `inside`, and ends before `outside`.
        let (mut inside, mut outside) = (0, conversation.imported.get() - first + 1);
        while inside + 1 < outside {
            let middle = inside.midpoint(outside);
            if message_at(middle)? == Some(first + middle) { inside = middle } else { outside = middle }
        }
        Ok(Some((Cseq::new(first + inside), Eseq::new(eseq.get() + inside))))
    }
}
