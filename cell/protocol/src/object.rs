//! Reads one JSON object in one pass, keeping the raw JSON of each field that the protocol knows.
//!
//! Nothing here recurses, so no nesting of the input can exhaust the stack. Values are parsed only when a command asks
//! for them.

use std::fmt;

use serde::de::{Deserialize, DeserializeSeed, Deserializer, IgnoredAny, MapAccess, Visitor};
use serde_json::value::RawValue;

use crate::parse_error::Fault;
use crate::value::Value;

macro_rules! fields {
    ($($field:ident $name:literal),* $(,)?) => {
        /// The names of all fields that some frame of a client has.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub(crate) enum Field { $($field),* }

        const FIELDS_COUNT: usize = [$($name),*].len();

        impl Field {
            pub(crate) const fn name(self) -> &'static str {
                match self { $(Self::$field => $name),* }
            }

            fn by_name(name: &str) -> Option<Self> {
                match name { $($name => Some(Self::$field),)* _ => None }
            }
        }
    };
}

fields! {
    T "t", Id "id", A "a", U "u",
    V "v", Dev "dev", Tok "tok", Resume "resume", Ep "ep", Useq "useq",
    To "to", User "user", Conv "conv", Mid "mid", Body "body", After "after",
    Before "before", Around "around", Since "since", Limit "limit", Cursor "cursor", Upto "upto",
    Name "name", Users "users", History "history", Role "role", Cseq "cseq",
    Re "re", Key "key", On "on", Cmds "cmds", WaitMs "wait_ms",
    Provider "provider", Token "token", Text "text", Quiet "quiet", From "from",
    MuteUntil "mute_until", Archived "archived",
    TtlMs "ttl_ms", Presence "presence", Reason "reason",
    Files "files", File "file", Size "size", Q "q", Mentions "mentions",
    Marked "marked", Notify "notify", All "all", Tag "tag", Unread "unread", Kind "kind",
    Data "data", Comment "comment", App "app", Tz "tz",
}

/// An object's known fields. Fields that the frame at hand does not have are never asked for, hence ignored.
#[derive(Debug)]
pub(crate) struct Object<'a> {
    values: [Option<&'a RawValue>; FIELDS_COUNT],
    /// Whether each field came more than once.
    twice: [bool; FIELDS_COUNT],
}

impl<'a> Object<'a> {
    /// Reads text that must be one JSON object and nothing after it.
    pub(crate) fn parse(text: &'a str) -> Result<Self, serde_json::Error> {
        serde_json::from_str(text)
    }

    /// The value of a field, whatever it is.
    pub(crate) fn get(&self, field: Field) -> Result<Option<Value<'a>>, Fault> {
        if self.twice[field as usize] {
            return Err(Fault::malformed(format!("`{}` appears twice", field.name())));
        }
        Ok(self.values[field as usize].map(|raw| Value::new(field, raw.get())))
    }

    /// The value of a field that may be absent; `null` is absent.
    pub(crate) fn optional(&self, field: Field) -> Result<Option<Value<'a>>, Fault> {
        Ok(self.get(field)?.filter(|value| value.raw() != "null"))
    }

    /// The value of a field that must be there. Without it the object has the wrong type.
    pub(crate) fn required(&self, field: Field) -> Result<Value<'a>, Fault> {
        self.get(field)?.ok_or_else(|| Fault::malformed(format!("`{}` is missing", field.name())))
    }
}

impl<'de: 'a, 'a> Deserialize<'de> for Object<'a> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(ObjectVisitor)
    }
}

struct ObjectVisitor;

impl<'de> Visitor<'de> for ObjectVisitor {
    type Value = Object<'de>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON object")
    }

    fn visit_map<M: MapAccess<'de>>(self, mut map: M) -> Result<Object<'de>, M::Error> {
        let mut object = Object { values: [None; FIELDS_COUNT], twice: [false; FIELDS_COUNT] };
        while let Some(field) = map.next_key_seed(FieldSeed)? {
            let Some(field) = field else {
                map.next_value::<IgnoredAny>()?;
                continue;
            };
            if object.values[field as usize].replace(map.next_value()?).is_some() {
                object.twice[field as usize] = true;
            }
        }
        Ok(object)
    }
}

/// Reads a key without keeping its text: `None` for one that no frame has.
struct FieldSeed;

impl<'de> DeserializeSeed<'de> for FieldSeed {
    type Value = Option<Field>;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Option<Field>, D::Error> {
        deserializer.deserialize_str(self)
    }
}

impl Visitor<'_> for FieldSeed {
    type Value = Option<Field>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a field name")
    }

    fn visit_str<E>(self, name: &str) -> Result<Option<Field>, E> {
        Ok(Field::by_name(name))
    }
}
