//! A few clients that send at a low rate, to detect when a cell serves again.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::Context;
use cell_protocol::{Answer, Command, Target as To};
use cell_types::Body;
use e2e_load::dataset::{Dataset, Side};
use e2e_load::net::session::{Error, SessionOptions};
use e2e_load::net::{Session, Target, Url};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use crate::wait::await_condition;

/// Enough clients that most of them are idle when the leader dies, and send soon afterwards.
const CLIENTS_PER_SERVER: u32 = 8;

/// The interval per client. Together they send every few milliseconds, which is the resolution of the measurement.
const SEND_INTERVAL: Duration = Duration::from_millis(60);

/// The timeout for connecting and for each response. A client retries after a timeout.
const RESPONSE_LIMIT: Duration = Duration::from_secs(2);

const OPEN_LIMIT: Duration = Duration::from_secs(10);

const BODY_LEN: usize = 60;

/// The clients; they stop when this is dropped.
#[derive(Debug)]
pub struct Trickle {
    /// The send time of the newest acked message.
    acked: watch::Receiver<Option<Instant>>,
    _clients: JoinSet<()>,
}

impl Trickle {
    /// `run` distinguishes the users of several trickles.
    pub async fn start(target: &Target, servers: Vec<SocketAddr>, run: u32) -> anyhow::Result<Self> {
        let (acked_tx, acked) = watch::channel(None);
        let mut clients = JoinSet::new();
        for server in servers {
            let url: Url = server.to_string().parse()?;
            for number in 0..CLIENTS_PER_SERVER {
                let cast = Dataset::new(&format!("trickle-{run}-{}", server.port()));
                let client = Client { target: target.clone(), url: url.clone(), cast, number, acked: acked_tx.clone() };
                // A replica that has just started briefly refuses clients.
                let session = await_condition("a client is served", OPEN_LIMIT, async || {
                    client.open().await.map_err(|error| format!("{error:#}"))
                });
                let session = session.await?;
                clients.spawn(client.send_forever(session));
            }
        }
        Ok(Self { acked, _clients: clients })
    }

    /// Waits for the ack of a message that was sent after `moment`, and returns the time from `moment` to that ack.
    pub async fn wait_acked_after(&mut self, moment: Instant, limit: Duration) -> anyhow::Result<Duration> {
        let acked = self.acked.wait_for(|sent| sent.is_some_and(|sent| sent > moment));
        let elapsed = timeout(limit, acked).await.context("nobody is served")?.map(|_| moment.elapsed());
        elapsed.context("all clients have ended")
    }
}

struct Client {
    target: Target,
    url: Url,
    cast: Dataset,
    number: u32,
    acked: watch::Sender<Option<Instant>>,
}

impl Client {
    async fn open(&self) -> anyhow::Result<Session> {
        let token = self.target.token(&self.cast.user(self.number, Side::A));
        let opening = SessionOptions { url: &self.url, device: "d0", token, resume: None, limit: RESPONSE_LIMIT };
        Ok(Session::open(opening).await?.0)
    }

    /// Sends forever, and retries through the errors of a failover.
    async fn send_forever(self, mut session: Session) {
        for number in 0..=u32::MAX {
            sleep(SEND_INTERVAL).await;
            let sent = Instant::now();
            match session.request(self.command(number)).await {
                Ok(Answer::Sent { .. }) => {
                    self.acked.send_modify(|last| *last = Some(last.map_or(sent, |last| last.max(sent))));
                }
                Ok(other) => eprintln!("a send was answered with {other:?}"),
                // Usually an election is in progress.
                Err(Error::Refused(refusal)) if refusal.code.is_temporary() => {}
                Err(Error::Refused(refusal)) => eprintln!("a send was refused: {refusal:?}"),
                Err(_) => {
                    if let Ok(opened) = self.open().await {
                        session = opened;
                    }
                }
            }
        }
    }

    fn command(&self, number: u32) -> Command {
        let (mut mid, mut body) = (Vec::new(), Vec::new());
        self.cast.write_mid(self.number, Side::A, number, &mut mid);
        self.cast.write_body(self.number, Side::A, number, BODY_LEN, &mut body);
        let mid = String::from_utf8_lossy(&mid).parse().expect("the cast makes UUIDs");
        let body = Body::from_checked(body.into());
        let to = self.cast.user(self.number, Side::B).parse().expect("the cast makes user ids");
        Command::Send { to: To::User(to), mid, body, after: None, re: None, files: Vec::new() }
    }
}
