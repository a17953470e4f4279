//! How the fields of commands appear in JSON. Each codec reads and writes one field, so the two cannot drift apart.

use crate::limits::{COMMENT_CHARS_MAX, PUSH_NAME_LEN_MAX, SIGNAL_LEN_MAX};
use std::fmt::Display;
use std::str::FromStr;

use cell_types::push::DAY_MINUTES;
use cell_types::{
    ConversationId, Cseq, Eseq, FileId, GroupHistory, ListFilter, PushRegistration, QuietHours, Tag, Timestamp, Ttl,
    UserId,
};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::body::check_body;
use crate::client::{self, ConversationRef, NoSuchConversation, Target};
use crate::error::ErrorCode;
use crate::json::ObjectWriter;
use crate::limits::{
    CONVERSATION_ID_LEN_MAX, CURSOR_LEN_MAX, FILES_PER_MESSAGE_MAX, GROUP_NAME_CHARS_MAX, PUSH_PROVIDER_LEN_MAX,
    PUSH_TOKEN_LEN_MAX,
};
use crate::object::{Field, Object};
use crate::parse_error::Fault;
use crate::search::{SearchFilter, SearchScope};
use crate::value::Value;

/// Reads a field of a command from its JSON object, and writes it there.
pub(crate) trait Codec<T> {
    fn read(&self, object: &Object<'_>) -> Result<T, Fault>;
    fn write(&self, value: &T, object: &mut ObjectWriter<'_>);
}

/// The usual codec: one required key.
pub(crate) trait Key<T> {
    fn field(&self) -> Field;
    fn parse(&self, value: Value<'_>) -> Result<T, Fault>;
    fn print(&self, value: &T, name: &str, object: &mut ObjectWriter<'_>);
}

/// Declares a [`Key`], which is also a [`Codec`].
macro_rules! key {
    ([$($generics:tt)*] $codec:ty, $type:ty, |$this:ident| $field:expr, |$raw:ident| $parse:expr,
     |$value:ident, $name:ident, $object:ident| $print:expr) => {
        impl<$($generics)*> Key<$type> for $codec {
            fn field(&$this) -> Field { $field }
            fn parse(&$this, $raw: Value<'_>) -> Result<$type, Fault> { $parse }
            fn print(&$this, $value: &$type, $name: &str, $object: &mut ObjectWriter<'_>) { $print }
        }

        impl<$($generics)*> Codec<$type> for $codec {
            fn read(&self, object: &Object<'_>) -> Result<$type, Fault> {
                self.parse(object.required(Key::<$type>::field(self))?)
            }

            fn write(&self, value: &$type, object: &mut ObjectWriter<'_>) {
                self.print(value, Key::<$type>::field(self).name(), object);
            }
        }
    };
}

/// A key that may be absent or `null`.
pub(crate) struct Optional<K>(pub(crate) K);

impl<T, K: Key<T>> Codec<Option<T>> for Optional<K> {
    fn read(&self, object: &Object<'_>) -> Result<Option<T>, Fault> {
        object.optional(self.0.field())?.map(|value| self.0.parse(value)).transpose()
    }

    fn write(&self, value: &Option<T>, object: &mut ObjectWriter<'_>) {
        if let Some(value) = value {
            self.0.print(value, self.0.field().name(), object);
        }
    }
}

/// A list that may be absent or `null` instead of empty.
pub(crate) struct OrEmpty<K>(pub(crate) K);

impl<T, K: Key<Vec<T>>> Codec<Vec<T>> for OrEmpty<K> {
    fn read(&self, object: &Object<'_>) -> Result<Vec<T>, Fault> {
        object.optional(self.0.field())?.map_or(Ok(Vec::new()), |value| self.0.parse(value))
    }

    fn write(&self, items: &Vec<T>, object: &mut ObjectWriter<'_>) {
        if !items.is_empty() {
            self.0.print(items, self.0.field().name(), object);
        }
    }
}

/// Text that its type validates.
pub(crate) struct Id(pub(crate) Field);
key!([T: FromStr<Err: Display> + Serialize] Id, T, |self| self.0, |raw| raw.id(), |id, name, object| object.value(name, id));

/// One of a closed list of names, and that list in words for the error message.
pub(crate) struct Choice(pub(crate) Field, pub(crate) &'static str);
key!([T: DeserializeOwned + Serialize] Choice, T, |self| self.0, |raw| raw.choice(self.1), |choice, name, object| object.value(name, choice));

pub(crate) struct Flag(pub(crate) Field);
key!([] Flag, bool, |self| self.0, |raw| raw.flag(), |flag, name, object| object.flag(name, *flag));

pub(crate) struct Number(pub(crate) Field);
key!([] Number, u64, |self| self.0, |raw| raw.number(), |number, name, object| object.number(name, *number));
key!([] Number, Cseq, |self| self.0, |raw| raw.number().map(Cseq::new), |cseq, name, object| object.number(name, cseq.get()));
key!([] Number, Timestamp, |self| self.0, |raw| raw.number().map(Timestamp::from_millis), |time, name, object| object.number(name, time.as_millis()));

/// Kept byte for byte.
pub(crate) struct Body;
key!([] Body, cell_types::Body, |self| Field::Body, |raw| check_body(raw), |body, name, object| object.raw(name, body.as_bytes()));

/// A signal's JSON.
pub(crate) struct Data;

key!([] Data, cell_types::Body, |self| Field::Data, |raw| match raw.raw().len() {
    ..=SIGNAL_LEN_MAX => check_body(raw),
    _ => Err(Fault::too_large(format!("`data` must have at most {SIGNAL_LEN_MAX} bytes"))),
}, |data, name, object| object.raw(name, data.as_bytes()));

pub(crate) struct Comment;

key!([] Comment, String, |self| Field::Comment, |raw| match raw.text()? {
    text if text.chars().count() <= COMMENT_CHARS_MAX => Ok(text.into_owned()),
    _ => Err(Fault::too_large(format!("`comment` must have at most {COMMENT_CHARS_MAX} characters"))),
}, |text, name, object| object.text(name, text));

/// A list of at most this many users.
pub(crate) struct Users(pub(crate) usize);
key!([] Users, Vec<UserId>, |self| Field::Users, |raw| raw.ids(self.0), |users, name, object| object.value(name, users));

pub(crate) struct Cursor;
key!([] Cursor, String, |self| Field::Cursor, |raw| raw.short_text(CURSOR_LEN_MAX), |text, name, object| object.text(name, text));

pub(crate) struct GroupName;
key!([] GroupName, String, |self| Field::Name, |raw| group_name(raw), |text, name, object| object.text(name, text));

fn group_name(value: Value<'_>) -> Result<String, Fault> {
    let name = value.text()?;
    if name.is_empty() || name.chars().count() > GROUP_NAME_CHARS_MAX || name.chars().any(char::is_control) {
        return Err(value.bad("must have 1 to 128 characters, none of them a control character"));
    }
    Ok(name.into_owned())
}

pub(crate) struct Conv;
key!([] Conv, ConversationRef, |self| Field::Conv, |raw| conversation(raw), |id, name, object| match id {
    Ok(id) => object.plain(name, id),
    // This is well-formed, but never a valid ID.
    Err(NoSuchConversation) => object.plain(name, "-"),
});

fn conversation(value: Value<'_>) -> Result<ConversationRef, Fault> {
    let text = value.text()?;
    let opaque = text.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'_' || b == b'-');
    if text.is_empty() || text.len() > CONVERSATION_ID_LEN_MAX || !opaque {
        return Err(value.bad("must be 1 to 64 bytes of A-Z a-z 0-9 _ -"));
    }
    Ok(text.parse().map_err(|_| NoSuchConversation))
}

pub(crate) struct To;
key!([] To, Target, |self| Field::To, |raw| target(raw), |to, name, object| {
    let mut target = ObjectWriter::begin(object.key(name));
    match to {
        Target::User(user) => target.text("user", user.as_str()),
        Target::Conversation(id) => Conv.write(id, &mut target),
    }
    target.end();
});

fn target(value: Value<'_>) -> Result<Target, Fault> {
    let object = value.object()?;
    match (object.optional(Field::User)?, object.optional(Field::Conv)?) {
        (Some(user), None) => Ok(Target::User(user.id()?)),
        (None, Some(conv)) => Ok(Target::Conversation(conversation(conv)?)),
        (Some(_), Some(_)) => Err(value.bad("must name a user or a conversation, not both")),
        (None, None) => Err(Fault::malformed("`to` must name a `user` or a `conv`")),
    }
}

/// Text that no server issued names a file that does not exist.
pub(crate) struct File;
key!([] File, FileId, |self| Field::File, |raw| Ok(FileId::named(&raw.text()?)), |id, name, object| object.value(name, id));

pub(crate) struct Files;
key!([] Files, Vec<FileId>, |self| Field::Files, |raw| {
    let texts = raw.ids::<String>(FILES_PER_MESSAGE_MAX)?;
    Ok(texts.iter().map(|text| FileId::named(text)).collect())
}, |ids, name, object| object.value(name, ids));

/// The upper limit is a setting, which the leader checks.
pub(crate) struct FileSize;
key!([] FileSize, u64, |self| Field::Size, |raw| match raw.number()? {
    0 => Err(raw.bad("must be at least 1")),
    size => Ok(size),
}, |size, name, object| object.number(name, *size));

/// At least one of four keys.
pub(crate) struct Filter;

impl Codec<SearchFilter> for Filter {
    fn read(&self, object: &Object<'_>) -> Result<SearchFilter, Fault> {
        let filter = SearchFilter {
            q: object.optional(Field::Q)?.map(Value::text).transpose()?.map(Into::into),
            from: Optional(Id(Field::From)).read(object)?,
            mentions: Optional(Id(Field::Mentions)).read(object)?,
            re: Optional(Number(Field::Re)).read(object)?,
        };
        let scope = object.optional(Field::Conv)?.map_or(SearchScope::User, |_| SearchScope::Conversation);
        match filter.check(scope) {
            Ok(()) => Ok(filter),
            Err(invalid) if invalid.code() == ErrorCode::TooLarge => Err(Fault::too_large(invalid.to_string())),
            Err(invalid) => Err(Fault::bad_request(invalid.to_string())),
        }
    }

    fn write(&self, SearchFilter { q, from, mentions, re }: &SearchFilter, object: &mut ObjectWriter<'_>) {
        if let Some(q) = q {
            object.text("q", q);
        }
        Optional(Id(Field::From)).write(from, object);
        Optional(Id(Field::Mentions)).write(mentions, object);
        Optional(Number(Field::Re)).write(re, object);
    }
}

/// Zero disables the timer.
pub(crate) struct TtlMs;
key!([] TtlMs, Option<Ttl>, |self| Field::TtlMs, |raw| match raw.number()? {
    0 => Ok(None),
    millis => Ttl::try_from(millis).map(Some).map_err(|_| raw.bad("must be 0, or 5000 to 31536000000")),
}, |ttl, name, object| object.number(name, ttl.map_or(0, Ttl::as_millis)));

/// True if the command's `t` is this one.
pub(crate) struct IsNamed(pub(crate) &'static str);

impl Codec<bool> for IsNamed {
    fn read(&self, object: &Object<'_>) -> Result<bool, Fault> {
        Ok(object.required(Field::T)?.text()? == self.0)
    }

    fn write(&self, _: &bool, _: &mut ObjectWriter<'_>) {}
}

/// `join` unless given.
pub(crate) struct History;

impl History {
    const KEY: Optional<Choice> = Optional(Choice(Field::History, "`join` or `all`"));
}

impl Codec<GroupHistory> for History {
    fn read(&self, object: &Object<'_>) -> Result<GroupHistory, Fault> {
        Ok(Self::KEY.read(object)?.unwrap_or(GroupHistory::Join))
    }

    fn write(&self, history: &GroupHistory, object: &mut ObjectWriter<'_>) {
        Self::KEY.write(&Some(*history).filter(|history| *history != GroupHistory::Join), object);
    }
}

/// Optional if another setting is given.
pub(crate) struct Archived;

impl Codec<Option<bool>> for Archived {
    fn read(&self, object: &Object<'_>) -> Result<Option<bool>, Fault> {
        let archived = Optional(Flag(Field::Archived)).read(object)?;
        let is_given = |field| object.get(field).is_ok_and(|value| value.is_some_and(|value| value.raw() != "null"));
        if archived.is_none() && ![Field::MuteUntil, Field::Marked, Field::Notify].into_iter().any(is_given) {
            return Err(Fault::bad_request(
                "at least one of `mute_until`, `archived`, `marked` and `notify` is required",
            ));
        }
        Ok(archived)
    }

    fn write(&self, archived: &Option<bool>, object: &mut ObjectWriter<'_>) {
        Optional(Flag(Field::Archived)).write(archived, object);
    }
}

/// The filters of `convs`. A conversation that no server issued matches nothing.
pub(crate) struct Selection;

impl Selection {
    const KIND: Optional<Choice> = Optional(Choice(Field::Kind, "`direct` or `group`"));
}

impl Codec<ListFilter> for Selection {
    fn read(&self, object: &Object<'_>) -> Result<ListFilter, Fault> {
        Ok(ListFilter {
            conversation: Optional(Conv).read(object)?.map(|named| named.unwrap_or(ConversationId::FIRST)),
            tag: Optional(Id(Field::Tag)).read(object)?,
            unread: Optional(Flag(Field::Unread)).read(object)?.unwrap_or_default(),
            archived: Optional(Flag(Field::Archived)).read(object)?,
            kind: Self::KIND.read(object)?,
        })
    }

    fn write(
        &self,
        ListFilter { conversation, tag, unread, archived, kind }: &ListFilter,
        object: &mut ObjectWriter<'_>,
    ) {
        Optional(Conv).write(&conversation.map(Ok), object);
        Optional(Id(Field::Tag)).write(tag, object);
        object.flag_if_set("unread", *unread);
        Optional(Flag(Field::Archived)).write(archived, object);
        Self::KIND.write(kind, object);
    }
}

/// `all`, with the tag that limits it.
pub(crate) struct All;

impl Codec<Option<Tag>> for All {
    fn read(&self, object: &Object<'_>) -> Result<Option<Tag>, Fault> {
        if !object.required(Field::All)?.flag()?
            || object.optional(Field::Conv)?.or(object.optional(Field::Upto)?).is_some()
        {
            return Err(Fault::bad_request("`all` must be true, and excludes `conv` and `upto`"));
        }
        Optional(Id(Field::Tag)).read(object)
    }

    fn write(&self, tag: &Option<Tag>, object: &mut ObjectWriter<'_>) {
        object.flag("all", true);
        Optional(Id(Field::Tag)).write(tag, object);
    }
}

/// At most one of four keys.
pub(crate) struct Page;

impl Codec<client::Page> for Page {
    fn read(&self, object: &Object<'_>) -> Result<client::Page, Fault> {
        use client::Page;
        let mut page = None;
        for (field, make) in [
            (Field::Before, (|number| Page::Before(Cseq::new(number))) as fn(u64) -> Page),
            (Field::After, |number| Page::After(Cseq::new(number))),
            (Field::Around, |number| Page::Around(Cseq::new(number))),
            (Field::Since, |number| Page::Since(Eseq::new(number))),
        ] {
            let Some(value) = object.optional(field)? else { continue };
            if page.replace(make(value.number()?)).is_some() {
                return Err(Fault::bad_request("at most one of `before`, `after`, `around` and `since` may be given"));
            }
        }
        Ok(page.unwrap_or(Page::Newest))
    }

    fn write(&self, page: &client::Page, object: &mut ObjectWriter<'_>) {
        match page {
            client::Page::Newest => {}
            client::Page::Before(cseq) => object.number("before", cseq.get()),
            client::Page::After(cseq) => object.number("after", cseq.get()),
            client::Page::Around(cseq) => object.number("around", cseq.get()),
            client::Page::Since(eseq) => object.number("since", eseq.get()),
        }
    }
}

pub(crate) struct Registration;

impl Codec<PushRegistration> for Registration {
    fn read(&self, object: &Object<'_>) -> Result<PushRegistration, Fault> {
        let name = |field| {
            object.optional(field)?.map(|value| value.short_text(PUSH_NAME_LEN_MAX).map(Into::into)).transpose()
        };
        Ok(PushRegistration {
            provider: object.required(Field::Provider)?.short_text(PUSH_PROVIDER_LEN_MAX)?.into(),
            token: object.required(Field::Token)?.short_text(PUSH_TOKEN_LEN_MAX)?.into(),
            shows_text: Optional(Flag(Field::Text)).read(object)?.unwrap_or_default(),
            quiet: object.optional(Field::Quiet)?.map(quiet_hours).transpose()?,
            app: name(Field::App)?,
            zone: name(Field::Tz)?,
        })
    }

    fn write(&self, registration: &PushRegistration, object: &mut ObjectWriter<'_>) {
        let PushRegistration { provider, token, shows_text, quiet, app, zone } = registration;
        object.text("provider", provider);
        object.text("token", token);
        object.optional("app", app);
        object.optional("tz", zone);
        if *shows_text {
            object.flag("text", true);
        }
        if let Some(quiet) = quiet {
            let mut hours = ObjectWriter::begin(object.key("quiet"));
            hours.number("from", quiet.from_min.into());
            hours.number("to", quiet.to_min.into());
            hours.end();
        }
    }
}

fn quiet_hours(value: Value<'_>) -> Result<QuietHours, Fault> {
    let object = value.object()?;
    let minute = |field| {
        let value = object.required(field)?;
        let minute = value.number()?;
        let is_one = minute < u64::from(DAY_MINUTES);
        u16::try_from(minute).ok().filter(|_| is_one).ok_or_else(|| value.bad("must be a minute of the day, 0 to 1439"))
    };
    Ok(QuietHours { from_min: minute(Field::From)?, to_min: minute(Field::To)? })
}
