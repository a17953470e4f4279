//! Completes the OpenAPI document with what all routes share: path parameters, scopes and errors.

use std::sync::LazyLock;

use cell_types::backend::Scope;
use utoipa::openapi::path::{Operation, ParameterBuilder, ParameterIn};
use utoipa::openapi::security::{Http, HttpAuthScheme, SecurityRequirement, SecurityScheme};
use utoipa::openapi::{
    Components, Content, Header, Info, ObjectBuilder, Ref, RefOr, Required, Response, ResponseBuilder, Schema, Type,
};
use utoipa::{OpenApi, PartialSchema, ToSchema};

use crate::problem::{MEDIA_TYPE, ProblemDocument};
use crate::routes::{self, Annotations, Route};

const DESCRIPTION: &str = "The API for an application's backend. Every replica serves all routes. Times are Unix \
    milliseconds. Unknown fields are ignored. A request has at most 262,144 bytes.";

const KEY_SCHEME: &str = "apiKey";

/// The status, the name under `components`, and the description.
const ERRORS: [(&str, &str, &str); 8] = [
    ("400", "BadRequest", "A value is invalid, or the feature is not configured."),
    ("401", "Unauthorized", "The key is missing, unknown or revoked."),
    ("403", "Forbidden", "The key lacks the scope, or the change is not permitted."),
    ("404", "NotFound", "The conversation, message, file, member, report or subscription does not exist."),
    ("409", "Conflict", "The idempotency key was used with other arguments, or the request conflicts with the state."),
    ("413", "TooLarge", "The request or a value is too large, or has too many items."),
    ("429", "SlowDown", "A rate limit or the limit on concurrent requests was reached."),
    ("503", "Unavailable", "The outcome is unknown. Repeat the request with the same idempotency key."),
];

/// The OpenAPI 3.1 document of all routes, as JSON.
pub fn openapi() -> &'static str {
    static TEXT: LazyLock<String> = LazyLock::new(|| {
        let mut document = Annotations::openapi();
        document.info = Info::new("Chatcells server API", "1");
        document.info.description = Some(DESCRIPTION.to_owned());
        let components = document.components.get_or_insert_default();
        components.schemas.insert(ProblemDocument::name().into(), ProblemDocument::schema());
        components.responses.extend(ERRORS.map(|(status, name, text)| (name.to_owned(), error(status, text).into())));
        components.add_security_scheme(KEY_SCHEME, SecurityScheme::Http(Http::new(HttpAuthScheme::Bearer)));
        let operations = document.paths.paths.values_mut().flat_map(routes::operations);
        for (route, (_, operation)) in routes::all().iter().zip(operations) {
            complete(operation, route, components);
        }
        let text = document.to_pretty_json().expect("the document has only string keys");
        // The OpenAPI format registry has `uint64`, which utoipa misspells.
        text.replace(r#""format": "u-int"#, r#""format": "uint"#) + "\n"
    });
    &TEXT
}

fn complete(operation: &mut Operation, route: &Route, components: &Components) {
    for response in operation.responses.responses.values_mut() {
        if let RefOr::T(response) = response
            && response.description.is_empty()
        {
            response.description = route.status.canonical_reason().unwrap_or_default().to_owned();
        }
    }
    if let Some(RefOr::T(body)) = &mut operation.request_body
        && !body.content.values().any(|content| has_required_field(content, components))
    {
        body.required = Some(Required::False);
    }
    let names = route.path.split('/').filter_map(|segment| segment.strip_prefix('{')?.strip_suffix('}'));
    let parameters: Vec<_> = names.map(|name| path_parameter(name, route).build().into()).collect();
    if !parameters.is_empty() {
        operation.parameters.get_or_insert_default().splice(..0, parameters);
    }
    if let Some(scope) = route.scope.map(Scope::name) {
        operation.security = Some(vec![SecurityRequirement::new(KEY_SCHEME, [scope])]);
        let errors = ERRORS.map(|(status, name, _)| (status.to_owned(), RefOr::Ref(Ref::from_response_name(name))));
        operation.responses.responses.extend(errors);
    }
}

fn has_required_field(content: &RefOr<Content>, components: &Components) -> bool {
    let RefOr::T(Content { schema: Some(RefOr::Ref(reference)), .. }) = content else { return true };
    let schema = reference.ref_location.rsplit('/').next().and_then(|name| components.schemas.get(name));
    !matches!(schema, Some(RefOr::T(Schema::Object(object))) if object.required.is_empty())
}

fn path_parameter(name: &str, route: &Route) -> ParameterBuilder {
    let named = |name| RefOr::Ref(Ref::from_schema_name(name));
    let text = || ObjectBuilder::new().schema_type(Type::String);
    let (schema, description) = match name {
        "conv" => (named("ConversationId"), "The conversation."),
        "user" => (named("UserId"), "The user."),
        "file" => (named("FileId"), "The file."),
        "id" => (text().pattern(Some("^[A-Za-z0-9_-]{1,64}$")).into(), "The report."),
        "cseq" => (u64::schema(), "The number of the message in its conversation."),
        "name" => (text().pattern(Some("^[a-z0-9-]{1,32}$")).into(), "The subscription."),
        "key" if route.path.starts_with("/v1/groups/") => (named("GroupKey"), "The key of the group."),
        "key" => (text().min_length(Some(1)).max_length(Some(64)).into(), "The reaction, without white space."),
        _ => unreachable!("the path parameter {name} has no description"),
    };
    let parameter = ParameterBuilder::new().name(name).parameter_in(ParameterIn::Path).required(Required::True);
    parameter.description(Some(description)).schema(Some(schema))
}

fn error(status: &str, description: &str) -> Response {
    let content = Content::new(Some(Ref::from_schema_name(ProblemDocument::name())));
    let response = ResponseBuilder::new().description(description).content(MEDIA_TYPE, content);
    let is_temporary = matches!(status, "429" | "503");
    if is_temporary { response.header("Retry-After", Header::new(u32::schema())) } else { response }.build()
}
