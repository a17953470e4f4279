//! The flags of a message, and the optional parts that few messages have.

use std::sync::Arc;

use cell_types::extended::Extended;
use cell_types::{Body, MediaType, PushChoice, Reaction};
use serde::{Deserialize, Serialize};

/// Stored as one byte, followed by the extras if there are any. Before feature level 5 it was the boolean `hidden`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "Stored", into = "Stored")]
pub struct MessageFlags {
    /// The reader has hidden the message.
    pub hidden: bool,
    /// The backend sent it as a system message. Its sender need not be a member.
    pub system: bool,
    /// A placeholder for a message whose segment was lost. Only its `cseq` is the original's.
    pub lost: bool,
    /// Absent if they have their defaults, and whenever the body is.
    pub extras: Option<Arc<Extras>>,
}

type Stored = Extended<Arc<Extras>>;

impl From<MessageFlags> for Stored {
    fn from(flags: MessageFlags) -> Self {
        Self(u8::from(flags.hidden) | u8::from(flags.system) << 1 | u8::from(flags.lost) << 2, flags.extras)
    }
}

impl TryFrom<Stored> for MessageFlags {
    type Error = &'static str;

    fn try_from(Extended(bits, extras): Stored) -> Result<Self, Self::Error> {
        (bits < 8)
            .then_some(Self { hidden: bits & 1 != 0, system: bits & 2 != 0, lost: bits & 4 != 0, extras })
            .ok_or("unknown message flag")
    }
}

/// The parts of a message from level 7 on. They go wherever its body goes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Extras {
    /// Its text is still being written.
    pub is_streaming: bool,
    /// This revision is the final body of a stream, and so no correction.
    pub is_streamed: bool,
    /// The backend's annotation of this revision.
    pub meta: Option<Body>,
    /// How many users have each reaction, besides those whom the message lists. A key stays when its count returns to zero.
    pub unlisted: Vec<(Reaction, u32)>,
    pub push: PushChoice,
    /// The type of its first file.
    pub attachment: Option<MediaType>,
}

static NONE: Extras = Extras {
    is_streaming: false,
    is_streamed: false,
    meta: None,
    unlisted: Vec::new(),
    push: PushChoice::Usual,
    attachment: None,
};

impl MessageFlags {
    pub fn extras(&self) -> &Extras {
        self.extras.as_deref().unwrap_or(&NONE)
    }

    /// Their stored size.
    pub fn extras_len(&self) -> usize {
        self.extras.as_ref().map_or(0, |extras| postcard::serialized_size(extras).expect("counting bytes cannot fail"))
    }

    pub(crate) fn change_extras(&mut self, change: impl FnOnce(&mut Extras)) {
        let mut extras = self.extras.take().map(Arc::unwrap_or_clone).unwrap_or_default();
        change(&mut extras);
        self.extras = (extras != NONE).then(|| Arc::new(extras));
    }
}

impl Extras {
    /// Whether the message, as it is now, causes push notifications.
    pub fn is_pushed(&self) -> bool {
        !self.is_streaming && self.push != PushChoice::Suppressed
    }

    pub(crate) fn unlisted_count(&self, reaction: &Reaction) -> u32 {
        self.unlisted.iter().find(|(known, _)| known == reaction).map_or(0, |(_, count)| *count)
    }

    pub(crate) fn set_unlisted(&mut self, reaction: &Reaction, count: u32) {
        match self.unlisted.iter_mut().find(|(known, _)| known == reaction) {
            Some((_, known)) => *known = count,
            None => self.unlisted.extend((count > 0).then(|| (reaction.clone(), count))),
        }
    }
}
