//! The gateway that runs in every replica: client sessions, their transports and their tokens.
//!
//! A session is a sans-I/O state machine (`session`), which a transport feeds from a socket. It reaches its home, the
//! leader of its user's cell, through [`home::Homes`]. [`Gateway`] owns them all.

pub mod counters;
pub mod gateway;
pub mod home;
mod options;
pub mod origins;
pub mod rates;
pub mod session;
pub mod site;
pub mod token;
pub mod traces;
pub mod transfers;

mod inbox;
mod pacer;
pub mod rooms;
mod sessions;
#[cfg(test)]
mod test_support;
mod transport;
mod wake_queue;
mod wheel;

pub use counters::{Counters, CountersSnapshot};
pub use gateway::{Gateway, Seams};
pub use home::Homes;
pub use options::Options;
pub use origins::Origins;
pub use rates::Rates;
pub use site::Site;
pub use token::Verifier;
#[doc(hidden)]
pub use transport::fuzzing;
pub use transport::proxy_protocol::Rewound;
