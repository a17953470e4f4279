//! Reads a Slack export: lists of users and conversations, and a folder per conversation with a file per day. An organization's export
//! has the same again for each workspace, below `teams/`.

mod blocks;
mod emoji;
mod files;
mod markup;
mod message;

use std::collections::{BTreeMap, BTreeSet, HashMap};

use cell_types::GroupHistory;
use serde::Deserialize;
use serde::de::DeserializeOwned;

use self::message::Post;
use crate::archive::{Archive, normalized, split};
use crate::export::{Export, Group, Kind, short_name};
use crate::json::Scalar;
use crate::report::{Location, Reason};
use crate::user_ids::UserIds;
use crate::{Error, Options, json};

const USER_LISTS: [&str; 2] = ["users.json", "org_users.json"];
const PRIVATE: &str = "groups.json";
const DIRECTS: &str = "dms.json";
const MULTI_PERSON: &str = "mpims.json";
const CONVERSATION_LISTS: [&str; 4] = ["channels.json", PRIVATE, MULTI_PERSON, DIRECTS];

/// Twice what Slack allows for a topic or a purpose.
const TOPIC_CHARS_MAX: usize = 500;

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
    is_private: Option<bool>,
    is_archived: Option<bool>,
    topic: Option<Topic>,
    purpose: Option<Topic>,
    pins: Option<Vec<Pin>>,
}

#[derive(Deserialize)]
struct Topic {
    value: Option<String>,
}

#[derive(Deserialize)]
struct Pin {
    /// The `ts` of a message, or the ID of a file.
    id: Option<Scalar>,
}

/// A conversation with the list that names it first, and the files of its days.
struct Listed {
    list: &'static str,
    location: Location,
    conversation: Conversation,
    days: Vec<String>,
}

struct Reader<'a> {
    archive: &'a mut Archive,
    ids: &'a UserIds,
    /// The names of users and channels by Slack's ids, for mentions.
    names: BTreeMap<String, String>,
    /// The names under which each bot has posted.
    aliases: BTreeMap<String, BTreeSet<String>>,
    /// The paths of attached files by Slack's file ids.
    files: HashMap<String, String>,
    export: Export,
}

pub(crate) fn read(archive: &mut Archive, ids: &UserIds, options: &Options, export: Export) -> Result<Export, Error> {
    let Some(roots) = roots(archive) else {
        let expected = "Slack export: expected a zip file or folder with exactly one channels.json at or near its top";
        return Err(Error::NotAnExport { path: options.path.clone(), expected });
    };
    let file_id = |name| roots.iter().find_map(|root| files::id(root, name));
    let mut folders: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for name in archive.names().filter(|name| name.starts_with(&roots[0]) && file_id(name).is_none()) {
        folders.entry(split(name).0.to_owned()).or_default().push(name.to_owned());
    }
    folders.retain(|folder, _| !roots.contains(folder));
    let files = archive.all_names().filter_map(|name| Some((file_id(name)?.to_owned(), name.to_owned()))).collect();
    let mut reader = Reader { archive, ids, names: BTreeMap::new(), aliases: BTreeMap::new(), files, export };
    for file in roots.iter().flat_map(|root| USER_LISTS.map(|list| format!("{root}{list}"))) {
        for (location, user) in reader.list::<User>(&file)? {
            let added = reader.add_user(user);
            reader.export.notes.readable(&location, added);
        }
    }
    let all = reader.conversations(&roots, &mut folders)?;
    for file in folders.values().flatten() {
        reader.export.notes.skip(if is_day(file) { Reason::Unlisted } else { Reason::OtherFile }, &Location::of(file));
    }
    // A message can mention a user whom only a later one names.
    let posts = all.iter().map(|listed| reader.posts(&listed.days)).collect::<Result<Vec<_>, _>>()?;
    all.iter().zip(posts).for_each(|(listed, (posts, is_incomplete))| reader.add_chat(listed, posts, is_incomplete));
    Ok(reader.export)
}

/// The export's top folder, and then those of its workspaces.
fn roots(archive: &Archive) -> Option<Vec<String>> {
    let organization = |folder: &str| split(folder.trim_end_matches('/')).0.strip_suffix("teams/").map(str::to_owned);
    let nearest = archive.folders_with(&CONVERSATION_LISTS);
    let tops: BTreeSet<_> = nearest.into_iter().map(|folder| organization(&folder).unwrap_or(folder)).collect();
    let top = tops.first().filter(|_| tops.len() == 1)?;
    let with_lists = archive.names().map(split).filter(|(_, file)| CONVERSATION_LISTS.contains(file));
    let teams =
        with_lists.map(|(folder, _)| folder.to_owned()).filter(|folder| organization(folder).as_ref() == Some(top));
    Some(teams.chain([top.clone()]).collect::<BTreeSet<_>>().into_iter().collect())
}

/// The files of days are named by their date. A channel's canvas is beside them.
fn is_day(file: &str) -> bool {
    split(file).1.starts_with(|first: char| first.is_ascii_digit())
}

impl Reader<'_> {
    /// Takes their days out of `folders`. A channel that several workspaces share is one conversation.
    fn conversations(
        &mut self,
        roots: &[String],
        folders: &mut BTreeMap<String, Vec<String>>,
    ) -> Result<Vec<Listed>, Error> {
        let (mut all, mut index_of) = (Vec::<Listed>::new(), HashMap::new());
        for (root, list) in roots.iter().flat_map(|root| CONVERSATION_LISTS.map(|list| (root, list))) {
            for (location, conversation) in self.list::<Conversation>(&format!("{root}{list}"))? {
                self.names.extend(
                    conversation.name.as_deref().and_then(short_name).map(|name| (conversation.id.clone(), name)),
                );
                let mut days = Vec::new();
                for folder in conversation.name.iter().chain([&conversation.id]) {
                    let files = folders.get_mut(&normalized(&format!("{root}{folder}/")));
                    days.extend(files.into_iter().flat_map(|files| files.extract_if(.., |file| is_day(file))));
                }
                let index = *index_of.entry(conversation.id.clone()).or_insert(all.len());
                match all.get_mut(index) {
                    Some(Listed { days: earlier, conversation: Conversation { members, .. }, .. }) => {
                        earlier.extend(days);
                        conversation.members.into_iter().for_each(|more| members.get_or_insert_default().extend(more));
                    }
                    None => all.push(Listed { list, location, conversation, days }),
                }
            }
        }
        Ok(all)
    }

    /// The readable records of a list of users or conversations. An export may lack the list.
    fn list<T: DeserializeOwned>(&mut self, file: &str) -> Result<Vec<(Location, T)>, Error> {
        let mut all = Vec::new();
        if self.archive.has(file) {
            let read = self.each_record(file, |_, location, record| {
                all.push((location.clone(), record));
                Ok(())
            })?;
            read.map_err(|why| Error::File { file: file.to_owned(), why })?;
        }
        Ok(all)
    }

    /// Notes the records that are unreadable. The inner error concerns the whole file.
    fn each_record<T: DeserializeOwned>(
        &mut self,
        file: &str,
        mut take: impl FnMut(&mut Self, &Location, T) -> Result<(), String>,
    ) -> Result<Result<(), String>, Error> {
        let (bytes, location) = (self.archive.read(file)?, Location::of(file));
        let records =
            bytes.as_deref().map_err(Clone::clone).and_then(json::file).and_then(|list| self.archive.records(list));
        self.archive.check_records()?;
        let read = records.map(|records| {
            for (index, raw) in records.into_iter().enumerate() {
                let location = location.at("", index);
                let taken = json::record(raw).and_then(|record| take(self, &location, record));
                self.export.notes.readable(&location, taken);
            }
        });
        self.archive.check_records().map(|()| read)
    }

    fn add_user(&mut self, user: User) -> Result<(), String> {
        let (profile, id) = (user.profile.unwrap_or_default(), self.ids.user(&user.id)?);
        if let Some(name) = json::first([&profile.display_name, &profile.real_name, &user.real_name, &user.name]) {
            self.export.add_profile(&id, name, json::first([&profile.image_192, &profile.image_72]));
            self.names.extend(short_name(name).map(|name| (user.id, name)));
        }
        Ok(())
    }

    /// Also returns whether something was unreadable.
    fn posts(&mut self, days: &[String]) -> Result<(Vec<Post>, bool), Error> {
        let (unreadable, mut posts) = (self.export.notes.unreadable_count, Vec::new());
        for file in days {
            let read = self.each_record(file, |reader, location, record| {
                posts.extend(reader.post(location, record)?);
                Ok(())
            })?;
            self.export.notes.readable(&Location::of(file), read);
        }
        posts.sort_by_key(|post| post.draft.micros);
        Ok((posts, self.export.notes.unreadable_count > unreadable))
    }

    fn add_chat(&mut self, listed: &Listed, posts: Vec<Post>, is_incomplete: bool) {
        let kind = self.kind(listed);
        let Some(kind) = self.export.notes.readable(&listed.location, kind) else { return };
        let pins: BTreeSet<_> =
            listed.conversation.pins.iter().flatten().filter_map(|pin| pin.id.as_ref()?.micros()).collect();
        let mut drafts: Vec<_> = posts.into_iter().map(|post| self.finish(post, &kind)).collect();
        drafts.iter_mut().for_each(|draft| draft.is_pinned |= pins.contains(&draft.micros));
        self.export.add_chat(&self.title(listed), kind, drafts, is_incomplete);
    }

    fn kind(&self, Listed { list, conversation, .. }: &Listed) -> Result<Kind, String> {
        let members = conversation.members.iter().flatten().map(|id| self.ids.user(id));
        let members = members.collect::<Result<BTreeSet<_>, _>>()?;
        if *list == DIRECTS {
            let users = members.first().zip(members.last()).filter(|_| members.len() <= 2);
            let (one, other) = users.ok_or("members: a direct conversation has one or two")?;
            return Ok(Kind::Direct([one.clone(), other.clone()]));
        }
        let creator = json::first([&conversation.creator]).map(|id| self.ids.user(id)).transpose()?;
        let data = [("topic", &conversation.topic), ("purpose", &conversation.purpose)].into_iter().filter_map(
            |(field, topic)| {
                let text = markup::plain(json::first([&topic.as_ref()?.value])?, &self.names);
                Some((field, text.chars().take(TOPIC_CHARS_MAX).collect()))
            },
        );
        let is_private = [PRIVATE, MULTI_PERSON].contains(list) || conversation.is_private == Some(true);
        Ok(Kind::Group(Group {
            key: self.ids.group_key("slack", &conversation.id),
            owner: creator.filter(|creator| members.contains(creator)),
            members,
            is_closed: is_private && conversation.members.is_some(),
            history: if *list == MULTI_PERSON { GroupHistory::Join } else { GroupHistory::All },
            is_archived: conversation.is_archived == Some(true),
            is_broadcast: false,
            data: data.collect(),
        }))
    }

    /// Direct messages have no name, and those among several users only a generated one.
    fn title(&self, Listed { list, conversation, .. }: &Listed) -> String {
        let members = conversation.members.as_deref().unwrap_or_default();
        if [DIRECTS, MULTI_PERSON].contains(list) && !members.is_empty() {
            return members.iter().map(|id| self.names.get(id).unwrap_or(id).as_str()).collect::<Vec<_>>().join(", ");
        }
        json::first([&conversation.name]).unwrap_or(&conversation.id).to_owned()
    }
}
