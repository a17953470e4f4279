//! One user's notes to self, from several devices on chosen servers. A write that was acked to one device must be
//! visible to the others.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::Context;
use cell_protocol::{Answer, Command, ConversationRef, Page, Target as To};
use cell_types::{Body, MessageId};
use e2e_load::net::session::{self, SessionOptions};
use e2e_load::net::{Session, Target};
use tokio::time::Instant;

use crate::wait::await_condition;

const USER: &str = "noted";

/// The timeout for each response. A server that has lost its cell returns an error or does not respond.
const RESPONSE_LIMIT: Duration = Duration::from_secs(5);

/// The timeout from a note's first attempt to its ack, which may include an election.
const WRITE_LIMIT: Duration = Duration::from_secs(20);

/// A device of the user.
#[derive(Debug)]
pub struct Notes {
    session: Session,
    conversation: Option<ConversationRef>,
}

impl Notes {
    pub async fn open(target: &Target, server: SocketAddr, device: &str) -> anyhow::Result<Self> {
        let url = server.to_string().parse()?;
        let token = target.token(USER);
        let opening = SessionOptions { url: &url, device, token, resume: None, limit: RESPONSE_LIMIT };
        let (session, _) = Session::open(opening).await.with_context(|| format!("{device} did not open"))?;
        Ok(Self { session, conversation: None })
    }

    /// Sends a note, retries until it is acked, and returns its `cseq`.
    pub async fn write(&mut self, number: u64) -> anyhow::Result<u64> {
        let mid: MessageId = format!("018f0000-0000-7000-8000-{number:012x}").parse()?;
        let deadline = Instant::now() + WRITE_LIMIT;
        loop {
            let to = To::User(USER.parse()?);
            let body = Body::from_checked(format!("\"note {number}\"").into());
            match self.session.request(Command::Send { to, mid, body, after: None, re: None, files: Vec::new() }).await
            {
                Ok(Answer::Sent { conversation, cseq, .. }) => {
                    self.conversation = Some(Ok(conversation));
                    return Ok(cseq.get());
                }
                Ok(other) => anyhow::bail!("a send was answered with {other:?}"),
                Err(error) if error.is_temporary() && Instant::now() < deadline => {}
                Err(error) => return Err(error).context("a note was refused"),
            }
        }
    }

    /// Uses the conversation that `other` has written to.
    #[must_use]
    pub fn follow(mut self, other: &Self) -> Self {
        self.conversation = other.conversation;
        self
    }

    /// The `cseq` of the newest note that this device can read.
    pub async fn newest(&mut self) -> anyhow::Result<u64> {
        let conversation = self.conversation.context("nothing was written yet")?;
        let command = Command::History { conversation, page: Page::Newest, limit: Some(1) };
        match self.session.request(command).await? {
            Answer::Page { messages, .. } => Ok(messages.last().map_or(0, |message| message.cseq.get())),
            other => anyhow::bail!("a history was answered with {other:?}"),
        }
    }

    /// Sends requests until the server closes the connection, and returns the close code.
    pub async fn wait_closed(&mut self, limit: Duration) -> anyhow::Result<u16> {
        await_condition("the server closes", limit, async || {
            match self.newest().await.map_err(anyhow::Error::downcast) {
                Err(Ok(session::Error::Closed { code })) => Ok(code),
                other => Err(format!("it says {other:?}")),
            }
        })
        .await
    }
}

/// Asserts that a read either failed or returned the newest note.
#[track_caller]
pub fn assert_not_stale(read: anyhow::Result<u64>, newest: u64) {
    match read {
        Ok(cseq) => assert_eq!(cseq, newest, "a history of before was shown"),
        Err(error) => println!("no answer: {error:#}"),
    }
}
