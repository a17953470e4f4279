//! Simulated users and their devices, which drive the real client's state machine.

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

/// The phase of a run, which is broadcast to all devices.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mood {
    /// Users chat freely.
    Lively,
    /// Devices stay online and consume events, but start nothing new.
    Calm,
    /// Like `Quiet`, but one user leaves permanently.
    Farewell,
}

/// The state that a device publishes to the simulation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct State {
    pub is_live: bool,
    /// The number of unacknowledged sends.
    pub unanswered: usize,
    /// The number of large groups whose messages it lacks. After a temporary error, it retries within 30 s.
    pub owed: usize,
    /// Whether the device has stopped permanently, for example because its twin replaced it.
    pub is_gone: bool,
}

impl State {
    /// Whether the device has stopped, or is live with no pending sends or fetches.
    pub fn is_settled(self) -> bool {
        self.is_gone || (self.is_live && self.unanswered == 0 && self.owed == 0)
    }
}
