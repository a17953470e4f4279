//! Routes for profiles, tokens, bans, export and erasure.

use cell_types::UserId;
use std::ops::RangeInclusive;

use cell_protocol::Failure;
use cell_types::{ConversationKind, DeviceId, ListFilter, Timestamp};
use serde::Deserialize;
use utoipa::ToSchema;

use super::parameters::{Cursor, Limit, Selection, Tagged};
use super::{Action, Parsed};
use crate::input::{self, Input, invalid, too_large};
use crate::model::{self, Raw, schema};
use crate::op::{Request, UserOp};

const NAME_CHARS_MAX: usize = 128;
const AVATAR_LEN_MAX: usize = 1024;

/// The users of one request.
const PROFILES: RangeInclusive<usize> = 1..=100;

/// From one second to 366 days.
const TOKEN_TTL_MS: RangeInclusive<u64> = 1000..=366 * 24 * 3_600_000;
const TOKEN_TTL_MS_DEFAULT: u64 = 3_600_000;

#[derive(Deserialize, ToSchema)]
struct SetProfile {
    #[schema(max_length = 128)]
    name: Option<String>,
    /// An https URL of at most 1,024 bytes.
    #[schema(max_length = 1024, pattern = "^[Hh][Tt][Tt][Pp][Ss]://")]
    avatar: Option<String>,
    #[schema(value_type = schema::Data, required = false)]
    data: Option<Raw>,
}

/// Replace a user's profile
#[utoipa::path(put, path = "/v1/users/{user}/profile", request_body = SetProfile,
    responses((status = 200, body = model::Profile)))]
pub(super) fn set_profile(input: &Input<'_>) -> Parsed {
    on_user(input, input.json::<SetProfile>()?.op()?)
}

impl SetProfile {
    fn op(self) -> Result<UserOp, Failure> {
        check_profile(self.name.as_deref(), self.avatar.as_deref())?;
        Ok(UserOp::SetProfile { name: self.name, avatar: self.avatar, data: input::data(self.data)? })
    }
}

#[derive(Deserialize, ToSchema)]
struct SetProfiles {
    #[schema(value_type = Vec<NamedProfile>, min_items = 1, max_items = 100)]
    profiles: Vec<input::Object<NamedProfile>>,
}

/// A user, with the fields of one profile.
#[derive(Deserialize, ToSchema)]
struct NamedProfile {
    #[schema(value_type = schema::UserId)]
    user: UserId,
    #[schema(max_length = 128)]
    name: Option<String>,
    #[schema(max_length = 1024, pattern = "^[Hh][Tt][Tt][Pp][Ss]://")]
    avatar: Option<String>,
    #[schema(value_type = schema::Data, required = false)]
    data: Option<Raw>,
}

/// Replace several users' profiles
///
/// If one is invalid, none is stored. After any other error some may be stored, and it is harmless to repeat the request.
#[utoipa::path(put, path = "/v1/profiles", request_body = SetProfiles, responses((status = 200, body = model::Profiles)))]
pub(super) fn set_profiles(input: &Input<'_>) -> Parsed {
    let SetProfiles { profiles } = input.json()?;
    let mut ops: Vec<(UserId, UserOp)> = Vec::new();
    for (index, input::Object(NamedProfile { user, name, avatar, data })) in
        input::items("profiles", profiles, PROFILES)?.into_iter().enumerate()
    {
        if ops.iter().any(|(earlier, _)| *earlier == user) {
            return Err(invalid(&format!("profiles[{index}].user"), "appears twice"));
        }
        let op = SetProfile { name, avatar, data }.op();
        ops.push((user, op.map_err(|failure| Failure::new(failure.code, format!("`profiles[{index}]`: {failure}")))?));
    }
    Ok(Action::Profiles(ops))
}

/// Get several users' profiles
#[utoipa::path(get, path = "/v1/profiles", params(super::parameters::Users), responses((status = 200, body = model::Profiles)))]
pub(super) fn get_profiles(input: &Input<'_>) -> Parsed {
    let users = input::items("user", input.query_texts("user")?, PROFILES)?;
    Ok(Action::Profiles(users.into_iter().map(|user| (user, UserOp::Profile)).collect()))
}

/// Get a user's profile
#[utoipa::path(get, path = "/v1/users/{user}/profile", responses((status = 200, body = model::Profile)))]
pub(super) fn get_profile(input: &Input<'_>) -> Parsed {
    on_user(input, UserOp::Profile)
}

/// List a user's conversations
///
/// The most recently active come first. The list may lag behind writes.
#[utoipa::path(get, path = "/v1/users/{user}/conversations", params(Tagged, Selection, Cursor, Limit),
    responses((status = 200, body = model::UserConversations)))]
pub(super) fn list_conversations(input: &Input<'_>) -> Parsed {
    let kind = |text: String| match &*text {
        "direct" => Ok(ConversationKind::Direct),
        "group" => Ok(ConversationKind::Group),
        _ => Err(invalid("kind", "must be `direct` or `group`")),
    };
    let filter = ListFilter {
        conversation: None,
        tag: input.query_text("tag")?,
        unread: input.query_text("unread")?.unwrap_or_default(),
        archived: input.query_text("archived")?,
        kind: input.query_text("kind")?.map(kind).transpose()?,
    };
    let (cursor, limit) = (input.cursor()?, input.limit()?);
    let op = if filter.selects_all() {
        UserOp::Conversations { cursor, limit }
    } else {
        UserOp::MatchingConversations { filter, cursor, limit }
    };
    on_user(input, op)
}

/// List the users whom a user has blocked
#[utoipa::path(get, path = "/v1/users/{user}/blocks", params(Cursor, Limit),
    responses((status = 200, body = model::Blocks)))]
pub(super) fn list_blocks(input: &Input<'_>) -> Parsed {
    on_user(input, UserOp::Blocks { cursor: input.cursor()?, limit: input.limit()? })
}

/// Count a user's unread messages
#[utoipa::path(get, path = "/v1/users/{user}/unread", responses((status = 200, body = model::Unread)))]
pub(super) fn get_unread(input: &Input<'_>) -> Parsed {
    on_user(input, UserOp::Unread)
}

#[derive(Deserialize, ToSchema)]
struct IssueToken {
    #[schema(minimum = 1000, maximum = 31622400000_u64, default = 3600000)]
    ttl_ms: Option<u64>,
}

/// Issue a token for a user's clients
///
/// A cluster with an external identity provider answers 409.
#[utoipa::path(post, path = "/v1/users/{user}/tokens", request_body = IssueToken,
    responses((status = 200, body = model::Token)))]
pub(super) fn issue_token(input: &Input<'_>) -> Parsed {
    let IssueToken { ttl_ms } = input.json()?;
    let ttl_ms = input::within("ttl_ms", ttl_ms.unwrap_or(TOKEN_TTL_MS_DEFAULT), TOKEN_TTL_MS)?;
    on_user(input, UserOp::IssueToken { ttl_ms })
}

#[derive(Deserialize, ToSchema)]
struct RevokeTokens {
    /// Without a device, the tokens of all devices are revoked.
    #[schema(value_type = Option<String>, pattern = "^[A-Za-z0-9._-]{1,64}$")]
    dev: Option<DeviceId>,
}

/// Revoke a user's tokens and close their connections
#[utoipa::path(post, path = "/v1/users/{user}/revocations", request_body = RevokeTokens,
    responses((status = 200, body = model::Revocation)))]
pub(super) fn revoke_tokens(input: &Input<'_>) -> Parsed {
    let RevokeTokens { dev } = input.json()?;
    on_user(input, UserOp::Revoke { device: dev })
}

#[derive(Deserialize, ToSchema)]
struct Ban {
    /// Without a time, the ban lasts until it is deleted.
    #[schema(value_type = Option<u64>)]
    until: Option<Timestamp>,
}

/// Ban a user
#[utoipa::path(put, path = "/v1/users/{user}/ban", request_body = Ban, responses((status = 200, body = schema::Empty)))]
pub(super) fn ban_user(input: &Input<'_>) -> Parsed {
    let Ban { until } = input.json()?;
    on_user(input, UserOp::Ban { until })
}

/// Get a user's ban
#[utoipa::path(get, path = "/v1/users/{user}/ban", responses((status = 200, body = model::BanState)))]
pub(super) fn get_ban(input: &Input<'_>) -> Parsed {
    on_user(input, UserOp::BanState)
}

/// Lift a ban
#[utoipa::path(delete, path = "/v1/users/{user}/ban", responses((status = 200, body = schema::Empty)))]
pub(super) fn unban_user(input: &Input<'_>) -> Parsed {
    on_user(input, UserOp::Unban)
}

/// Export a user's data
///
/// If the export fails after the response has begun, the server aborts the response.
#[utoipa::path(get, path = "/v1/users/{user}/export", responses(
    (status = 200, description = "One JSON object per line.", content_type = "application/x-ndjson")))]
pub(super) fn export_user(input: &Input<'_>) -> Parsed {
    input.path("user").map(Action::Export)
}

/// Start to erase a user's data
#[utoipa::path(post, path = "/v1/users/{user}/erasure", responses((status = 202, body = model::Erasure)))]
pub(super) fn erase_user(input: &Input<'_>) -> Parsed {
    on_user(input, UserOp::Erase)
}

/// Get the state of an erasure
#[utoipa::path(get, path = "/v1/users/{user}/erasure", responses((status = 200, body = model::Erasure)))]
pub(super) fn get_erasure(input: &Input<'_>) -> Parsed {
    on_user(input, UserOp::Erasure)
}

fn on_user(input: &Input<'_>, op: UserOp) -> Parsed {
    Ok(Action::Call(Request::User(input.path("user")?, op)))
}

/// Checks the limits of a profile's name and avatar. The server never fetches the avatar's URL; the check keeps other
/// schemes, such as `javascript:`, away from clients.
pub fn check_profile(name: Option<&str>, avatar: Option<&str>) -> Result<(), Failure> {
    if name.is_some_and(|name| name.chars().count() > NAME_CHARS_MAX) {
        return Err(too_large("name", format_args!("must have at most {NAME_CHARS_MAX} characters")));
    }
    avatar.map_or(Ok(()), check_avatar)
}

fn check_avatar(url: &str) -> Result<(), Failure> {
    if url.len() > AVATAR_LEN_MAX {
        return Err(too_large("avatar", format_args!("must be at most {AVATAR_LEN_MAX} bytes long")));
    }
    let has_host = |rest: &str| !rest.is_empty() && !rest.starts_with(['/', '\\', '?', '#', ':']);
    let is_https =
        url.split_once("://").is_some_and(|(scheme, rest)| scheme.eq_ignore_ascii_case("https") && has_host(rest));
    if !is_https || url.chars().any(|character| character.is_whitespace() || character.is_control()) {
        return Err(invalid("avatar", "must be an https URL without white space"));
    }
    Ok(())
}
