//! Reads a Slack workspace export: lists of users and conversations, and a folder per conversation with a file per day.

mod emoji;
mod files;
mod markup;
mod message;

use std::collections::{BTreeMap, BTreeSet, HashMap};

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::value::RawValue;

use crate::archive::{Archive, split};
use crate::export::{Export, Group, Kind};
use crate::report::{Location, Reason};
use crate::user_ids::UserIds;
use crate::{Error, Options, json};

const USER_LISTS: [&str; 2] = ["users.json", "org_users.json"];
const DIRECTS: &str = "dms.json";
const MULTI_PERSON: &str = "mpims.json";
const CONVERSATION_LISTS: [&str; 4] = ["channels.json", "groups.json", MULTI_PERSON, DIRECTS];

#[derive(Deserialize)]
struct User {
    id: String,
    name: Option<String>,
    real_name: Option<String>,
    profile: Option<UserProfile>,
}

/// In `users.json`, and in each message of newer exports.
#[derive(Default, Deserialize)]
struct UserProfile {
    display_name: Option<String>,
    real_name: Option<String>,
    image_192: Option<String>,
    image_72: Option<String>,
}

#[derive(Deserialize)]
struct Conversation {
    id: String,
    name: Option<String>,
    creator: Option<String>,
    members: Option<Vec<String>>,
}

struct Reader<'a> {
    archive: &'a mut Archive,
    ids: &'a UserIds,
    /// The names of users and channels by Slack's ids, for mentions.
    names: BTreeMap<String, String>,
    /// The paths of attached files by Slack's file ids.
    files: HashMap<String, String>,
    export: Export,
}

pub(crate) fn read(archive: &mut Archive, ids: &UserIds, options: &Options) -> Result<Export, Error> {
    let Ok([root]) = <[String; 1]>::try_from(archive.folders_with(&CONVERSATION_LISTS)) else {
        let expected = "Slack export: expected a zip file or folder with exactly one channels.json at or near its top";
        return Err(Error::NotAnExport { path: options.path.clone(), expected });
    };
    let mut days: BTreeMap<String, Vec<String>> = BTreeMap::new();
    let is_in_folder = |name: &&str| name.starts_with(&root) && split(name).0 != root;
    for name in archive.names().filter(is_in_folder).filter(|name| files::id(&root, name).is_none()) {
        days.entry(split(name).0.to_owned()).or_default().push(name.to_owned());
    }
    let files = archive.all_names().filter_map(|name| Some((files::id(&root, name)?.to_owned(), name.to_owned())));
    let files = files.collect();
    let mut reader = Reader { archive, ids, names: BTreeMap::new(), files, export: Export::default() };
    for list in USER_LISTS {
        for (location, user) in reader.list::<User>(&format!("{root}{list}"))? {
            let added = reader.add_user(user);
            reader.export.notes.readable(&location, added);
        }
    }
    let mut conversations = Vec::new();
    for list in CONVERSATION_LISTS {
        for (location, conversation) in reader.list::<Conversation>(&format!("{root}{list}"))? {
            reader.names.extend(conversation.name.clone().map(|name| (conversation.id.clone(), name)));
            conversations.push((list, location, conversation));
        }
    }
    for (list, location, conversation) in conversations {
        let mut folders = conversation.name.iter().chain([&conversation.id]);
        let files = folders.find_map(|folder| days.remove(&format!("{root}{folder}/"))).unwrap_or_default();
        // The files of days are named by their date. A channel's canvas is beside them.
        let (files, others): (Vec<_>, Vec<_>) =
            files.into_iter().partition(|file| split(file).1.starts_with(|first: char| first.is_ascii_digit()));
        others.iter().for_each(|file| reader.export.notes.skip(Reason::Unlisted, &Location::of(file)));
        reader.add_conversation(list, &location, &conversation, &files)?;
    }
    days.values().flatten().for_each(|file| reader.export.notes.skip(Reason::Unlisted, &Location::of(file)));
    Ok(reader.export)
}

impl Reader<'_> {
    /// The readable records of a list of users or conversations. An export may lack the list.
    fn list<T: DeserializeOwned>(&mut self, file: &str) -> Result<Vec<(Location, T)>, Error> {
        if !self.archive.has(file) {
            return Ok(Vec::new());
        }
        let records = self.archive.read(file)?.and_then(|bytes| self.records(file, &bytes));
        records.map_err(|why| Error::File { file: file.to_owned(), why })
    }

    fn records<T: DeserializeOwned>(&mut self, file: &str, bytes: &[u8]) -> Result<Vec<(Location, T)>, String> {
        let file = Location::of(file);
        let parse = |(index, raw)| {
            let location = file.at("", index);
            self.export.notes.readable(&location, json::record(raw)).map(|record| (location, record))
        };
        Ok(json::file::<Vec<&RawValue>>(bytes)?.into_iter().enumerate().filter_map(parse).collect())
    }

    fn add_user(&mut self, user: User) -> Result<(), String> {
        let profile = user.profile.unwrap_or_default();
        if let Some(name) = json::first([&profile.display_name, &profile.real_name, &user.real_name, &user.name]) {
            let avatar = json::first([&profile.image_192, &profile.image_72]);
            self.export.add_profile(&self.ids.user(&user.id)?, name, avatar);
            self.names.insert(user.id, name.to_owned());
        }
        Ok(())
    }

    fn add_conversation(
        &mut self,
        list: &str,
        location: &Location,
        conversation: &Conversation,
        files: &[String],
    ) -> Result<(), Error> {
        let kind = self.kind(list, conversation);
        let Some(kind) = self.export.notes.readable(location, kind) else { return Ok(()) };
        let unreadable = self.export.notes.unreadable.len();
        let mut drafts = Vec::new();
        for file in files {
            let records = self.archive.read(file)?.and_then(|bytes| self.records(file, &bytes));
            for (location, record) in self.export.notes.readable(&Location::of(file), records).unwrap_or_default() {
                let draft = self.draft(&location, record);
                drafts.extend(self.export.notes.readable(&location, draft).flatten());
            }
        }
        let is_incomplete = self.export.notes.unreadable.len() > unreadable;
        self.export.add_chat(&self.title(list, conversation), kind, drafts, is_incomplete);
        Ok(())
    }

    fn kind(&self, list: &str, conversation: &Conversation) -> Result<Kind, String> {
        let members = conversation.members.iter().flatten().map(|id| self.ids.user(id));
        let members = members.collect::<Result<BTreeSet<_>, _>>()?;
        if list == DIRECTS {
            let users = members.first().zip(members.last()).filter(|_| members.len() <= 2);
            let (one, other) = users.ok_or("members: a direct conversation has one or two")?;
            return Ok(Kind::Direct([one.clone(), other.clone()]));
        }
        let creator = json::first([&conversation.creator]).map(|id| self.ids.user(id)).transpose()?;
        let owner = creator.filter(|creator| members.contains(creator));
        Ok(Kind::Group(Group { key: self.ids.group_key("slack", &conversation.id), owner, members }))
    }

    /// Direct messages have no name, and those among several users only a generated one.
    fn title(&self, list: &str, conversation: &Conversation) -> String {
        let members = conversation.members.as_deref().unwrap_or_default();
        if [DIRECTS, MULTI_PERSON].contains(&list) && !members.is_empty() {
            return members.iter().map(|id| self.names.get(id).unwrap_or(id).as_str()).collect::<Vec<_>>().join(", ");
        }
        json::first([&conversation.name]).unwrap_or(&conversation.id).to_owned()
    }
}
