//! Collects everything that the cluster stores about a user, from all cells, as [`super::lines`].
//!
//! The order is [`Export::add_listed`], optionally [`Export::add_search_result`], then [`Export::finish`].

use std::collections::BTreeSet;
use std::future::Future;
use std::time::Duration;

use cell_types::{Audience, ConversationId, Timestamp, UserId};
use serde::Deserialize;
use serde_json::value::{RawValue, to_raw_value};
use serde_json::{Map, Value, json};
use tokio::time::sleep;

use super::lines::{Ban, Counts, FORMAT, Header, Line, Settings, Tally};
use super::{Counterpart, Leaders, Page, UserConversation, UserDetails, UserStep};

/// The pause after each page of a hundred messages, so that the leader can serve other requests.
const PAUSE: Duration = Duration::from_millis(10);

/// Where an export goes.
pub trait Output<E> {
    /// Writes whole lines, about a page at a time. The first call comes after the user's home cell has responded.
    fn write(&mut self, lines: Vec<u8>) -> impl Future<Output = Result<(), E>>;

    /// Called after each conversation.
    fn progress(&mut self, _counts: Counts) -> Result<(), E> {
        Ok(())
    }
}

pub struct Export<'a, L, O> {
    pub leaders: L,
    pub output: O,
    user: &'a UserId,
    tally: Tally,
    /// Lines that the output does not have yet.
    lines: Vec<u8>,
    exported: BTreeSet<ConversationId>,
}

/// What a page of messages or of members holds.
#[derive(Deserialize)]
struct Frame<'a> {
    #[serde(default, borrow)]
    msgs: Vec<&'a RawValue>,
    #[serde(default, borrow)]
    files: Vec<&'a RawValue>,
    #[serde(default)]
    members: Vec<Map<String, Value>>,
}

impl<'a, L: Leaders, O: Output<L::Error>> Export<'a, L, O> {
    pub fn new(cluster: String, user: &'a UserId, at: Timestamp, leaders: L, output: O) -> Self {
        let mut export =
            Self { leaders, output, user, tally: Tally::default(), lines: Vec::new(), exported: BTreeSet::new() };
        export.add(&Line::Export(Header { format: FORMAT, cluster, user: user.clone(), at }));
        export
    }

    /// Exports the user's own data, and the conversations that an erasure would find.
    pub async fn add_listed(&mut self) -> Result<(), L::Error> {
        let mut details: UserDetails = self.leaders.step(self.user, UserStep::Describe { after: None }).await?;
        self.add_account(&details)?;
        self.flush().await?;
        loop {
            for entry in &details.conversations {
                self.conversation(entry).await?;
            }
            let Some(after) = details.next else { return self.add_unlisted().await };
            details = self.leaders.step(self.user, UserStep::Describe { after: Some(after) }).await?;
        }
    }

    /// Exports the conversations that the user's home cell does not know.
    async fn add_unlisted(&mut self) -> Result<(), L::Error> {
        let mut rest = Some(cell_types::PlacementKey::new(0));
        while let Some(from) = rest {
            let super::Undelivered { conversations, next } =
                self.leaders.step(self.user, UserStep::Undelivered { from }).await?;
            for id in conversations {
                if !self.exported.contains(&id) && self.has_content(id).await? {
                    self.exported.insert(id);
                    self.add(&Line::Conversation(&raw(&json!({"conv": id, "kind": kind(id)}))));
                    self.messages(id).await?;
                }
            }
            rest = next;
        }
        Ok(())
    }

    /// Exports a conversation that a search returned, unless it is already exported.
    pub async fn add_search_result(&mut self, entry: &UserConversation) -> Result<(), L::Error> {
        // A former group without messages would reveal where an earlier owner of this ID was before an erasure.
        let is_included = !self.exported.contains(&entry.conversation)
            && (entry.with != Counterpart::Left || self.has_content(entry.conversation).await?);
        if is_included { self.conversation(entry).await } else { Ok(()) }
    }

    /// Writes the closing line. Without it, the export counts as truncated.
    pub async fn finish(&mut self) -> Result<Counts, L::Error> {
        self.add(&Line::End(self.tally.end()));
        self.flush().await?;
        Ok(self.tally.counts)
    }

    fn add(&mut self, line: &Line<'_>) {
        self.tally.write(line, &mut self.lines);
    }

    async fn flush(&mut self) -> Result<(), L::Error> {
        if self.lines.is_empty() {
            return Ok(());
        }
        self.output.write(std::mem::take(&mut self.lines)).await
    }

    fn add_account(&mut self, details: &UserDetails) -> Result<(), L::Error> {
        if details.shown_to != Audience::default() {
            self.add(&Line::Settings(Settings { presence: details.shown_to }));
        }
        if let Some(profile) = &details.profile {
            self.add(&Line::Profile(serde_json::from_str(profile).map_err(|error| L::malformed("a profile", error))?));
        }
        if let Some(until) = details.banned_until {
            self.add(&Line::Ban(Ban { until: Some(until).filter(|until| *until != Timestamp::MAX) }));
        }
        for (device, seen) in &details.devices {
            self.add(&Line::Device(&raw(&json!({"device": device, "seen": seen}))));
        }
        Ok(())
    }

    async fn conversation(&mut self, entry: &UserConversation) -> Result<(), L::Error> {
        self.exported.insert(entry.conversation);
        self.add(&Line::Conversation(&raw(&describe(entry))));
        if matches!(entry.with, Counterpart::Group { .. }) {
            self.members(entry.conversation).await?;
        }
        self.messages(entry.conversation).await?;
        self.output.progress(self.tally.counts)
    }

    async fn members(&mut self, id: ConversationId) -> Result<(), L::Error> {
        let mut after = None;
        loop {
            let page: Page = self.leaders.step(self.user, UserStep::Members { of: id, after }).await?;
            for mut member in Self::read("a page of members", &page)?.members {
                member.insert("conv".to_owned(), id.to_string().into());
                self.add(&Line::Member(&raw(&member.into())));
            }
            self.flush().await?;
            after = page.next;
            if after.is_none() {
                return Ok(());
            }
        }
    }

    async fn messages(&mut self, id: ConversationId) -> Result<(), L::Error> {
        let mut after = None;
        loop {
            let page = self.page(id, after).await?;
            let Frame { msgs, files, .. } = Self::read("a page of messages", &page)?;
            for line in msgs.into_iter().map(Line::Message).chain(files.into_iter().map(Line::File)) {
                self.add(&line);
            }
            self.flush().await?;
            after = page.next;
            if after.is_none() {
                return Ok(());
            }
        }
    }

    async fn has_content(&mut self, id: ConversationId) -> Result<bool, L::Error> {
        let mut page = self.page(id, None).await?;
        while page.next.is_some() && Self::is_empty(&page)? {
            page = self.page(id, page.next).await?;
        }
        Ok(!Self::is_empty(&page)?)
    }

    async fn page(&mut self, id: ConversationId, after: Option<u64>) -> Result<Page, L::Error> {
        if after.is_some() {
            sleep(PAUSE).await;
        }
        self.leaders.step(self.user, UserStep::Messages { of: id, after }).await
    }

    fn is_empty(page: &Page) -> Result<bool, L::Error> {
        Self::read("a page of messages", page).map(|frame| frame.msgs.is_empty() && frame.files.is_empty())
    }

    fn read<'p>(what: &'static str, page: &'p Page) -> Result<Frame<'p>, L::Error> {
        serde_json::from_str(&page.frame).map_err(|error| L::malformed(what, error))
    }
}

fn raw(value: &Value) -> Box<RawValue> {
    to_raw_value(value).expect("a value is JSON")
}

fn kind(id: ConversationId) -> &'static str {
    if id.kind() == cell_types::ConversationKind::Group { "group" } else { "direct" }
}

fn describe(entry: &UserConversation) -> Value {
    let mut description = json!({"conv": entry.conversation.to_string(), "head": entry.head, "read": entry.read});
    match &entry.with {
        Counterpart::User(with) => (description["kind"], description["with"]) = ("direct".into(), with.as_str().into()),
        Counterpart::Group { name, members } => {
            (description["kind"], description["name"], description["members"]) =
                ("group".into(), name.as_str().into(), (*members).into());
        }
        Counterpart::Left => {
            (description["kind"], description["left"]) = (kind(entry.conversation).into(), true.into())
        }
    }
    if entry.blocked {
        description["blocked"] = true.into();
    }
    if entry.mute_until > Timestamp::default() {
        description["mute_until"] = entry.mute_until.as_millis().into();
    }
    if entry.archived {
        description["archived"] = true.into();
    }
    if entry.marked {
        description["marked"] = true.into();
    }
    if !entry.notify.is_all() {
        description["notify"] = entry.notify.as_str().into();
    }
    description
}
