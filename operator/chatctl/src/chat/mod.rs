//! A line-based chat client. This shell feeds user input and client updates into [`state::ChatState`], and performs the
//! effects that it returns.

mod asks;
mod editor;
mod input;
mod lines;
mod screen;
mod talk;

use std::collections::{BTreeMap, VecDeque};
use std::future::{Future, ready};
use std::pin::Pin;
use std::time::Duration;

use anyhow::bail;
use cell_client::{
    Client, Conversation, ConversationId, Cseq, Error, MessageId, SendTarget, Sent, StopReason, Updates, UserId,
};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::time::{Instant, sleep_until};

use crate::signals::Endings;
use input::{Input, Typed};
use screen::Screen;
use talk::{Do, Talk};

/// How long to wait for outstanding acknowledgements, at the end of the input or before a change. Unacknowledged
/// messages stay in the outbox.
const FINISH_MAX: Duration = Duration::from_secs(30);

/// The result of a request to the cluster.
enum Answered {
    Sent(MessageId, Result<Sent, Error>),
    Lines(Result<Vec<String>, Error>),
    List(Result<Vec<Conversation>, Error>),
    /// The conversation list, fetched to find the group with this name.
    LookedFor(String, Result<Vec<Conversation>, Error>),
    /// The conversation list, fetched only for the names of the groups.
    Names(Result<Vec<Conversation>, Error>),
    Read(Result<(), Error>),
    /// The result of creating a group with this name.
    Made(String, Result<ConversationId, Error>),
    Left(ConversationId, Result<(), Error>),
    /// Prints nothing on success, because an event reports the change.
    Changed(Result<(), Error>),
    /// Prints a confirmation, because a large group has no event for it.
    Added(Result<(), Error>),
    /// Prints a confirmation too. After a failure the next lines are not sent, because the user is still a member.
    Removed(Result<(), Error>),
    /// No one was removed, because this user is not a member. The user who was meant is still in the group.
    NoMember(UserId),
}

type Asked = Pin<Box<dyn Future<Output = Answered>>>;

/// Runs until the user quits, the input ends, or the client stops permanently.
pub(crate) async fn run(client: Client, mut updates: Updates, me: UserId, to: Option<UserId>) -> anyhow::Result<()> {
    let mut endings = Endings::listen(Screen::is_there())?;
    let mut screen = Screen::open()?;
    let is_person = screen.is_terminal();
    let mut input = Input::open(is_person);
    let mut shell = Shell::new(client, Talk::new(me, to), is_person);
    let mut lines = VecDeque::<String>::new();
    let greeting = shell.talk.greeting();
    shell.perform(greeting, &mut screen).await;
    let ended = loop {
        screen.prompt(&shell.talk.prompt(), input.typed())?;
        let finish = shell.finish;
        if finish.is_some() && shell.asked.is_empty() && lines.is_empty() {
            break Ok(());
        }
        let deadline = finish.or(shell.change.as_ref().map(|change| change.until).filter(|_| !is_person));
        // On a terminal, Ctrl-C arrives as input, so input is read even while lines are held back.
        let reads_on = lines.is_empty() || (shell.holds_lines && is_person);
        let wants = tokio::select! {
            () = ready(()), if !lines.is_empty() && !shell.holds_lines => {
                lines.pop_front().map_or_else(Vec::new, |line| shell.talk.typed(&line))
            }
            typed = input.next(), if finish.is_none() && reads_on => match typed? {
                Typed::Editing => Vec::new(),
                Typed::Line(line) => {
                    lines.push_back(line);
                    let says_so = shell.holds_lines && lines.len() == 1 && is_person;
                    says_so.then(|| Do::Print("input queued until the command finishes".to_owned())).into_iter().collect()
                }
                Typed::Leave => vec![Do::Leave],
                Typed::End => vec![Do::Finish],
            },
            update = updates.next() => match update {
                Some(update) => shell.talk.heard(update),
                None => break Ok(()),
            },
            Some(answered) = shell.asked.next(), if !shell.asked.is_empty() => shell.take(answered),
            () = endings.next() => vec![Do::Leave],
            () = sleep_until(deadline.unwrap_or_else(Instant::now)), if deadline.is_some() => {
                let why = "timed out waiting for the server; unsent messages stay in the outbox for the next run";
                vec![Do::Complain(why.to_owned()), Do::Leave]
            }
        };
        match shell.perform(wants, &mut screen).await {
            Next::GoOn => {}
            Next::Leave => break Ok(()),
            Next::Stopped(why) => break Err(why),
        }
    };
    lines.iter().for_each(|line| eprintln!("chatctl: not sent: {line}"));
    screen.close()?;
    if is_person && !shell.talk.is_all_sent(None) {
        eprintln!("chatctl: unacknowledged messages stay in the outbox and will be sent on the next run");
    }
    shell.client.close().await;
    if let Err(why) = ended {
        bail!("the chat session stopped: {why}");
    }
    // An interactive user has read the errors. A script has only the exit code.
    let is_broken_off = !lines.is_empty() || shell.change.is_some() || !shell.talk.is_all_sent(None);
    if (shell.has_failed || is_broken_off) && !is_person {
        bail!("the chat was interrupted, or some input failed (see the lines that start with `!`)");
    }
    Ok(())
}

enum Next {
    GoOn,
    Leave,
    Stopped(StopReason),
}

struct Shell {
    client: Client,
    talk: Talk,
    is_person: bool,
    asked: FuturesUnordered<Asked>,
    reads: Reads,
    /// Whether input lines are held back. Piped or pasted lines arrive before a group has been created, looked up or
    /// changed, but are meant for afterwards.
    holds_lines: bool,
    change: Option<Change>,
    /// Once set, no more input is accepted, and responses are awaited until this deadline.
    finish: Option<Instant>,
    has_failed: bool,
}

/// A request that starts once the messages before it are acknowledged.
struct Change {
    asked: Asked,
    /// Waits only for messages to this conversation, so that an outage of an unrelated cell does not block an
    /// interactive user.
    after: Option<ConversationId>,
    /// How long a script waits for those acknowledgements.
    until: Instant,
}

/// Read receipts that are not sent yet. One request is in flight at a time, with its conversation's latest position.
#[derive(Default)]
struct Reads {
    due: BTreeMap<ConversationId, Cseq>,
    asking: bool,
}

impl Shell {
    fn new(client: Client, talk: Talk, is_person: bool) -> Self {
        let (asked, reads) = (FuturesUnordered::new(), Reads::default());
        Self {
            client,
            talk,
            is_person,
            asked,
            reads,
            holds_lines: false,
            change: None,
            finish: None,
            has_failed: false,
        }
    }

    async fn perform(&mut self, wants: Vec<Do>, screen: &mut Screen) -> Next {
        let mut wants = VecDeque::from(wants);
        while let Some(want) = wants.pop_front() {
            match want {
                Do::Complain(why) => {
                    self.has_failed = true;
                    wants.push_front(Do::Print(format!("! {why}")));
                }
                Do::Print(line) => {
                    if screen.line(&line).is_err() {
                        // Standard output is closed. That is a failure if more input may follow.
                        self.has_failed |= self.finish.is_none();
                        return Next::Leave;
                    }
                }
                Do::Send { to, text } => wants.extend(self.send(to, text).await),
                Do::MarkRead { conversation, upto } => {
                    self.reads.due.insert(conversation, upto);
                    self.ask_next_read();
                }
                Do::ShowHistory { conversation } => self.show(|client| asks::history(client, conversation)),
                Do::ShowList => self.show(asks::list),
                Do::LearnNames => self.ask(asks::names),
                Do::LookForGroup { name } => {
                    self.holds_lines = true;
                    self.ask(|client| asks::look_for(client, name));
                }
                Do::MakeGroup { name, users } => {
                    self.holds_lines = true;
                    self.ask(|client| asks::make(client, name, users));
                }
                Do::AddMembers { group, users } => self.change(Some(group), |client| asks::add(client, group, users)),
                Do::RemoveMembers { group, users } => {
                    self.change(Some(group), |client| asks::remove(client, group, users))
                }
                Do::LeaveGroup { group } => self.change(Some(group), |client| asks::leave(client, group)),
                Do::ShowMembers { group } => self.show(|client| asks::members(client, group)),
                Do::Block { user, on } => {
                    let with = self.talk.conversation_with(&user.clone().into());
                    self.change(Some(with), |client| asks::block(client, user, on));
                }
                Do::Hide { conversation, cseq } => {
                    self.change(Some(conversation), |client| asks::hide(client, conversation, cseq));
                }
                Do::Quit if screen.is_terminal() => return Next::Leave,
                Do::Quit | Do::Finish => self.finish = Some(Instant::now() + FINISH_MAX),
                Do::Leave => return Next::Leave,
                Do::Stop(why) => return Next::Stopped(why),
            }
        }
        self.asked.extend(self.change.take_if(|change| self.talk.is_all_sent(change.after)).map(|change| change.asked));
        Next::GoOn
    }

    fn ask<Asking: Future<Output = Answered> + 'static>(&self, ask: impl FnOnce(Client) -> Asking) {
        self.asked.push(Box::pin(ask(self.client.clone())));
    }

    /// Orders a request among the input lines: after the messages before it, and before those after it.
    fn change<Asking: Future<Output = Answered> + 'static>(
        &mut self,
        of: Option<ConversationId>,
        ask: impl FnOnce(Client) -> Asking,
    ) {
        self.holds_lines = true;
        let (asked, after) = (Box::pin(ask(self.client.clone())), of.filter(|_| self.is_person));
        self.change = Some(Change { asked, after, until: Instant::now() + FINISH_MAX });
    }

    /// In a script, the query sees the state as of its line. An interactive user can keep typing meanwhile.
    fn show<Asking: Future<Output = Answered> + 'static>(&mut self, ask: impl FnOnce(Client) -> Asking) {
        if self.is_person { self.ask(ask) } else { self.change(None, ask) }
    }

    /// Puts a message into the outbox, or returns the error to print.
    async fn send(&mut self, to: SendTarget, text: String) -> Option<Do> {
        let conversation = self.talk.conversation_with(&to);
        match self.client.send(to, text.as_str()).await {
            Ok(handle) => {
                let mid = handle.mid();
                let waits = self.talk.without_connection(&text).filter(|_| self.is_person);
                self.talk.in_outbox(mid, conversation, text);
                self.asked.push(Box::pin(async move { Answered::Sent(mid, handle.await) }));
                waits
            }
            Err(error) => Some(Do::Complain(format!("not sent: {text}: {error}"))),
        }
    }

    fn take(&mut self, answered: Answered) -> Vec<Do> {
        self.holds_lines &= match answered {
            Answered::Sent(..) | Answered::Names(_) | Answered::Read(_) => true,
            Answered::Lines(_) | Answered::List(_) => self.is_person,
            _ => false,
        };
        match answered {
            Answered::Sent(mid, Ok(sent)) => self.talk.sent(mid, sent),
            Answered::Sent(mid, Err(error)) => self.talk.not_sent(mid, &error.to_string()),
            Answered::Lines(Ok(lines)) => lines.into_iter().map(Do::Print).collect(),
            Answered::List(Ok(conversations)) => self.talk.listed(&conversations),
            Answered::Names(Ok(conversations)) => self.talk.named(&conversations),
            Answered::Names(Err(error)) => {
                vec![Do::Print(format!("! failed to load the names of older groups (/list retries): {error}"))]
            }
            Answered::Made(name, Ok(group)) => self.talk.made(group, name),
            Answered::LookedFor(name, Ok(conversations)) => self.talk.looked_for(&name, &conversations),
            Answered::Made(_, Err(error)) | Answered::LookedFor(_, Err(error)) | Answered::Removed(Err(error)) => {
                self.talk.without_group(&error.to_string())
            }
            Answered::NoMember(user) => {
                self.talk.without_group(&format!("{user} is not a member of this group; no members were removed"))
            }
            Answered::Left(group, Ok(())) => self.talk.left(group),
            Answered::Changed(Ok(())) => Vec::new(),
            Answered::Added(Ok(())) => vec![Do::Print("— invited —".to_owned())],
            Answered::Removed(Ok(())) => vec![Do::Print("— removed —".to_owned())],
            Answered::Lines(Err(error))
            | Answered::List(Err(error))
            | Answered::Left(_, Err(error))
            | Answered::Added(Err(error))
            | Answered::Changed(Err(error)) => vec![Do::Complain(error.to_string())],
            Answered::Read(result) => {
                self.reads.asking = false;
                self.ask_next_read();
                // The next read receipt supersedes one that failed.
                result.err().map(|error| Do::Print(format!("! failed to mark as read: {error}"))).into_iter().collect()
            }
        }
    }

    fn ask_next_read(&mut self) {
        if self.reads.asking {
            return;
        }
        if let Some((conversation, upto)) = self.reads.due.pop_first() {
            self.reads.asking = true;
            self.ask(|client| asks::read(client, conversation, upto));
        }
    }
}
