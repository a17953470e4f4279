//! Simulated users and their devices, which drive the real client's state machine.

mod act;
mod departure;
mod device;
mod groups;
mod link;
mod profile;
mod settings;
mod tap;

pub use departure::departing_user;
pub use device::{Device, Setup};
pub use profile::Profile;

/// The phase of a run, which is broadcast to all devices.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RunPhase {
    /// Users chat freely.
    Active,
    /// Devices stay online and consume events, but start nothing new.
    Quiet,
    /// Like `Quiet`, but one user leaves permanently.
    Departure,
}

/// The state that a device publishes to the simulation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct State {
    pub is_live: bool,
    /// The number of unacknowledged sends.
    pub unanswered: usize,
    /// The number of large groups whose messages it lacks. After a temporary error, it retries within 30 s.
    pub groups_behind: usize,
    /// Whether the device has stopped permanently, for example because its twin replaced it.
    pub has_stopped: bool,
}

impl State {
    /// Whether the device has stopped, or is live with no pending sends or fetches.
    pub fn is_settled(self) -> bool {
        self.has_stopped || (self.is_live && self.unanswered == 0 && self.groups_behind == 0)
    }
}
