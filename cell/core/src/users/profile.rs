//! A user's profile, which every signed-in user can read.

use cell_types::Body;
use serde::{Deserialize, Serialize};

/// The default is the profile of a user for whom none was set.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Profile {
    /// Grows with each change, including an erasure.
    pub revision: u64,
    pub fields: ProfileFields,
}

/// What the application's backend sets. The server API checks the limits.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProfileFields {
    pub name: Option<String>,
    pub avatar: Option<String>,
    pub data: Option<Body>,
}
