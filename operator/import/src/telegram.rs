//! Reads the `result.json` of Telegram Desktop, which holds one chat or a whole account.

mod message;
mod people;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use cell_types::GroupHistory;
use serde::Deserialize;
use serde_json::value::RawValue;
use uuid::Uuid;

use self::message::Record;
use self::people::People;
use crate::archive::{Archive, split};
use crate::export::{Draft, Export, Group, Kind};
use crate::json::{self, Scalar};
use crate::report::Location;
use crate::user_ids::UserIds;
use crate::{Error, Options};

const FILE: &str = "result.json";

/// The folders that Telegram Desktop writes attached files into, beside `result.json`.
const MEDIA_FOLDERS: [&str; 8] =
    ["chats", "files", "images", "photos", "round_video_messages", "stickers", "video_files", "voice_messages"];

/// The fields of a whole account. A single chat has none of them.
#[derive(Deserialize)]
#[serde(expecting = "a JSON object with `messages` or `chats`")]
struct Account<'a> {
    personal_information: Option<Owner>,
    #[serde(borrow)]
    chats: Option<ChatList<'a>>,
    #[serde(borrow)]
    left_chats: Option<ChatList<'a>>,
}

#[derive(Deserialize)]
struct Owner {
    user_id: Option<Scalar>,
}

#[derive(Deserialize)]
struct ChatList<'a> {
    #[serde(borrow)]
    list: &'a RawValue,
}

#[derive(Deserialize)]
struct Chat<'a> {
    /// Absent in the oldest exports.
    id: Option<Scalar>,
    /// Null for a deleted account.
    name: Option<String>,
    #[serde(rename = "type")]
    kind: Option<String>,
    #[serde(borrow)]
    messages: &'a RawValue,
}

/// A chat whose users are not settled yet, because a later chat may show who has made the export.
struct Read<'a> {
    location: Location,
    chat: Chat<'a>,
    membership: Membership,
    people: People,
    drafts: Vec<Draft>,
    is_incomplete: bool,
}

struct Reader<'a> {
    archive: &'a mut Archive,
    /// The folder of `result.json`, which the paths of attached files start from.
    folder: &'a str,
    ids: &'a UserIds,
    options: &'a Options,
    /// Telegram's id of the user who made the export.
    account: Option<String>,
    /// Messages whose time zone was assumed.
    local_times: usize,
    export: Export,
}

pub(crate) fn read(archive: &mut Archive, ids: &UserIds, options: &Options, export: Export) -> Result<Export, Error> {
    let name = find_file(archive).ok_or_else(|| Error::NotAnExport {
        path: options.path.clone(),
        expected: "Telegram export: expected exactly one result.json; export as JSON, not as HTML",
    })?;
    let failed = |why| Error::File { file: name.clone(), why };
    let bytes = archive.read(&name)?.map_err(failed)?;
    let bytes = repair_escapes(&bytes);
    let account: Account<'_> = json::file(&bytes).map_err(failed)?;
    let owner = account.personal_information.and_then(|owner| owner.user_id).map(|id| people::peer_id(&id));
    let given = options.account.clone().map(|id| people::peer_id(&Scalar::Text(id)));
    archive.include_siblings(&MEDIA_FOLDERS)?;
    let folder = split(&name).0;
    let mut reader = Reader { archive, folder, ids, options, account: given.or(owner), local_times: 0, export };
    let (file, mut all) = (Location::of(&name), Vec::new());
    if account.chats.is_none() && account.left_chats.is_none() {
        all.push(reader.read_chat(&file, json::file(&bytes).map_err(failed)?, Membership::Current).map_err(failed)?);
    }
    let lists =
        [("chats.list", account.chats, Membership::Current), ("left_chats.list", account.left_chats, Membership::Left)];
    for (field, chats, membership) in lists {
        let Some(chats) = chats else { continue };
        for (index, raw) in reader.archive.records(chats.list).map_err(failed)?.into_iter().enumerate() {
            let location = file.at(field, index);
            let read = json::object(raw).and_then(|chat| reader.read_chat(&location, chat, membership));
            all.extend(reader.export.notes.readable(&location, read));
        }
    }
    if reader.account.is_none() && all.len() > 1 {
        reader.account = all.iter().find_map(|read| read.people.account(&read.chat));
    }
    all.into_iter().for_each(|read| reader.add_chat(read));
    if reader.local_times > 0 && options.utc_offset.is_none() {
        let count = reader.local_times;
        let warning = format!("{name}: UTC is assumed for messages without date_unixtime ({count}); see --utc-offset");
        reader.export.notes.warnings.push(warning);
    }
    Ok(reader.export)
}

/// Whether the account is still in a chat.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Membership {
    Current,
    Left,
}

/// `result.json`, or the only file, which may have been renamed.
fn find_file(archive: &Archive) -> Option<String> {
    match (archive.folders_with(&[FILE]).as_slice(), archive.names().collect::<Vec<_>>().as_slice()) {
        ([folder], _) => Some(format!("{folder}{FILE}")),
        (_, [only]) => Some((*only).to_owned()),
        _ => None,
    }
}

/// Telegram Desktop writes control characters as `\x0B`, which is not JSON.
fn repair_escapes(bytes: &[u8]) -> Cow<'_, [u8]> {
    let (mut repaired, mut copied, mut at) = (Vec::new(), 0, 0);
    while let Some(offset) = bytes.get(at..).and_then(|rest| rest.iter().position(|byte| *byte == b'\\')) {
        at += offset + 2;
        if bytes.get(at - 1) == Some(&b'x') {
            repaired.extend_from_slice(&bytes[copied..at - 1]);
            repaired.extend_from_slice(b"u00");
            copied = at;
        }
    }
    if copied == 0 {
        return Cow::Borrowed(bytes);
    }
    repaired.extend_from_slice(&bytes[copied..]);
    Cow::Owned(repaired)
}

impl Reader<'_> {
    fn read_chat<'c>(
        &mut self,
        location: &Location,
        chat: Chat<'c>,
        membership: Membership,
    ) -> Result<Read<'c>, String> {
        let unreadable = self.export.notes.unreadable_count;
        let (messages, mut records) = (self.archive.records(chat.messages)?, Vec::<(Location, Record)>::new());
        self.archive.count_records(0)?;
        for (index, raw) in messages.into_iter().enumerate() {
            let location = location.at("messages", index);
            let record = json::record::<Record>(raw)
                .and_then(|record| self.archive.count_records(record.parts()).map(|()| record));
            records.extend(self.export.notes.readable(&location, record).map(|record| (location, record)));
        }
        let pins: BTreeSet<_> = records.iter().filter_map(|(_, record)| record.pinned()).collect();
        let mut people = People::of(&chat, records.iter().map(|(_, record)| record));
        if let (Some(name), Ok(user)) = (&chat.name, self.ids.user(&people.identify(None, None)))
            && (chat.peer().is_some() || chat.is_channel())
        {
            self.export.add_profile(&user, name, None);
        }
        let mut drafts = Vec::with_capacity(records.len());
        for (location, record) in records {
            let draft = self.draft(&location, record, &mut people);
            drafts.extend(self.export.notes.readable(&location, draft).flatten());
        }
        drafts.iter_mut().for_each(|draft| draft.is_pinned = draft.id.as_ref().is_some_and(|id| pins.contains(id)));
        let is_incomplete = self.export.notes.unreadable_count > unreadable;
        Ok(Read { location: location.clone(), chat, membership, people, drafts, is_incomplete })
    }

    fn add_chat(&mut self, Read { location, chat, membership, people, drafts, is_incomplete }: Read<'_>) {
        let kind = self.kind(&chat, &people, membership);
        if let Some(kind) = self.export.notes.readable(&location, kind) {
            let name = json::first([&chat.name, &chat.kind]).unwrap_or_default();
            self.export.add_chat(name, kind, drafts, is_incomplete);
        }
    }

    fn kind(&self, chat: &Chat<'_>, people: &People, membership: Membership) -> Result<Kind, String> {
        if chat.is_personal() {
            let [one, other] = people.pair(chat, self.account.as_deref())?;
            return Ok(Kind::Direct([self.ids.user(&one)?, self.ids.user(&other)?]));
        }
        let mut members = people.members.clone();
        match (&self.account, membership) {
            (Some(account), Membership::Current) => drop(members.insert(account.clone())),
            (Some(account), Membership::Left) => drop(members.remove(account)),
            (None, _) => {}
        }
        let members = members.iter().map(|id| self.ids.user(id)).collect::<Result<BTreeSet<_>, _>>()?;
        let id = match chat.kind.as_deref() {
            // Every account has its own chat of these kinds, under the same id.
            Some("replies" | "verification_codes") => {
                format!("{}-{}", chat.id(), self.account.as_deref().unwrap_or_default())
            }
            _ => chat.id(),
        };
        let creator = people.creator.as_ref().map(|id| self.ids.user(id)).transpose()?;
        let shows_past = chat.is_channel() || chat.kind.as_deref().is_some_and(|kind| kind.ends_with("supergroup"));
        Ok(Kind::Group(Group {
            key: self.ids.group_key("telegram", &id),
            owner: creator.filter(|creator| members.contains(creator)),
            members,
            is_closed: false,
            history: if shows_past { GroupHistory::All } else { GroupHistory::Join },
            is_archived: false,
            is_broadcast: chat.is_channel(),
            data: BTreeMap::new(),
        }))
    }
}

impl Chat<'_> {
    fn is_personal(&self) -> bool {
        matches!(self.kind.as_deref(), Some("personal_chat" | "bot_chat" | "saved_messages"))
    }

    fn is_channel(&self) -> bool {
        self.kind.as_deref().is_some_and(|kind| kind.ends_with("channel"))
    }

    /// The other user of a personal chat, which has that user's id.
    fn peer(&self) -> Option<String> {
        self.id.as_ref().filter(|_| self.is_personal()).map(people::peer_id)
    }

    /// Derived from the name if the export has none.
    fn id(&self) -> String {
        let name = self.name.as_deref().unwrap_or_default();
        self.id.as_ref().map_or_else(|| Uuid::new_v5(&Uuid::NAMESPACE_OID, name.as_bytes()).to_string(), Scalar::text)
    }
}
