//! The table of routes. Each route is a pure function from a request to an [`Action`].
//!
//! The attribute of a function states its method, path and responses. The router is built from the document that these attributes
//! generate, so a route cannot be served without being described.

mod conversations;
mod events;
mod files;
mod imports;
mod messages;
mod moderation;
mod parameters;
mod search;
mod transient;
mod users;

use std::sync::LazyLock;

use cell_types::UserId;
use cell_types::backend::Scope::{self, Events, Import, Moderate, Read, Users, Write};
use http::{Method, StatusCode};
use utoipa::OpenApi;
use utoipa::openapi::path::{Operation, ParameterIn};
use utoipa::openapi::{PathItem, RefOr};

use self::Kind::{Administrative, Traffic};
pub use self::users::check_profile;
use crate::input::Input;
use crate::op::{ConversationOp, Request};
use cell_core::record::{self, Actor, Change};
use cell_protocol::Failure;

pub(crate) struct Route {
    pub(crate) method: Method,
    pub(crate) path: String,
    /// The status of a successful response.
    pub(crate) status: StatusCode,
    /// `None` if the route needs no key.
    pub(crate) scope: Option<Scope>,
    pub(crate) kind: Kind,
    /// The names of its query parameters.
    pub(crate) query: Vec<String>,
    pub(crate) parse: Parse,
}

/// Decides the level of a route's lines in the audit log.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Administrative,
    /// Reads, and calls whose number grows with the number of messages.
    Traffic,
}

pub(crate) enum Action {
    Call(Request),
    Export(UserId),
    /// Operations that each return a profile.
    Profiles(Vec<(UserId, crate::op::UserOp)>),
    Evidence(crate::model::ReportId, cell_types::FileId),
    Describe,
}

type Parsed = Result<Action, Failure>;
type Parse = fn(&Input<'_>) -> Parsed;

macro_rules! routes {
    ($($module:ident::$name:ident: $scope:expr, $kind:expr;)*) => {
        #[derive(OpenApi)]
        #[openapi(paths($($module::$name),*))]
        pub(crate) struct Annotations;

        const TABLE: &[(&str, Option<Scope>, Kind, Parse)] = &[$((stringify!($name), $scope, $kind, $module::$name)),*];
    };
}

routes! {
    messages::send_message: Some(Write), Traffic;
    messages::list_messages: Some(Read), Traffic;
    messages::get_message: Some(Read), Traffic;
    messages::edit_message: Some(Write), Administrative;
    messages::delete_message: Some(Write), Administrative;
    messages::add_reaction: Some(Write), Traffic;
    messages::remove_reaction: Some(Write), Traffic;
    messages::pin_message: Some(Write), Administrative;
    messages::unpin_message: Some(Write), Administrative;
    messages::list_pins: Some(Read), Traffic;
    messages::mark_read: Some(Write), Traffic;
    transient::send_delta: Some(Write), Traffic;
    transient::send_signal: Some(Write), Traffic;
    transient::annotate_message: Some(Write), Traffic;
    conversations::open_direct: Some(Write), Administrative;
    conversations::create_group: Some(Write), Administrative;
    conversations::find_group: Some(Read), Traffic;
    conversations::get_conversation: Some(Read), Traffic;
    conversations::update_group: Some(Write), Administrative;
    conversations::delete_group: Some(Write), Administrative;
    conversations::list_members: Some(Read), Traffic;
    conversations::list_receipts: Some(Read), Traffic;
    conversations::find_conversations: Some(Read), Traffic;
    conversations::change_members: Some(Write), Administrative;
    conversations::set_restrictions: Some(Moderate), Administrative;
    moderation::list_reports: Some(Moderate), Traffic;
    moderation::resolve_report: Some(Moderate), Administrative;
    moderation::get_reported_file: Some(Moderate), Administrative;
    moderation::list_bans: Some(Moderate), Traffic;
    moderation::silence_user: Some(Moderate), Administrative;
    moderation::unsilence_user: Some(Moderate), Administrative;
    moderation::list_cells: Some(Read), Traffic;
    users::set_profiles: Some(Users), Administrative;
    users::get_profiles: Some(Read), Traffic;
    users::set_profile: Some(Users), Administrative;
    users::get_profile: Some(Read), Traffic;
    users::list_conversations: Some(Read), Traffic;
    users::get_unread: Some(Read), Traffic;
    users::list_blocks: Some(Read), Traffic;
    users::issue_token: Some(Users), Administrative;
    users::revoke_tokens: Some(Users), Administrative;
    users::ban_user: Some(Moderate), Administrative;
    users::get_ban: Some(Moderate), Traffic;
    users::unban_user: Some(Moderate), Administrative;
    users::export_user: Some(Users), Administrative;
    users::erase_user: Some(Users), Administrative;
    users::get_erasure: Some(Users), Traffic;
    events::list_subscriptions: Some(Events), Traffic;
    events::pull_events: Some(Events), Traffic;
    events::ack_events: Some(Events), Traffic;
    events::replay_events: Some(Events), Traffic;
    imports::import_messages: Some(Import), Administrative;
    files::reserve_file: Some(Write), Traffic;
    files::get_file: Some(Read), Traffic;
    search::search_conversation: Some(Read), Traffic;
    search::search_user: Some(Read), Traffic;
    document::get_openapi: None, Traffic;
}

/// All routes, ordered by path.
pub(crate) fn all() -> &'static [Route] {
    static ALL: LazyLock<Vec<Route>> = LazyLock::new(|| {
        let mut routes = Vec::new();
        for (path, mut item) in Annotations::openapi().paths.paths {
            routes.extend(operations(&mut item).map(|(method, operation)| route(method, &path, operation)));
        }
        routes
    });
    &ALL
}

pub(crate) fn operations(item: &mut PathItem) -> impl Iterator<Item = (Method, &mut Operation)> {
    let PathItem { get, post, put, patch, delete, .. } = item;
    let all = [
        (Method::GET, get),
        (Method::POST, post),
        (Method::PUT, put),
        (Method::PATCH, patch),
        (Method::DELETE, delete),
    ];
    all.into_iter().filter_map(|(method, operation)| Some((method, operation.as_mut()?)))
}

fn route(method: Method, path: &str, operation: &Operation) -> Route {
    let row = TABLE.iter().find(|(name, ..)| operation.operation_id.as_deref() == Some(name));
    let &(_, scope, kind, parse) = row.expect("an operation is named after its function");
    let status = operation.responses.responses.keys().next().and_then(|status| status.parse().ok());
    let query = operation.parameters.iter().flatten().filter_map(|parameter| match parameter {
        RefOr::T(parameter) if parameter.parameter_in == ParameterIn::Query => Some(parameter.name.clone()),
        _ => None,
    });
    let query = query.collect();
    Route {
        method,
        query,
        path: path.to_owned(),
        status: status.expect("every route has a response"),
        scope,
        kind,
        parse,
    }
}

/// A change by the backend, in this user's name or in its own.
fn change(user: Option<UserId>, action: impl Into<record::Action>) -> Parsed {
    Ok(Action::Call(Change::new(Actor::Backend(user), action).into()))
}

/// An operation on the conversation in the path.
fn on_conversation(input: &Input<'_>, op: ConversationOp) -> Parsed {
    Ok(Action::Call(Request::Conversation(input.conversation()?, op)))
}

mod document {
    use super::{Action, Input, Parsed};

    /// Get this document
    #[utoipa::path(get, path = "/v1/openapi.json", responses((status = 200, body = Object)))]
    pub(super) fn get_openapi(_: &Input<'_>) -> Parsed {
        Ok(Action::Describe)
    }
}
