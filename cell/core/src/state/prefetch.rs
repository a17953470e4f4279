//! Names the rows that a log entry will read from disk, so that other threads can read them in parallel before it is applied.
//!
//! It is only a cache of the current checkpoint. What it reads or misses never changes a result.

use std::sync::Arc;

use cell_store::{Disk, Error, Row};
use cell_types::{ConversationId, ConversationKind, UserKey};

use crate::groups::row::group::{GroupKey, GroupViewKey};
use crate::mailboxes::row::mailbox::MailboxBlockKey;
use crate::mailboxes::row::member::MemberKey;
use crate::messages::dedupe;
use crate::messages::row::conversation::Conversation;
use crate::messages::row::event::EventBlockKey;
use crate::messages::row::message::MessageBlockKey;
use crate::record::change::Action;
use crate::record::{Batch, Command};
use crate::state::State;
use crate::state::key::RowKey;
use crate::state::table::Table;
use crate::state::tables::Tables;

/// The mailboxes of a larger group are subjects of their own.
const MEMBERS_READ_IN_TURN: usize = 8;

/// Rows that are read one after the other, because each may name the next.
#[derive(Debug, Clone, Copy)]
pub struct Subject(Kind);

#[derive(Debug, Clone, Copy)]
enum Kind {
    Message(ConversationId),
    Receipt(ConversationId),
    Mailbox(MemberKey),
    User(UserKey),
    Block(MessageBlockKey),
}

type Keep = Box<dyn FnOnce(&mut Tables) + Send>;
type Read = Box<dyn FnOnce(&Disk) -> Result<Keep, Error> + Send>;

/// The next step for a [`Subject`].
pub enum Prefetch {
    Read(Reads),
    /// Its rows are in memory. These further subjects may need reads.
    Done(Vec<Subject>),
}

pub struct Reads(Arc<Disk>, Vec<Read>);

/// For [`State::keep_fetched`].
pub struct Fetched(Arc<Disk>, Vec<Keep>);

impl Reads {
    /// Blocks.
    pub fn run(self) -> Result<Fetched, Error> {
        let rows = self.1.into_iter().map(|read| read(&self.0)).collect::<Result<_, _>>()?;
        Ok(Fetched(self.0, rows))
    }
}

impl State {
    /// The subjects of the frequent commands, except those that have changed recently.
    pub fn cold_subjects(&self, batch: &Batch) -> Result<Vec<Subject>, Error> {
        let (tables, mut cold) = (&self.tables, Vec::new());
        let mut add = |kind| {
            cold.extend((!is_warm(tables, kind)?).then_some(Subject(kind)));
            Ok(())
        };
        for command in &batch.commands {
            match command {
                Command::Change(change) => match &change.action {
                    Action::Send(_) => change.conversation().map_or(Ok(()), |id| add(Kind::Message(id))),
                    Action::MarkRead(mark) => add(Kind::Receipt(mark.conversation)),
                    _ => Ok(()),
                },
                Command::ApplyDeliveries(batch) => batch.records.iter().try_for_each(|record| {
                    add(Kind::Mailbox(MemberKey { user: record.to.key(), conversation: record.conversation }))
                }),
                Command::Acknowledge(acks) => acks.devices.iter().try_for_each(|ack| add(Kind::User(ack.user.key()))),
                Command::Cold(command) => command.released().try_for_each(|key| add(Kind::Block(key))),
                _ => Ok::<_, Error>(()),
            }?;
        }
        Ok(cold)
    }

    /// Reads nothing from disk.
    pub fn prefetch(&mut self, Subject(kind): Subject) -> Result<Prefetch, Error> {
        let mut plan = Plan { tables: &mut self.tables, reads: Vec::new(), further: Vec::new() };
        plan.add(kind)?;
        let Plan { tables, reads, further } = plan;
        Ok(if reads.is_empty() {
            Prefetch::Done(further)
        } else {
            Prefetch::Read(Reads(Arc::clone(tables.disk()), reads))
        })
    }

    /// Caches the rows until the next entry has been applied, unless they are from an earlier checkpoint.
    pub fn keep_fetched(&mut self, Fetched(disk, rows): Fetched) {
        if Arc::ptr_eq(&disk, self.tables.disk()) {
            rows.into_iter().for_each(|keep| keep(&mut self.tables));
        }
    }
}

/// A guess from one or two rows, which is cheap enough for every command.
fn is_warm(tables: &Tables, kind: Kind) -> Result<bool, Error> {
    Ok(match kind {
        Kind::Message(id) if tables.conversations.is_recent(&id) => {
            tables.conversations.get(&id)?.is_none_or(|it| tables.messages.is_recent(&MessageBlockKey::of(id, it.head)))
        }
        Kind::Message(id) => !tables.owns(id.home()),
        Kind::Receipt(id) => tables.conversations.is_recent(&id) || !tables.owns(id.home()),
        Kind::Mailbox(at) => tables.members.is_recent(&at) || !tables.owns(at.user.placement),
        Kind::Block(key) => tables.messages.is_recent(&key),
        Kind::User(user) => tables.users.is_recent(&user) || !tables.owns(user.placement),
    })
}

struct Plan<'t> {
    tables: &'t mut Tables,
    reads: Vec<Read>,
    further: Vec<Subject>,
}

type TableOf<K, V> = fn(&mut Tables) -> &mut Table<K, V>;

impl Plan<'_> {
    fn add(&mut self, kind: Kind) -> Result<(), Error> {
        match kind {
            Kind::Message(id) | Kind::Receipt(id) => {
                let Some(conversation) = self.get(|tables| &mut tables.conversations, id)? else { return Ok(()) };
                let is_message = matches!(kind, Kind::Message(_));
                if is_message {
                    self.add_tail(id, &conversation);
                }
                let members = self.members(id, &conversation, is_message)?;
                let is_many = members.len() > MEMBERS_READ_IN_TURN;
                for mailbox in members.into_iter().map(|user| Kind::Mailbox(MemberKey { user, conversation: id })) {
                    match is_warm(self.tables, mailbox)? {
                        true => {}
                        false if is_many => self.further.push(Subject(mailbox)),
                        false => self.add(mailbox)?,
                    }
                }
            }
            Kind::Mailbox(at) => {
                self.want(|tables| &mut tables.members, at);
                if at.conversation.kind() == ConversationKind::Group {
                    self.want(
                        |tables| &mut tables.group_views,
                        GroupViewKey { user: at.user, conversation: at.conversation },
                    );
                }
                let next = self.get(|tables| &mut tables.users, at.user)?.map(|user| user.head.next());
                if let Some(next) = next.filter(|next| !MailboxBlockKey::begins_with(*next)) {
                    self.want(|tables| &mut tables.mailboxes, MailboxBlockKey::of(at.user, next));
                }
            }
            Kind::Block(key) => drop(self.want(|tables| &mut tables.messages, key)),
            Kind::User(user) => drop(self.want(|tables| &mut tables.users, user)),
        }
        Ok(())
    }

    /// The rows to which a new message is appended.
    fn add_tail(&mut self, id: ConversationId, conversation: &Conversation) {
        let (cseq, eseq) = (conversation.head.next(), conversation.eseq.next());
        if !MessageBlockKey::begins_with(cseq) {
            self.want(|tables| &mut tables.messages, MessageBlockKey::of(id, cseq));
        }
        if !EventBlockKey::begins_with(eseq) {
            self.want(|tables| &mut tables.events, EventBlockKey::of(id, eseq));
        }
        self.want(|tables| &mut tables.dedupe, dedupe::newest_bucket(id, conversation));
    }

    /// The users whose mailboxes get an entry.
    fn members(
        &mut self,
        id: ConversationId,
        conversation: &Conversation,
        is_message: bool,
    ) -> Result<Vec<UserKey>, Error> {
        if id.kind() == ConversationKind::Direct {
            return Ok(conversation.participants.iter().map(|participant| participant.key()).collect());
        }
        let group = self.get(|tables| &mut tables.groups, GroupKey(id))?.filter(|group| is_message && !group.is_large);
        Ok(group.iter().flat_map(|group| group.present()).map(|member| member.key).collect())
    }

    /// The row, if it is in memory. Otherwise it is wanted.
    fn get<K: RowKey + 'static, V: Row + Clone>(
        &mut self,
        table: TableOf<K, V>,
        key: K,
    ) -> Result<Option<Arc<V>>, Error> {
        if self.want(table, key) { Ok(None) } else { table(self.tables).get(&key) }
    }

    /// Plans to read a row, and returns true, unless it is in memory.
    fn want<K: RowKey + 'static, V: Row + Clone>(&mut self, table: TableOf<K, V>, key: K) -> bool {
        let (layers, key) = (&table(self.tables).layers, key.to_bytes());
        let is_missing = !layers.is_resident(&key);
        if is_missing {
            let fetch = layers.fetcher(key);
            self.reads.push(Box::new(move |disk| {
                let row = fetch(disk)?;
                Ok(Box::new(move |tables: &mut Tables| table(tables).layers.keep_fetched(key, row)))
            }));
        }
        is_missing
    }
}

#[cfg(test)]
mod tests {
    use crate::record::*;
    use std::sync::atomic::Ordering;

    use super::*;
    use crate::tests::test_cell::*;

    /// A cell that caches no page, and has nothing in memory.
    fn cold_cell() -> (TestCell, Vec<Command>) {
        let mut cell = TestCell::at_newest_level();
        let group = cell.group_of(40);
        for n in 0..40 {
            cell.send_many(&format!("u{n}"), "bob", 3);
        }
        cell.send_to_group(group, "alice", "old");
        cell.replace_by_snapshot();
        cell.state = State::open(Memory::default().database()).unwrap();
        let database = redb::Database::builder().set_cache_size(0).create_with_backend(cell.memory.clone());
        cell.state = State::open(database.unwrap()).unwrap();
        let direct = cell.message("u7", "bob", "new");
        let to_group =
            Sending { to: crate::record::Recipient::Conversation(group), ..cell.message("alice", "alice", "new") };
        (cell, vec![Command::from(direct), Command::from(to_group)])
    }

    fn prefetch(state: &mut State, commands: &[Command]) {
        let mut subjects = state.cold_subjects(&Batch { stamp: START, commands: commands.to_vec() }).unwrap();
        while let Some(subject) = subjects.pop() {
            match state.prefetch(subject).unwrap() {
                Prefetch::Read(reads) => {
                    state.keep_fetched(reads.run().unwrap());
                    subjects.push(subject);
                }
                Prefetch::Done(further) => subjects.extend(further),
            }
        }
    }

    #[test]
    fn a_prefetched_entry_reads_far_less_and_has_the_same_result() {
        let [(plain_bytes, plain), (bytes, rows)] = [false, true].map(|is_prefetched| {
            let (mut cell, commands) = cold_cell();
            if is_prefetched {
                prefetch(&mut cell.state, &commands);
            }
            let before = cell.memory.1.load(Ordering::Relaxed);
            cell.try_apply(commands).unwrap();
            (cell.memory.1.load(Ordering::Relaxed) - before, cell.dump())
        });
        assert!(bytes * 10 < plain_bytes, "{bytes} of {plain_bytes} bytes");
        assert!(rows == plain);
    }

    #[test]
    fn rows_that_were_read_from_an_earlier_checkpoint_are_dropped() {
        let (mut cell, commands) = cold_cell();
        let subject = cell.state.cold_subjects(&Batch { stamp: START, commands }).unwrap()[0];
        let Prefetch::Read(reads) = cell.state.prefetch(subject).unwrap() else { panic!("it is cold") };
        let stale = reads.run().unwrap();
        cell.send("u7", "bob", "fourth");
        (0..2).for_each(|_| cell.checkpoint());
        cell.state.keep_fetched(stale);
        assert_eq!(sent(5), cell.send("u7", "bob", "fifth"));
    }
}
