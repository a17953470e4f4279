//! How devices react to a new phase of the run. In the last phase, one user leaves and the others each send that user a
//! message.

use cell_client::session::Input;
use cell_client::{SendTarget, to_body};
use cell_types::UserId;

use super::Mood;
use super::device::Device;

/// The user who leaves in the departure phase.
pub fn goes(users: &[UserId]) -> &UserId {
    users.last().expect("a world has people")
}

impl Device {
    /// Enters a phase. Returns whether the user leaves permanently.
    pub(super) fn turns(&mut self, mood: Mood) -> bool {
        let gone = goes(&self.setup.friends).clone();
        match mood {
            Mood::Lively => false,
            Mood::Calm => {
                self.setup.habits.calm();
                // Repeats the subscriptions, because updates may have been dropped while this device was slow.
                self.subscribes();
                false
            }
            Mood::Farewell if self.setup.user == gone => true,
            Mood::Farewell => {
                let body = to_body("farewell").expect("a text of this length is a body");
                let request = self.next_request();
                let to = SendTarget::User(gone);
                self.session.handle(self.now(), Input::Send { request, to, body, re: None });
                false
            }
        }
    }
}
