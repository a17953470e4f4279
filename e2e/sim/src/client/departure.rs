//! How devices react to a new phase of the run. In the last phase, one user leaves and the others each send that user a
//! message.

use cell_client::session::Input;
use cell_client::{SendTarget, to_body};
use cell_types::UserId;

use super::RunPhase;
use super::device::Device;

/// The user who leaves in the departure phase.
pub fn departing_user(users: &[UserId]) -> &UserId {
    users.last().expect("a world has people")
}

impl Device {
    /// Enters a phase. Returns whether the user leaves permanently.
    pub(super) fn enter_phase(&mut self, run_phase: RunPhase) -> bool {
        let departing = departing_user(&self.setup.contacts).clone();
        match run_phase {
            RunPhase::Active => false,
            RunPhase::Quiet => {
                self.setup.profile.quiesce();
                // Repeats the subscriptions, because updates may have been dropped while this device was slow.
                self.subscribe();
                false
            }
            RunPhase::Departure if self.setup.user == departing => true,
            RunPhase::Departure => {
                let body = to_body("farewell").expect("a text of this length is a body");
                let request = self.next_request();
                let to = SendTarget::User(departing);
                self.session.handle(self.now(), Input::Send { request, to, body, re: None });
                false
            }
        }
    }
}
