//! Reads the parts of a request into typed values. Every failure names the field.
//!
//! No JSON is read into a tree, so neither deep nesting nor [`cell_protocol::smuggles_json`] can make a parser recurse.

use std::fmt::{self, Display};
use std::marker::PhantomData;
use std::ops::RangeInclusive;
use std::str::FromStr;

use cell_protocol::limits::{
    BODY_LEN_MAX, CONVERSATION_ID_LEN_MAX, CURSOR_LEN_MAX, FILES_PER_MESSAGE_MAX, HISTORY_LIMIT_DEFAULT,
    HISTORY_LIMIT_MAX,
};
use cell_protocol::{ErrorCode, Failure, check_json};
use cell_types::{Body, ConversationId, Cseq, FileId, MessageId, UserId};
use http::request::Parts;
use percent_encoding::percent_decode_str;
use serde::de::value::MapAccessDeserializer;
use serde::de::{DeserializeOwned, MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;
use uuid::Uuid;

use crate::Random;

/// Bytes of the `data` of a group or a profile.
pub(crate) const DATA_LEN_MAX: usize = 4096;

const IDEMPOTENCY_KEY_LEN_MAX: usize = 255;

/// Characters of a parser's message, which may quote the input.
const QUOTE_CHARS_MAX: usize = 200;

pub(crate) struct Input<'a> {
    /// The route's path, with `{name}` for each parameter.
    pub(crate) template: &'a str,
    pub(crate) head: &'a Parts,
    pub(crate) body: Vec<u8>,
    pub(crate) random: &'a Random,
}

impl Input<'_> {
    /// A path parameter. The path is split before it is decoded, so `%2F` is part of a value.
    pub(crate) fn path<T: FromStr<Err: Display>>(&self, name: &str) -> Result<T, Failure> {
        let is_named = |part: &str| part.strip_prefix('{').and_then(|part| part.strip_suffix('}')) == Some(name);
        let mut segments = self.template.split('/').zip(self.head.uri.path().split('/'));
        let (_, segment) = segments.find(|(part, _)| is_named(part)).ok_or_else(|| invalid(name, "is missing"))?;
        let is_escape = |rest: &str| rest.get(..2).is_some_and(|digits| digits.bytes().all(|b| b.is_ascii_hexdigit()));
        let text = percent_decode_str(segment).decode_utf8().ok().filter(|_| segment.split('%').skip(1).all(is_escape));
        parse(name, &text.ok_or_else(|| invalid(name, "must be percent-encoded UTF-8"))?)
    }

    pub(crate) fn conversation(&self) -> Result<ConversationId, Failure> {
        conversation("conv", &self.path::<String>("conv")?)
    }

    pub(crate) fn cseq(&self) -> Result<Cseq, Failure> {
        number("cseq", &self.path::<String>("cseq")?).map(Cseq::new)
    }

    /// A mistyped filter must not list everything.
    pub(crate) fn check_query(&self, known: &[String]) -> Result<(), Failure> {
        let mut pairs = form_urlencoded::parse(self.head.uri.query().unwrap_or_default().as_bytes());
        let unknown = pairs.find(|(name, _)| known.iter().all(|known| known != name));
        unknown.map_or(Ok(()), |(name, _)| Err(invalid(&truncate(name), "is not a query parameter of this route")))
    }

    fn query_values(&self, name: &str) -> impl Iterator<Item = String> {
        let pairs = form_urlencoded::parse(self.head.uri.query().unwrap_or_default().as_bytes());
        pairs.filter(move |(key, _)| key == name).map(|(_, value)| value.into_owned())
    }

    fn query(&self, name: &str) -> Result<Option<String>, Failure> {
        at_most_one(name, self.query_values(name))
    }

    pub(crate) fn query_text<T: FromStr<Err: Display>>(&self, name: &str) -> Result<Option<T>, Failure> {
        at_most_one(name, self.query_texts(name)?.into_iter())
    }

    /// Unlike a cursor or a number, text would be accepted with replacement characters, so its encoding is checked.
    pub(crate) fn query_texts<T: FromStr<Err: Display>>(&self, name: &str) -> Result<Vec<T>, Failure> {
        let pairs = self.head.uri.query().unwrap_or_default().split('&');
        let mut values = pairs.filter_map(|pair| pair.strip_prefix(name)?.strip_prefix('='));
        if values.any(|value| percent_decode_str(value).decode_utf8().is_err()) {
            return Err(invalid(name, "must be percent-encoded UTF-8"));
        }
        self.query_values(name).map(|text| parse(name, &text)).collect()
    }

    pub(crate) fn query_number(&self, name: &str) -> Result<Option<u64>, Failure> {
        self.query(name)?.map(|text| number(name, &text)).transpose()
    }

    pub(crate) fn limit(&self) -> Result<u32, Failure> {
        self.query_number("limit").map(limit)
    }

    pub(crate) fn cursor(&self) -> Result<Option<String>, Failure> {
        match self.query("cursor")? {
            Some(cursor) if cursor.len() > CURSOR_LEN_MAX => Err(invalid("cursor", "must be the `next` of a page")),
            cursor => Ok(cursor),
        }
    }

    /// The `mid` that the header `Idempotency-Key` stands for, or a random one.
    pub(crate) fn mid(&self) -> Result<MessageId, Failure> {
        const NAME: &str = "Idempotency-Key";
        let Some(key) = at_most_one(NAME, self.head.headers.get_all("idempotency-key").iter())? else {
            return Ok(self.random_mid());
        };
        let is_valid = |key: &&str| {
            (1..=IDEMPOTENCY_KEY_LEN_MAX).contains(&key.len()) && key.bytes().all(|byte| byte.is_ascii_graphic())
        };
        let key = key.to_str().ok().filter(is_valid);
        let key = key.ok_or_else(|| invalid(NAME, "must be 1 to 255 visible ASCII characters"))?;
        let hashed = |_| MessageId::from_u128(Uuid::new_v5(&Uuid::NAMESPACE_URL, key.as_bytes()).as_u128());
        Ok(key.parse().unwrap_or_else(hashed))
    }

    pub(crate) fn random_mid(&self) -> MessageId {
        let mut bytes = [0; 16];
        (self.random)(&mut bytes);
        MessageId::from_u128(uuid::Builder::from_random_bytes(bytes).as_uuid().as_u128())
    }

    /// Parses the body as a JSON object, regardless of `Content-Type`. An empty body is `{}`.
    pub(crate) fn json<T: DeserializeOwned>(&self) -> Result<T, Failure> {
        let malformed =
            |why: &dyn Display| Failure::new(ErrorCode::BadRequest, format!("invalid request: {}", truncate(why)));
        let text = str::from_utf8(&self.body).map_err(|error| malformed(&error))?;
        let mut parser = serde_json::Deserializer::from_str(if text.is_empty() { "{}" } else { text });
        let Object(value) = serde_path_to_error::deserialize(&mut parser).map_err(|error| {
            if error.inner().is_data() && error.path().iter().next().is_some() {
                invalid(&truncate(error.path()), format_args!("is not valid: {}", truncate(error.inner())))
            } else {
                malformed(&error)
            }
        })?;
        parser.end().map_err(|error| malformed(&error))?;
        Ok(value)
    }
}

/// A struct that must be a JSON object. serde alone would also take an array of its fields.
pub(crate) struct Object<T>(pub(crate) T);

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Object<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Fields<T>(PhantomData<T>);
        impl<'de, T: Deserialize<'de>> Visitor<'de> for Fields<T> {
            type Value = T;
            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a JSON object")
            }
            fn visit_map<M: MapAccess<'de>>(self, map: M) -> Result<T, M::Error> {
                T::deserialize(MapAccessDeserializer::new(map))
            }
        }
        deserializer.deserialize_map(Fields(PhantomData)).map(Self)
    }
}

pub(crate) fn invalid(field: &str, why: impl Display) -> Failure {
    Failure::new(ErrorCode::BadRequest, format!("`{field}` {why}"))
}

pub(crate) fn too_large(field: &str, why: impl Display) -> Failure {
    Failure::new(ErrorCode::TooLarge, format!("`{field}` {why}"))
}

fn parse<T: FromStr<Err: Display>>(field: &str, text: &str) -> Result<T, Failure> {
    text.parse().map_err(|error| invalid(field, format_args!("is not valid: {error}")))
}

/// As in the client protocol, a well-formed ID that no server generated is 404, and any other text is 400.
pub(crate) fn conversation(field: &str, text: &str) -> Result<ConversationId, Failure> {
    let is_opaque = text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_' || byte == b'-');
    if !is_opaque || !(1..=CONVERSATION_ID_LEN_MAX).contains(&text.len()) {
        return Err(invalid(field, "must be 1 to 64 bytes of A-Z a-z 0-9 _ -"));
    }
    text.parse().map_err(|_| Failure::new(ErrorCode::NotFound, format!("`{field}` names no conversation")))
}

/// Too many items are 413, and too few 400.
pub(crate) fn items<T>(field: &str, items: Vec<T>, count: RangeInclusive<usize>) -> Result<Vec<T>, Failure> {
    let (min, max, len) = (*count.start(), *count.end(), items.len());
    if len > max {
        Err(too_large(field, format_args!("has {len} items, and the maximum is {max}")))
    } else if len < min {
        Err(invalid(field, format_args!("has {len} items, and the minimum is {min}")))
    } else {
        Ok(items)
    }
}

/// The `users` of a direct conversation.
pub(crate) fn pair(users: Vec<UserId>) -> Result<(UserId, UserId), Failure> {
    items("users", users, 2..=2).map(|users| (users[0].clone(), users[1].clone()))
}

pub(crate) fn within<T: PartialOrd + Display>(field: &str, value: T, range: RangeInclusive<T>) -> Result<T, Failure> {
    if range.contains(&value) {
        return Ok(value);
    }
    Err(invalid(field, format_args!("must be {} to {}", range.start(), range.end())))
}

pub(crate) fn limit(limit: Option<u64>) -> u32 {
    limit.unwrap_or(HISTORY_LIMIT_DEFAULT).clamp(1, HISTORY_LIMIT_MAX) as u32
}

pub(crate) fn body(field: &str, json: &RawValue) -> Result<Body, Failure> {
    opaque(field, json, BODY_LEN_MAX)
}

pub(crate) fn data(json: Option<Box<RawValue>>) -> Result<Option<Body>, Failure> {
    json.map(|json| opaque("data", &json, DATA_LEN_MAX)).transpose()
}

pub(crate) fn files(field: &str, texts: Option<Vec<String>>) -> Result<Vec<FileId>, Failure> {
    let texts = items(field, texts.unwrap_or_default(), 0..=FILES_PER_MESSAGE_MAX)?;
    Ok(texts.iter().map(|text| FileId::named(text)).collect())
}

pub(crate) fn opaque(field: &str, json: &RawValue, len_max: usize) -> Result<Body, Failure> {
    check_json(json, len_max).map_err(|invalid| Failure::new(invalid.code, format!("`{field}` {}", invalid.why)))
}

fn number(field: &str, text: &str) -> Result<u64, Failure> {
    let number = text.parse().ok().filter(|_| !text.starts_with('+'));
    number.ok_or_else(|| invalid(field, "must be an integer from 0 to 2^64 - 1"))
}

fn at_most_one<T>(field: &str, mut values: impl Iterator<Item = T>) -> Result<Option<T>, Failure> {
    let first = values.next();
    if values.next().is_some() { Err(invalid(field, "appears twice")) } else { Ok(first) }
}

fn truncate(text: impl Display) -> String {
    text.to_string().chars().take(QUOTE_CHARS_MAX).collect()
}
