//! A line-based chat client. This shell feeds user input and client updates into [`state::ChatState`], and performs the
//! effects that it returns.

mod editor;
mod input;
mod lines;
mod requests;
mod screen;
mod state;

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

use crate::signals::ExitSignals;
use input::{Input, InputEvent};
use screen::Screen;
use state::{ChatState, Effect};

/// How long to wait for outstanding acknowledgements, at the end of the input or before a change. Unacknowledged
/// messages stay in the outbox.
const FINISH_MAX: Duration = Duration::from_secs(30);

/// The result of a request to the cluster.
enum Response {
    Sent(MessageId, Result<Sent, Error>),
    Lines(Result<Vec<String>, Error>),
    List(Result<Vec<Conversation>, Error>),
    /// The conversation list, fetched to find the group with this name.
    GroupLookup(String, Result<Vec<Conversation>, Error>),
    /// The conversation list, fetched only for the names of the groups.
    Names(Result<Vec<Conversation>, Error>),
    Read(Result<(), Error>),
    /// The result of creating a group with this name.
    Created(String, Result<ConversationId, Error>),
    Left(ConversationId, Result<(), Error>),
    /// Prints nothing on success, because an event reports the change.
    Changed(Result<(), Error>),
    /// Prints a confirmation, because a large group has no event for it.
    Added(Result<(), Error>),
    /// Prints a confirmation too. After a failure the next lines are not sent, because the user is still a member.
    Removed(Result<(), Error>),
    /// No one was removed, because this user is not a member. The user who was meant is still in the group.
    NotAMember(UserId),
}

type ResponseFuture = Pin<Box<dyn Future<Output = Response>>>;

/// Runs until the user quits, the input ends, or the client stops permanently.
pub(crate) async fn run(client: Client, mut updates: Updates, me: UserId, to: Option<UserId>) -> anyhow::Result<()> {
    let mut signals = ExitSignals::listen(Screen::is_interactive())?;
    let mut screen = Screen::open()?;
    let is_interactive = screen.is_terminal();
    let mut input = Input::open(is_interactive);
    let mut shell = Shell::new(client, ChatState::new(me, to), is_interactive);
    let mut lines = VecDeque::<String>::new();
    let greeting = shell.state.greeting();
    shell.perform(greeting, &mut screen).await;
    let result = loop {
        screen.prompt(&shell.state.prompt(), input.current_line())?;
        let finish = shell.finish_deadline;
        if finish.is_some() && shell.pending.is_empty() && lines.is_empty() {
            break Ok(());
        }
        let deadline = finish.or(shell.change.as_ref().map(|change| change.deadline).filter(|_| !is_interactive));
        // On a terminal, Ctrl-C arrives as input, so input is read even while lines are held back.
        let reads_input = lines.is_empty() || (shell.holds_lines && is_interactive);
        let effects = tokio::select! {
            () = ready(()), if !lines.is_empty() && !shell.holds_lines => {
                lines.pop_front().map_or_else(Vec::new, |line| shell.state.on_line(&line))
            }
            typed = input.next(), if finish.is_none() && reads_input => match typed? {
                InputEvent::Editing => Vec::new(),
                InputEvent::Line(line) => {
                    lines.push_back(line);
                    let should_notify = shell.holds_lines && lines.len() == 1 && is_interactive;
                    should_notify.then(|| Effect::Print("input queued until the command finishes".to_owned())).into_iter().collect()
                }
                InputEvent::Exit => vec![Effect::Exit],
                InputEvent::Eof => vec![Effect::Finish],
            },
            update = updates.next() => match update {
                Some(update) => shell.state.on_update(update),
                None => break Ok(()),
            },
            Some(response) = shell.pending.next(), if !shell.pending.is_empty() => shell.handle_response(response),
            () = signals.next() => vec![Effect::Exit],
            () = sleep_until(deadline.unwrap_or_else(Instant::now)), if deadline.is_some() => {
                let why = "timed out waiting for the server; unsent messages stay in the outbox for the next run";
                vec![Effect::Error(why.to_owned()), Effect::Exit]
            }
        };
        match shell.perform(effects, &mut screen).await {
            Flow::Continue => {}
            Flow::Exit => break Ok(()),
            Flow::Stopped(why) => break Err(why),
        }
    };
    lines.iter().for_each(|line| eprintln!("chatctl: not sent: {line}"));
    screen.close()?;
    if is_interactive && !shell.state.is_all_sent(None) {
        eprintln!("chatctl: unacknowledged messages stay in the outbox and will be sent on the next run");
    }
    shell.client.close().await;
    if let Err(why) = result {
        bail!("the chat session stopped: {why}");
    }
    // An interactive user has read the errors. A script has only the exit code.
    let is_incomplete = !lines.is_empty() || shell.change.is_some() || !shell.state.is_all_sent(None);
    if (shell.has_failed || is_incomplete) && !is_interactive {
        bail!("the chat was interrupted, or some input failed (see the lines that start with `!`)");
    }
    Ok(())
}

enum Flow {
    Continue,
    Exit,
    Stopped(StopReason),
}

struct Shell {
    client: Client,
    state: ChatState,
    is_interactive: bool,
    pending: FuturesUnordered<ResponseFuture>,
    reads: ReadReceipts,
    /// Whether input lines are held back. Piped or pasted lines arrive before a group has been created, looked up or
    /// changed, but are meant for afterwards.
    holds_lines: bool,
    change: Option<OrderedRequest>,
    /// Once set, no more input is accepted, and responses are awaited until this deadline.
    finish_deadline: Option<Instant>,
    has_failed: bool,
}

/// A request that starts once the messages before it are acknowledged.
struct OrderedRequest {
    future: ResponseFuture,
    /// Waits only for messages to this conversation, so that an outage of an unrelated cell does not block an
    /// interactive user.
    after: Option<ConversationId>,
    /// How long a script waits for those acknowledgements.
    deadline: Instant,
}

/// Read receipts that are not sent yet. One request is in flight at a time, with its conversation's latest position.
#[derive(Default)]
struct ReadReceipts {
    pending: BTreeMap<ConversationId, Cseq>,
    in_flight: bool,
}

impl Shell {
    fn new(client: Client, state: ChatState, is_interactive: bool) -> Self {
        let (pending, reads) = (FuturesUnordered::new(), ReadReceipts::default());
        Self {
            client,
            state,
            is_interactive,
            pending,
            reads,
            holds_lines: false,
            change: None,
            finish_deadline: None,
            has_failed: false,
        }
    }

    async fn perform(&mut self, effects: Vec<Effect>, screen: &mut Screen) -> Flow {
        let mut effects = VecDeque::from(effects);
        while let Some(effect) = effects.pop_front() {
            match effect {
                Effect::Error(why) => {
                    self.has_failed = true;
                    effects.push_front(Effect::Print(format!("! {why}")));
                }
                Effect::Print(line) => {
                    if screen.line(&line).is_err() {
                        // Standard output is closed. That is a failure if more input may follow.
                        self.has_failed |= self.finish_deadline.is_none();
                        return Flow::Exit;
                    }
                }
                Effect::Send { to, text } => effects.extend(self.send(to, text).await),
                Effect::MarkRead { conversation, upto } => {
                    self.reads.pending.insert(conversation, upto);
                    self.send_next_receipt();
                }
                Effect::ShowHistory { conversation } => self.show(|client| requests::history(client, conversation)),
                Effect::ShowList => self.show(requests::list),
                Effect::LoadGroupNames => self.start_request(requests::names),
                Effect::FindGroup { name } => {
                    self.holds_lines = true;
                    self.start_request(|client| requests::find_group(client, name));
                }
                Effect::CreateGroup { name, users } => {
                    self.holds_lines = true;
                    self.start_request(|client| requests::create_group(client, name, users));
                }
                Effect::AddMembers { group, users } => {
                    self.change(Some(group), |client| requests::add(client, group, users))
                }
                Effect::RemoveMembers { group, users } => {
                    self.change(Some(group), |client| requests::remove(client, group, users))
                }
                Effect::LeaveGroup { group } => self.change(Some(group), |client| requests::leave(client, group)),
                Effect::ShowMembers { group } => self.show(|client| requests::members(client, group)),
                Effect::Block { user, on } => {
                    let with = self.state.conversation_with(&user.clone().into());
                    self.change(Some(with), |client| requests::block(client, user, on));
                }
                Effect::Hide { conversation, cseq } => {
                    self.change(Some(conversation), |client| requests::hide(client, conversation, cseq));
                }
                Effect::Quit if screen.is_terminal() => return Flow::Exit,
                Effect::Quit | Effect::Finish => self.finish_deadline = Some(Instant::now() + FINISH_MAX),
                Effect::Exit => return Flow::Exit,
                Effect::Stop(why) => return Flow::Stopped(why),
            }
        }
        self.pending
            .extend(self.change.take_if(|change| self.state.is_all_sent(change.after)).map(|change| change.future));
        Flow::Continue
    }

    fn start_request<F: Future<Output = Response> + 'static>(&self, request: impl FnOnce(Client) -> F) {
        self.pending.push(Box::pin(request(self.client.clone())));
    }

    /// Orders a request among the input lines: after the messages before it, and before those after it.
    fn change<F: Future<Output = Response> + 'static>(
        &mut self,
        conversation: Option<ConversationId>,
        request: impl FnOnce(Client) -> F,
    ) {
        self.holds_lines = true;
        let (pending, after) = (Box::pin(request(self.client.clone())), conversation.filter(|_| self.is_interactive));
        self.change = Some(OrderedRequest { future: pending, after, deadline: Instant::now() + FINISH_MAX });
    }

    /// In a script, the query sees the state as of its line. An interactive user can keep typing meanwhile.
    fn show<F: Future<Output = Response> + 'static>(&mut self, request: impl FnOnce(Client) -> F) {
        if self.is_interactive { self.start_request(request) } else { self.change(None, request) }
    }

    /// Puts a message into the outbox, or returns the error to print.
    async fn send(&mut self, to: SendTarget, text: String) -> Option<Effect> {
        let conversation = self.state.conversation_with(&to);
        match self.client.send(to, text.as_str()).await {
            Ok(handle) => {
                let mid = handle.mid();
                let notice = self.state.offline_notice(&text).filter(|_| self.is_interactive);
                self.state.on_queued(mid, conversation, text);
                self.pending.push(Box::pin(async move { Response::Sent(mid, handle.await) }));
                notice
            }
            Err(error) => Some(Effect::Error(format!("not sent: {text}: {error}"))),
        }
    }

    fn handle_response(&mut self, response: Response) -> Vec<Effect> {
        self.holds_lines &= match response {
            Response::Sent(..) | Response::Names(_) | Response::Read(_) => true,
            Response::Lines(_) | Response::List(_) => self.is_interactive,
            _ => false,
        };
        match response {
            Response::Sent(mid, Ok(sent)) => self.state.on_sent(mid, sent),
            Response::Sent(mid, Err(error)) => self.state.on_send_failed(mid, &error.to_string()),
            Response::Lines(Ok(lines)) => lines.into_iter().map(Effect::Print).collect(),
            Response::List(Ok(conversations)) => self.state.on_list(&conversations),
            Response::Names(Ok(conversations)) => self.state.on_names(&conversations),
            Response::Names(Err(error)) => {
                vec![Effect::Print(format!("! failed to load the names of older groups (/list retries): {error}"))]
            }
            Response::Created(name, Ok(group)) => self.state.on_created(group, name),
            Response::GroupLookup(name, Ok(conversations)) => self.state.on_group_lookup(&name, &conversations),
            Response::Created(_, Err(error)) | Response::GroupLookup(_, Err(error)) | Response::Removed(Err(error)) => {
                self.state.on_group_error(&error.to_string())
            }
            Response::NotAMember(user) => {
                self.state.on_group_error(&format!("{user} is not a member of this group; no members were removed"))
            }
            Response::Left(group, Ok(())) => self.state.on_left(group),
            Response::Changed(Ok(())) => Vec::new(),
            Response::Added(Ok(())) => vec![Effect::Print("— invited —".to_owned())],
            Response::Removed(Ok(())) => vec![Effect::Print("— removed —".to_owned())],
            Response::Lines(Err(error))
            | Response::List(Err(error))
            | Response::Left(_, Err(error))
            | Response::Added(Err(error))
            | Response::Changed(Err(error)) => vec![Effect::Error(error.to_string())],
            Response::Read(result) => {
                self.reads.in_flight = false;
                self.send_next_receipt();
                // The next read receipt supersedes one that failed.
                result
                    .err()
                    .map(|error| Effect::Print(format!("! failed to mark as read: {error}")))
                    .into_iter()
                    .collect()
            }
        }
    }

    fn send_next_receipt(&mut self) {
        if self.reads.in_flight {
            return;
        }
        if let Some((conversation, upto)) = self.reads.pending.pop_first() {
            self.reads.in_flight = true;
            self.start_request(|client| requests::read(client, conversation, upto));
        }
    }
}
