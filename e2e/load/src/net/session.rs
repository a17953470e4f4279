//! A simple session with one command in flight at a time. Every mode except the chat workload uses it.

use std::future::poll_fn;
use std::time::Duration;

use cell_protocol::{
    Answer, ClientFrame, ClientMessage, CloseCode, Command, ErrorFrame, Event, Hello, Limits, Resume, ServerFrame,
    Snapshot, WhyFresh, parse_server, split_lines, write_client,
};
use cell_types::{DeviceId, Useq};
use tokio::time::timeout;
use tokio_tungstenite::tungstenite::Utf8Bytes;

use super::connect::{self};
use super::connection::{self, Connection, Inbound, Transport};
use super::target::Url;

/// The session failed or ended.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Connect(#[from] connect::Error),
    #[error("the connection failed")]
    Socket(#[from] connection::Error),
    #[error("the server closed with {code}")]
    Closed { code: u16 },
    #[error("a frame that is none: {line}")]
    Frame { line: String, source: cell_protocol::parse_server::Error },
    #[error("the server refused: {} {}", .0.code.name(), .0.message)]
    Refused(ErrorFrame),
    #[error("no answer within {} ms", .0.as_millis())]
    TimedOut(Duration),
    #[error("event {useq} came after {last}")]
    Gap { last: u64, useq: u64 },
    #[error("a frame where another was due: {0}")]
    OutOfPlace(String),
}

impl Error {
    /// Whether a retry may succeed, because the server is down or busy rather than rejecting the request.
    pub fn is_temporary(&self) -> bool {
        match self {
            Self::Connect(_) | Self::Socket(_) | Self::TimedOut(_) => true,
            Self::Closed { code } => *code < CloseCode::CursorTrimmed.code(),
            Self::Refused(error) => error.code.is_temporary(),
            Self::Frame { .. } | Self::Gap { .. } | Self::OutOfPlace(_) => false,
        }
    }
}

/// The result of the handshake.
#[derive(Debug, Clone)]
pub struct SessionInfo {
    pub ep: String,
    pub resume_token: String,
    pub head: u64,
    pub fresh: Option<WhyFresh>,
    pub snapshot: Option<Snapshot>,
    pub heartbeat: Duration,
    pub limits: Limits,
    /// The number of events before `live`.
    pub events: u64,
    /// The last event's `useq`, or the cursor's if there was none.
    pub useq: u64,
}

/// An open session.
#[derive(Debug)]
pub struct Session {
    connection: Connection,
    limit: Duration,
    next_id: u32,
    useq: u64,
    /// The received events, if the caller wants them.
    recorded: Option<Vec<Event>>,
}

/// The options for opening a session.
#[derive(Debug)]
pub struct SessionOptions<'a> {
    pub url: &'a Url,
    pub device: &'a str,
    pub token: String,
    pub resume: Option<Resume>,
    /// The time limit for connecting, and for each response.
    pub limit: Duration,
}

impl Session {
    /// Connects, sends `hello` and reads up to `live`.
    pub async fn open(options: SessionOptions<'_>) -> Result<(Self, SessionInfo), Error> {
        Self::begin(options, None).await
    }

    /// Like [`Self::open`], and records every event for [`Self::take_recorded`].
    pub async fn open_recording(options: SessionOptions<'_>) -> Result<(Self, SessionInfo), Error> {
        Self::begin(options, Some(Vec::new())).await
    }

    async fn begin(options: SessionOptions<'_>, recorded: Option<Vec<Event>>) -> Result<(Self, SessionInfo), Error> {
        let SessionOptions { url, device, token, resume, limit } = options;
        let connection = connect::connect(url, Transport::WebSocket, limit).await?;
        let useq = resume.as_ref().map_or(0, |resume| resume.useq.get());
        let mut session = Self { connection, limit, next_id: 0, useq, recorded };
        let device = device.parse::<DeviceId>().expect("device names here are letters and digits");
        let hello = Hello { version: cell_protocol::limits::VERSION, device, token, resume };
        session.write(&ClientFrame { ack: None, message: ClientMessage::Hello(hello) }).await?;
        let opened = timeout(limit, Box::pin(session.handshake())).await.map_err(|_| Error::TimedOut(limit))??;
        Ok((session, opened))
    }

    async fn handshake(&mut self) -> Result<SessionInfo, Error> {
        let (mut opened, mut is_live) = (None, false);
        while !is_live {
            let message = self.read().await?;
            for frame in frames(&message) {
                match (frame?, &mut opened) {
                    (ServerFrame::Welcome(welcome), None) => {
                        opened = Some(SessionInfo {
                            ep: welcome.ep,
                            resume_token: welcome.resume_token,
                            head: welcome.head.get(),
                            fresh: welcome.fresh,
                            snapshot: None,
                            heartbeat: Duration::from_millis(welcome.heartbeat_ms),
                            limits: welcome.limits,
                            events: 0,
                            useq: self.useq,
                        });
                    }
                    (ServerFrame::Snapshot(snapshot), Some(opened)) => {
                        self.useq = snapshot.at.get();
                        opened.snapshot = Some(snapshot);
                    }
                    (ServerFrame::Event(event), Some(opened)) => {
                        self.event(&event)?;
                        opened.events += 1;
                    }
                    (ServerFrame::Live { .. }, Some(_)) => is_live = true,
                    (ServerFrame::Error(error), _) => return Err(Error::Refused(error)),
                    (
                        ServerFrame::KeepAlive
                        | ServerFrame::Typing { .. }
                        | ServerFrame::Presence { .. }
                        | ServerFrame::Unknown,
                        _,
                    ) => {}
                    (other, _) => return Err(Error::OutOfPlace(format!("{other:?}"))),
                }
            }
        }
        let mut opened = opened.expect("live is taken only after a welcome");
        opened.useq = self.useq;
        Ok(opened)
    }

    /// Checks that events follow each other without gaps or repeats.
    fn event(&mut self, event: &Event) -> Result<(), Error> {
        let (last, useq) = (self.useq, event.useq.get());
        self.useq = useq;
        if useq.checked_sub(event.covers) != Some(last) {
            return Err(Error::Gap { last, useq });
        }
        if let Some(recorded) = &mut self.recorded {
            recorded.push(event.clone());
        }
        Ok(())
    }

    /// The events that were recorded since the last call.
    pub fn take_recorded(&mut self) -> Vec<Event> {
        self.recorded.as_mut().map(std::mem::take).unwrap_or_default()
    }

    /// The `useq` of the last event.
    pub fn useq(&self) -> u64 {
        self.useq
    }

    /// Sends a command together with an ack of the events so far, and waits for its response.
    pub async fn request(&mut self, command: Command) -> Result<Answer, Error> {
        self.next_id += 1;
        let id = self.next_id;
        let ack = (self.useq > 0).then(|| Useq::new(self.useq));
        self.write(&ClientFrame { ack, message: ClientMessage::Command { id, command } }).await?;
        let limit = self.limit;
        timeout(limit, Box::pin(self.response_to(id))).await.map_err(|_| Error::TimedOut(limit))?
    }

    async fn response_to(&mut self, request_id: u32) -> Result<Answer, Error> {
        loop {
            let message = self.read().await?;
            let mut result = None;
            for frame in frames(&message) {
                match frame? {
                    ServerFrame::Answer { id, answer } if id == request_id => result = Some(Ok(answer)),
                    ServerFrame::Error(error) if error.id == Some(request_id) => {
                        result = Some(Err(Error::Refused(error)))
                    }
                    ServerFrame::Event(event) => self.event(&event)?,
                    _ => {}
                }
            }
            if let Some(answer) = result {
                return answer;
            }
        }
    }

    /// Waits for the next events, and does not acknowledge them.
    pub async fn events(&mut self) -> Result<Vec<Event>, Error> {
        let mut events = Vec::new();
        while events.is_empty() {
            let message = self.read().await?;
            for frame in frames(&message) {
                if let ServerFrame::Event(event) = frame? {
                    self.event(&event)?;
                    events.push(event);
                }
            }
        }
        Ok(events)
    }

    /// Acknowledges all events so far.
    pub async fn acknowledge(&mut self) -> Result<(), Error> {
        self.write(&ClientFrame { ack: Some(Useq::new(self.useq)), message: ClientMessage::Ack }).await
    }

    /// Closes the connection, without waiting for the server's reply.
    pub async fn close(mut self) -> Result<(), Error> {
        Ok(self.connection.close().await?)
    }

    async fn write(&mut self, frame: &ClientFrame) -> Result<(), Error> {
        let mut line = Vec::new();
        write_client(frame, &mut line);
        let line = String::from_utf8(line).expect("a client's frames are written as UTF-8");
        self.connection.start_send(line)?;
        Ok(poll_fn(|cx| self.connection.poll_flush(cx)).await?)
    }

    async fn read(&mut self) -> Result<Utf8Bytes, Error> {
        match poll_fn(|cx| self.connection.poll_next(cx)).await? {
            Inbound::Lines(lines) => Ok(lines),
            Inbound::Closed(code) => Err(Error::Closed { code }),
        }
    }
}

fn frames(message: &Utf8Bytes) -> impl Iterator<Item = Result<ServerFrame, Error>> {
    split_lines(message).map(|line| parse_server(line).map_err(|source| Error::Frame { line: line.to_owned(), source }))
}
