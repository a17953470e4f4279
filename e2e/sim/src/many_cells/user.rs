//! A minimal WebSocket client. It does little, because its CPU time is measured together with the servers'.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use anyhow::{Context, bail};
use cell_protocol::limits::{SUBPROTOCOL, WEBSOCKET_PATH};
use cell_types::{MessageId, UserId};
use futures_util::{SinkExt, StreamExt};
use serde::Deserialize;
use tokio::sync::mpsc;
use tokio::task::spawn_local;
use tokio::time::interval;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;
use tokio_tungstenite::tungstenite::http::HeaderValue;
use tokio_tungstenite::tungstenite::protocol::WebSocketConfig;
use tokio_tungstenite::{WebSocketStream, client_async_with_config};

use super::fleet::slot;
use super::wait_until;
use crate::network::{Host, Network, Port, Socket, socket};
use crate::simulation::token;

const HEARTBEAT: Duration = Duration::from_secs(25);

/// The default of 128 KiB would take gigabytes for the sessions of 1,000 cells.
const READ_BUFFER_LEN: usize = 512;

/// A user sends a few messages per second, and each is written at once.
const SENDS_QUEUED_MAX: usize = 8;

const BODY_LEN: usize = 150;

/// All users of a run. It must be used inside a `LocalSet`.
pub(super) struct Users {
    network: Network,
    /// Recipients for each user to send a message to.
    outboxes: Vec<mpsc::Sender<UserId>>,
    sent: u64,
    tally: Rc<Tally>,
}

#[derive(Default)]
struct Tally {
    live: Cell<usize>,
    /// Messages that reached their recipients.
    delivered: Cell<u64>,
    failure: RefCell<Option<anyhow::Error>>,
}

/// The fields of a server frame that matter here.
#[derive(Deserialize)]
struct Frame<'a> {
    t: Option<&'a str>,
    k: Option<&'a str>,
    from: Option<&'a str>,
    u: Option<u64>,
}

impl Users {
    pub(super) fn new(network: Network) -> Self {
        Self { network, outboxes: Vec::new(), sent: 0, tally: Rc::default() }
    }

    /// Connects a user to the replica of a cell. Returns the user's index.
    pub(super) fn connect(&mut self, user: UserId, gateway: u32) -> usize {
        let (index, (outbox, recipients)) = (self.outboxes.len(), mpsc::channel(SENDS_QUEUED_MAX));
        let device = Host::Device(u32::try_from(index).expect("a run has few users"));
        let (network, tally) = (self.network.clone(), self.tally.clone());
        spawn_local(async move {
            let session = async {
                let socket = Box::pin(open(&network, device, Host::Replica(slot(gateway)))).await?;
                run(socket, &user, recipients, &tally).await
            };
            if let Err(error) = session.await {
                tally.failure.borrow_mut().get_or_insert(error.context(format!("the session of {user} failed")));
            }
        });
        self.outboxes.push(outbox);
        index
    }

    pub(super) fn send(&mut self, sender: usize, recipient: &UserId) -> anyhow::Result<()> {
        self.sent += 1;
        self.outboxes[sender].try_send(recipient.clone()).or_else(|error| self.check().and(Err(error.into())))
    }

    pub(super) fn delivered(&self) -> u64 {
        self.tally.delivered.get()
    }

    /// Waits until every session is live and as many messages were delivered as were sent.
    pub(super) async fn settle(&self) -> anyhow::Result<()> {
        let is_settled = || self.tally.live.get() == self.outboxes.len() && self.delivered() == self.sent;
        let has_failed = || self.tally.failure.borrow().is_some();
        wait_until("every session is live and every message is delivered", || is_settled() || has_failed()).await?;
        self.check()
    }

    fn check(&self) -> anyhow::Result<()> {
        self.tally.failure.take().map_or(Ok(()), Err)
    }
}

async fn open(network: &Network, device: Host, gateway: Host) -> anyhow::Result<WebSocketStream<Socket>> {
    let connection = network.dial(device, gateway, Port::Clients).await?;
    let mut request = format!("ws://{gateway}{WEBSOCKET_PATH}").into_client_request()?;
    request.headers_mut().insert("Sec-WebSocket-Protocol", HeaderValue::from_static(SUBPROTOCOL));
    let config = WebSocketConfig::default().read_buffer_size(READ_BUFFER_LEN);
    Ok(client_async_with_config(request, socket(connection), Some(config)).await?.0)
}

async fn run(
    mut socket: WebSocketStream<Socket>,
    user: &UserId,
    mut recipients: mpsc::Receiver<UserId>,
    tally: &Tally,
) -> anyhow::Result<()> {
    socket.send(Message::text(format!(r#"{{"t":"hello","v":1,"dev":"phone","tok":"{}"}}"#, token(user)))).await?;
    let (mut heartbeat, mut id) = (interval(HEARTBEAT), 0_u32);
    heartbeat.reset();
    loop {
        let line = tokio::select! {
            biased;
            message = socket.next() => match receive(&message.context("the connection ended")??, user, tally)? {
                Some(useq) => format!(r#"{{"t":"ack","u":{useq}}}"#),
                None => continue,
            },
            recipient = recipients.recv() => {
                let Some(recipient) = recipient else { return Ok(()) };
                id += 1;
                let (mid, body) = (MessageId::from_u128(id.into()), "x".repeat(BODY_LEN));
                format!(r#"{{"t":"send","id":{id},"to":{{"user":"{recipient}"}},"mid":"{mid}","body":"{body}"}}"#)
            }
            _ = heartbeat.tick() => "{}".to_owned(),
        };
        socket.send(Message::text(line)).await?;
    }
}

/// Counts what a message contains. Returns the last event to acknowledge.
fn receive(message: &Message, user: &UserId, tally: &Tally) -> anyhow::Result<Option<u64>> {
    if let Message::Close(frame) = message {
        bail!("the server closed the connection: {frame:?}");
    }
    let mut last = None;
    for line in message.to_text()?.lines().filter(|line| !line.is_empty()) {
        let frame: Frame<'_> = serde_json::from_str(line)?;
        match frame.t {
            Some("live") => tally.live.update(|live| live + 1),
            Some("err") => bail!("the server answered {line}"),
            Some("ev") => last = frame.u,
            _ => {}
        }
        if frame.k == Some("msg") && frame.from != Some(user.as_str()) {
            tally.delivered.update(|delivered| delivered + 1);
        }
    }
    Ok(last)
}
