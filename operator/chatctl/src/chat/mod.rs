//! A chat in lines of text: what the person types and what the client hears go into [`talk::Talk`], what it wants done is
//! done here.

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
    Client, ConversationId, ConversationView, Cseq, Error, Events, MessageId, SendTarget, Sent, StopReason, UserId,
};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::{Instant, sleep_until};

use input::{Input, Typed};
use screen::Screen;
use talk::{Do, Talk};

/// When the input has ended: how long to wait for the answers to what was sent. What is unanswered stays in the outbox.
const FINISH_MAX: Duration = Duration::from_secs(30);

/// Something that was asked of the cluster, answered.
enum Answered {
    Sent(MessageId, Result<Sent, Error>),
    Lines(Result<Vec<String>, Error>),
    List(Result<Vec<ConversationView>, Error>),
    /// The same, for a group of this name.
    LookedFor(String, Result<Vec<ConversationView>, Error>),
    Read(Result<(), Error>),
    /// A group of this name.
    Made(String, Result<ConversationId, Error>),
    Left(ConversationId, Result<(), Error>),
    /// The event that follows says it to everybody.
    Changed(Result<(), Error>),
}

type Asked = Pin<Box<dyn Future<Output = Answered>>>;

/// Until the person leaves, the input ends, or the client stops for good.
pub(crate) async fn run(client: Client, mut events: Events, me: UserId, to: Option<UserId>) -> anyhow::Result<()> {
    let mut terminate = signal(SignalKind::terminate())?;
    let mut screen = Screen::open()?;
    let mut input = Input::open(screen.is_terminal());
    let mut shell = Shell {
        client,
        talk: Talk::new(me, to),
        asked: FuturesUnordered::new(),
        reads: Reads::default(),
        awaits_group: false,
    };
    let mut lines = VecDeque::<String>::new();
    let greeting = shell.talk.greeting();
    shell.perform(greeting, &mut screen).await;
    let mut finish: Option<Instant> = None;
    let ended = loop {
        screen.prompt(&shell.talk.prompt(), input.typed())?;
        if finish.is_some() && shell.asked.is_empty() && lines.is_empty() {
            break Ok(());
        }
        // A terminal's Ctrl-C comes as input.
        let reads_on = lines.is_empty() || (shell.awaits_group && screen.is_terminal());
        let wants = tokio::select! {
            () = ready(()), if !lines.is_empty() && !shell.awaits_group => {
                lines.pop_front().map_or_else(Vec::new, |line| shell.talk.typed(&line))
            }
            typed = input.next(), if finish.is_none() && reads_on => match typed? {
                Typed::Editing => Vec::new(),
                Typed::Line(line) => {
                    lines.push_back(line);
                    let says_so = shell.awaits_group && lines.len() == 1 && screen.is_terminal();
                    says_so.then(|| Do::Print("what you type waits until the group is there".to_owned())).into_iter().collect()
                }
                Typed::Leave => vec![Do::Leave],
                Typed::End => {
                    finish = Some(Instant::now() + FINISH_MAX);
                    Vec::new()
                }
            },
            event = events.next() => match event {
                Some(event) => shell.talk.heard(event),
                None => break Ok(()),
            },
            Some(answered) = shell.asked.next(), if !shell.asked.is_empty() => shell.take(answered),
            _ = terminate.recv() => vec![Do::Leave],
            () = sleep_until(finish.unwrap_or_else(Instant::now)), if finish.is_some() => {
                screen.line("not everything was answered in time; it stays in the outbox and is sent next time")?;
                break Ok(());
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
    shell.client.close().await;
    if let Err(why) = ended {
        bail!("the chat has ended: {why}");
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
    asked: FuturesUnordered<Asked>,
    reads: Reads,
    /// The next lines are meant for it: piped or pasted, they come before it is made or found.
    awaits_group: bool,
}

/// What the person has seen and the cluster was not told yet: one request at a time, each for the latest.
#[derive(Default)]
struct Reads {
    due: BTreeMap<ConversationId, Cseq>,
    asking: bool,
}

impl Shell {
    async fn perform(&mut self, wants: Vec<Do>, screen: &mut Screen) -> Next {
        for want in wants {
            match want {
                Do::Print(line) => {
                    if screen.line(&line).is_err() {
                        // Nobody reads any more.
                        return Next::Leave;
                    }
                }
                Do::Send { to, text } => self.send(to, text, screen).await,
                Do::MarkRead { conversation, upto } => {
                    self.reads.due.insert(conversation, upto);
                    self.ask_next_read();
                }
                Do::ShowHistory { conversation } => self.ask(|client| asks::history(client, conversation)),
                Do::ShowList => self.ask(asks::list),
                Do::LookForGroup { name } => {
                    self.awaits_group = true;
                    self.ask(|client| asks::look_for(client, name));
                }
                Do::MakeGroup { name, users } => {
                    self.awaits_group = true;
                    self.ask(|client| asks::make(client, name, users));
                }
                Do::AddMembers { group, users } => self.ask(|client| asks::add(client, group, users)),
                Do::RemoveMembers { group, users } => self.ask(|client| asks::remove(client, group, users)),
                Do::LeaveGroup { group } => self.ask(|client| asks::leave(client, group)),
                Do::ShowMembers { group } => self.ask(|client| asks::members(client, group)),
                Do::Block { user, on } => self.ask(|client| asks::block(client, user, on)),
                Do::Hide { conversation, cseq } => self.ask(|client| asks::hide(client, conversation, cseq)),
                Do::Leave => return Next::Leave,
                Do::Stop(why) => return Next::Stopped(why),
            }
        }
        Next::GoOn
    }

    fn ask<Asking: Future<Output = Answered> + 'static>(&self, ask: impl FnOnce(Client) -> Asking) {
        self.asked.push(Box::pin(ask(self.client.clone())));
    }

    async fn send(&mut self, to: SendTarget, text: String, screen: &mut Screen) {
        match self.client.send(to, text.as_str()).await {
            Ok(handle) => {
                let mid = handle.mid();
                self.talk.in_outbox(mid, text);
                self.asked.push(Box::pin(async move { Answered::Sent(mid, handle.await) }));
            }
            Err(error) => {
                // The line itself is lost to nobody: the person sees it, and why it was not sent.
                if let Err(error) = screen.line(&format!("! not sent: {text}: {error}")) {
                    eprintln!("chatctl: {error}");
                }
            }
        }
    }

    fn take(&mut self, answered: Answered) -> Vec<Do> {
        self.awaits_group &= !matches!(answered, Answered::Made(..) | Answered::LookedFor(..));
        match answered {
            Answered::Sent(mid, Ok(sent)) => self.talk.sent(mid, sent),
            Answered::Sent(mid, Err(error)) => self.talk.not_sent(mid, &error.to_string()),
            Answered::Lines(Ok(lines)) => lines.into_iter().map(Do::Print).collect(),
            Answered::List(Ok(conversations)) => self.talk.listed(&conversations),
            Answered::Made(name, Ok(group)) => self.talk.made(group, name),
            Answered::LookedFor(name, Ok(conversations)) => self.talk.looked_for(&name, &conversations),
            Answered::Made(_, Err(error)) | Answered::LookedFor(_, Err(error)) => {
                self.talk.without_group(&error.to_string())
            }
            Answered::Left(group, Ok(())) => self.talk.left(group),
            Answered::Changed(Ok(())) => Vec::new(),
            Answered::Lines(Err(error))
            | Answered::List(Err(error))
            | Answered::Left(_, Err(error))
            | Answered::Changed(Err(error)) => vec![Do::Print(format!("! {error}"))],
            Answered::Read(result) => {
                self.reads.asking = false;
                self.ask_next_read();
                // A mark that failed is made up for by the next one.
                result.err().map(|error| Do::Print(format!("! not marked as read: {error}"))).into_iter().collect()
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
