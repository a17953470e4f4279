//! People with devices: the real client's state machine, and what they do with it.

mod act;
mod decide;
mod device;
mod farewell;
mod gather;
mod habits;
mod link;
mod tap;

pub use device::{Device, Setup};
pub use farewell::goes;
pub use habits::Habits;

/// What everybody is told about the hour.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mood {
    /// Chat as you like.
    Lively,
    /// Be there, take what comes, and start nothing new.
    Calm,
    /// As calm, and one of all users goes for good.
    Farewell,
}

/// What a device shows of itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct State {
    pub is_live: bool,
    /// Messages without an answer.
    pub unanswered: usize,
    /// Big groups whose messages it lacks. If they refused them for now, it asks again after up to 30 s.
    pub owed: usize,
    /// Another connection of the same device took over for good.
    pub is_gone: bool,
}

impl State {
    /// Connected, and everything said or asked was answered.
    pub fn is_settled(self) -> bool {
        self.is_gone || (self.is_live && self.unanswered == 0 && self.owed == 0)
    }
}
