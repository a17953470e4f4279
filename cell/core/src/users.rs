//! A user's own data: account, settings, tokens, devices and push registrations.

pub(crate) mod fences;
pub(crate) mod profile;
pub(crate) mod stored;
pub(crate) mod view;

pub(crate) mod actions {
    pub(crate) mod account;
    pub(crate) mod administration;
    pub(crate) mod push;
    pub(crate) mod settings;
}

pub(crate) mod command {
    pub(crate) mod account;
    pub(crate) mod arrange;
    pub(crate) mod block;
    pub(crate) mod clear;
    pub(crate) mod hide;
    pub(crate) mod member_settings;
    pub(crate) mod push;
    pub(crate) mod read_all;
    pub(crate) mod revoke_tokens;
    pub(crate) mod show_presence;
}

pub(crate) mod query {
    pub(crate) mod account;
    pub(crate) mod blocks;
    pub(crate) mod find_conversations;
    pub(crate) mod presence;
    pub(crate) mod push;
    pub(crate) mod tokens;
    pub(crate) mod user_overview;
}

pub(crate) mod row {
    pub(crate) mod account;
    pub(crate) mod member_settings;
    pub(crate) mod push;
    pub(crate) mod user;
}

pub use profile::{Profile, ProfileFields};
pub use stored::{DeadPush, PushDevice};
pub use view::{Badges, MutedGroup, PendingPushes, PushItem};
