//! Replication as a pipeline: several appends are in flight on one connection, answered in order.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{Stream, StreamExt};
use openraft::raft::{AppendEntriesRequest, AppendError, AppendResult};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until, timeout_at};

use super::frame::{Frame, decode, encode_append};
use super::link::Multiplexer;
use super::message::AppendResponse;
use super::{APPEND_PROGRESS_TIMEOUT, APPENDS_IN_FLIGHT_BYTES_MAX, APPENDS_IN_FLIGHT_MAX, Error};
use crate::machine::Machine;
use crate::seams::Channel;
use crate::types::TypeConfig;

/// An append that only announces a commit waits this long for the next one, so that both wake the follower once. No client waits for a
/// follower to apply an entry.
const COMMIT_DELAY: Duration = Duration::from_millis(30);

/// Sends append requests and yields their responses concurrently, until either side stops.
pub(super) struct Pipeline<S> {
    mux: Arc<Multiplexer>,
    session: u64,
    responses: mpsc::Receiver<bytes::Bytes>,
    /// The ID of the target node.
    to: u64,
    machine: Machine,
    channel: Channel,
    input: Option<S>,
    /// See [`COMMIT_DELAY`].
    held: Option<(AppendEntriesRequest<TypeConfig>, Instant)>,
    /// The sizes of the unacknowledged requests.
    in_flight: VecDeque<usize>,
    bytes_in_flight: usize,
    /// Only one request is sent before the first response. On a slow link, an earlier pipeline's data is still queued,
    /// and each new pipeline would add as much again.
    bytes_in_flight_max: usize,
    /// When the connection counts as dead.
    deadline: Instant,
}

impl<S> Pipeline<S>
where
    S: Stream<Item = AppendEntriesRequest<TypeConfig>> + Unpin,
{
    pub(super) fn open(
        mux: Arc<Multiplexer>,
        (to, channel): (u64, Channel),
        machine: Machine,
        input: S,
    ) -> Result<Self, Error> {
        let (session, responses) = mux.open_stream(APPENDS_IN_FLIGHT_MAX + 1)?;
        let (input, in_flight, bytes_in_flight) = (Some(input), VecDeque::new(), 0);
        let deadline = Instant::now() + APPEND_PROGRESS_TIMEOUT;
        let bytes_in_flight_max = 0;
        Ok(Self {
            mux,
            session,
            responses,
            to,
            machine,
            channel,
            held: None,
            input,
            in_flight,
            bytes_in_flight,
            bytes_in_flight_max,
            deadline,
        })
    }

    /// Returns the next response, or `None` after the response to the last request.
    pub(super) async fn next(&mut self) -> Option<Result<AppendResult<TypeConfig>, Error>> {
        loop {
            let has_capacity = self.in_flight.len() + usize::from(self.held.is_some()) < APPENDS_IN_FLIGHT_MAX
                && (self.bytes_in_flight < self.bytes_in_flight_max || self.in_flight.is_empty());
            let is_waiting = !self.in_flight.is_empty();
            let has_input = self.input.is_some();
            let held_until = self.held.as_ref().map(|(_, until)| *until);
            if !is_waiting && !has_input && held_until.is_none() {
                return None;
            }
            let input = &mut self.input;
            let next = poll_fn(|context| input.as_mut().expect("guarded").poll_next_unpin(context));
            let sent = tokio::select! {
                biased;
                response = timeout_at(self.deadline, self.responses.recv()), if is_waiting => {
                    return Some(self.handle_response(response.map_err(|_| Error::TimedOut)));
                }
                request = next, if has_capacity && has_input => self.accept(request).await,
                () = sleep_until(held_until.unwrap_or(self.deadline)), if held_until.is_some() => self.send_held().await,
            };
            if let Err(error) = sent {
                return Some(Err(error));
            }
        }
    }

    /// `None` ends the input.
    async fn accept(&mut self, request: Option<AppendEntriesRequest<TypeConfig>>) -> Result<(), Error> {
        self.send_held().await?;
        let has_responded = self.bytes_in_flight_max > 0;
        match request {
            None => self.input = None,
            Some(request) if request.entries.is_empty() && self.channel == Channel::Log && has_responded => {
                self.held = Some((request, Instant::now() + COMMIT_DELAY));
            }
            Some(request) => self.send(&request).await?,
        }
        Ok(())
    }

    async fn send_held(&mut self) -> Result<(), Error> {
        match self.held.take() {
            Some((request, _)) => self.send(&request).await,
            None => Ok(()),
        }
    }

    async fn send(&mut self, request: &AppendEntriesRequest<TypeConfig>) -> Result<(), Error> {
        // Heartbeats have no entries, and are still sent.
        if request.entries.first().is_some_and(|entry| self.machine.needs_snapshot(entry.log_id.index)) {
            return Err(Error::TooFarBehind);
        }
        let body = encode_append(request);
        if self.in_flight.is_empty() {
            self.deadline = Instant::now() + APPEND_PROGRESS_TIMEOUT;
        }
        self.bytes_in_flight += body.len();
        self.in_flight.push_back(body.len());
        let frame = Frame::Append { session: self.session, to: self.to, body };
        timeout_at(self.deadline, self.mux.send(frame.encode()))
            .await
            .map_err(|_| Error::TimedOut)?
            .map_err(Error::from)
    }

    fn handle_response(
        &mut self,
        response: Result<Option<bytes::Bytes>, Error>,
    ) -> Result<AppendResult<TypeConfig>, Error> {
        let body = response?.ok_or(Error::Broken)?;
        self.bytes_in_flight -= self.in_flight.pop_front().unwrap_or(0);
        self.bytes_in_flight_max = APPENDS_IN_FLIGHT_BYTES_MAX;
        self.deadline = Instant::now() + APPEND_PROGRESS_TIMEOUT;
        match decode(&body)? {
            AppendResponse::Ok(matching) => Ok(Ok(matching)),
            AppendResponse::Conflict(log_id) => Ok(Err(AppendError::Conflict { log_id, hint: None })),
            AppendResponse::HigherVote(vote) => Ok(Err(AppendError::HigherVote(vote))),
            AppendResponse::Refused(refusal) => Err(Error::Refused(refusal)),
        }
    }
}
