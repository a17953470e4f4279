//! The rooms that a connection views, and the other frames that enter no mailbox: signals and streamed text.

use std::collections::BTreeMap;
use std::sync::Arc;

use cell_protocol::limits::{SIGNALS_PER_S_MAX, VIEWS_MAX};
use cell_protocol::{Answer, Command, ConversationRef, ErrorCode, Failure, ServerFrame, Transient};
use cell_types::{Body, ConversationId, Cseq};

use super::limits::EPHEMERAL_BACKLOG_MAX;
use super::transport::Transport;
use super::{Session, Turn};
use crate::counters::count;
use crate::home::{HomeCommand, ToHome};
use crate::rooms::RoomEvent;

/// The most events that wait for the answer to `view`, and the most streams of a room whose positions a session keeps.
const KEPT_MAX: usize = 64;

/// It is allocated only once the client has viewed a room or sent a signal.
#[derive(Debug, Default)]
pub(super) struct Viewing {
    rooms: BTreeMap<ConversationId, View>,
    /// The second in which the client last sent signals, and their number.
    signals: (u64, u32),
}

#[derive(Debug)]
struct View {
    /// `None` once the room's home has accepted the view.
    held: Option<Vec<Arc<RoomEvent>>>,
    /// The bytes of each stream that the client was sent.
    sent: BTreeMap<Cseq, usize>,
}

impl Session {
    /// Begins a view before its home is asked, so that the session misses no removal of its user.
    pub(super) fn begin_view(&mut self, turn: &mut Turn<'_>, id: ConversationId) -> Result<(), Failure> {
        if !matches!(self.transport, Transport::WebSocket) {
            return Err(Failure::new(ErrorCode::BadRequest, "`view` needs a WebSocket"));
        }
        let rooms = &mut self.viewing.get_or_insert_default().rooms;
        if rooms.len() == VIEWS_MAX && !rooms.contains_key(&id) {
            return Err(Failure::new(ErrorCode::TooLarge, format!("a connection views at most {VIEWS_MAX} rooms")));
        }
        rooms.entry(id).or_insert(View { held: Some(Vec::new()), sent: BTreeMap::new() });
        turn.environment.rooms.enter(id, self.id);
        Ok(())
    }

    pub(super) fn end_view(&mut self, turn: &mut Turn<'_>, id: ConversationId) {
        if self.viewing.as_mut().and_then(|viewing| viewing.rooms.remove(&id)).is_some() {
            turn.environment.rooms.leave(id, self.id);
        }
    }

    pub(super) fn end_views(&mut self, turn: &mut Turn<'_>) {
        self.viewing
            .take()
            .unwrap_or_default()
            .rooms
            .into_keys()
            .for_each(|id| turn.environment.rooms.leave(id, self.id));
    }

    /// Ends the views whose commands have failed, in whichever way.
    pub(super) fn end_refused_views(&mut self, turn: &mut Turn<'_>) {
        let rooms = self.viewing.iter().flat_map(|viewing| &viewing.rooms);
        let refused: Vec<_> = rooms
            .filter(|(id, view)| view.held.is_some() && !self.pending.is_viewing(**id))
            .map(|(id, _)| *id)
            .collect();
        refused.into_iter().for_each(|id| self.end_view(turn, id));
    }

    /// Runs after the client was sent the answer to a `view`.
    pub(super) fn confirm_view(&mut self, turn: &mut Turn<'_>, answer: &Answer) {
        let Answer::Viewing { conversation, eseq, .. } = *answer else { return };
        let Some(held) = self.view(conversation).and_then(|view| view.held.take()) else { return };
        let texts = turn.environment.rooms.confirm(conversation, eseq);
        let texts = texts.into_iter().map(|(cseq, text)| Arc::new(RoomEvent::Text(cseq, text)));
        held.into_iter().chain(texts).for_each(|event| self.room_event(turn, conversation, &event));
    }

    /// A query about a viewed room needs no membership.
    pub(super) fn as_viewer(&self, command: HomeCommand) -> HomeCommand {
        match command {
            HomeCommand::Client(
                query
                @ (Command::History { conversation: Ok(id), .. } | Command::Download { conversation: Ok(id), .. }),
            ) if self.viewing.as_ref().is_some_and(|viewing| viewing.rooms.contains_key(&id)) => {
                HomeCommand::AsViewer(query)
            }
            other => other,
        }
    }

    pub fn room_event(&mut self, turn: &mut Turn<'_>, conversation: ConversationId, event: &Arc<RoomEvent>) {
        let is_own = |user: &Option<_>| user.is_some() && user.as_ref() == self.peer.as_ref().map(|peer| peer.user());
        let is_wanted = match &**event {
            RoomEvent::Ended(user) => user.is_none() || is_own(user),
            RoomEvent::Frame { from, .. } if is_own(from) => false,
            RoomEvent::Frame { .. } | RoomEvent::Text(..) => self.backlog(turn) <= EPHEMERAL_BACKLOG_MAX,
        };
        let Some(view) = self.view(conversation).filter(|_| is_wanted) else { return };
        match (&mut view.held, &**event) {
            (Some(held), _) => {
                held.extend((held.len() < KEPT_MAX || matches!(**event, RoomEvent::Ended(_))).then(|| event.clone()))
            }
            (None, RoomEvent::Frame { json, .. }) => {
                self.last_sent_ms = turn.ms();
                count(&turn.counters().frames_out, 1);
                turn.out.frames.extend_from_slice(json);
                turn.out.frames.push(b'\n');
            }
            (None, RoomEvent::Text(cseq, text)) => {
                if view.sent.len() > KEPT_MAX {
                    view.sent.pop_first();
                }
                if let Some(frame) = Transient::missing(*cseq, text, view.sent.entry(*cseq).or_default()) {
                    self.send_frame(turn, ServerFrame::Transient { conversation, frame });
                }
            }
            (None, RoomEvent::Ended(_)) => {
                self.end_view(turn, conversation);
                self.send_frame(turn, ServerFrame::Transient { conversation, frame: Transient::Unviewed });
            }
        }
    }

    /// A member who also views the conversation gets the frame as a viewer.
    pub(super) fn transient(&mut self, turn: &mut Turn<'_>, conversation: ConversationId, frame: Transient) {
        if self.view(conversation).is_none_or(|view| view.held.is_some()) {
            self.send_ephemeral(turn, ServerFrame::Transient { conversation, frame });
        }
    }

    /// The home limits each sender too. This limit protects the link to it.
    pub(super) fn forward_signal(&mut self, turn: &mut Turn<'_>, conversation: ConversationRef, data: Body) {
        let (Some(peer), Ok(conversation)) = (&self.peer, conversation) else { return };
        let (signals, second) = (&mut self.viewing.get_or_insert_default().signals, turn.ms() / 1_000);
        *signals = (second, if signals.0 == second { signals.1.saturating_add(1) } else { 1 });
        if signals.1 <= SIGNALS_PER_S_MAX {
            turn.home(conversation.home(), ToHome::Signal { user: peer.user().clone(), conversation, data });
        }
    }

    fn view(&mut self, id: ConversationId) -> Option<&mut View> {
        self.viewing.as_mut()?.rooms.get_mut(&id)
    }
}
