//! Carries signals and streamed text from a conversation's home to its viewers, and to the homes of its members.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use cell_api::op::{ClusterOp, Request};
use cell_gateway::home::{FromHome, RoomUpdate, SessionId};
use cell_protocol::{Transient, append_delta};
use cell_types::{ConversationId, Cseq, UserKey};
use futures_util::future::join_all;
use tokio::time::{Instant, timeout};

use super::leader::Leader;
use super::rooms::Rooms;
use super::sessions::Sessions;
use super::table::SessionKey;

/// How long a frame may take to another cell. That cell's users get a stream's missing text with a later piece.
const RELAY_WITHIN: Duration = Duration::from_millis(500);

/// A stream's home repeats its position every second, so a copy that is older than this belongs to one that has ended.
const COPY_KEPT: Duration = Duration::from_secs(5);

pub(crate) struct Relay {
    leader: Arc<Leader>,
    sessions: Arc<Sessions>,
    rooms: Arc<Rooms>,
    /// The open streams that this leader's sessions and gateways receive.
    copies: Mutex<BTreeMap<(ConversationId, Cseq), TextCopy>>,
}

struct TextCopy {
    text: String,
    /// The bytes that each session or gateway was sent.
    sent: BTreeMap<SessionKey, usize>,
    until: Instant,
}

impl Relay {
    pub(super) fn new(leader: Arc<Leader>, sessions: Arc<Sessions>, rooms: Arc<Rooms>) -> Arc<Self> {
        Arc::new(Self { leader, sessions, rooms, copies: Mutex::default() })
    }

    pub(super) fn remove_expired(&self, now: Instant) {
        self.lock().retain(|_, copy| now < copy.until);
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<(ConversationId, Cseq), TextCopy>> {
        self.copies.lock().expect("no panic happens under this lock")
    }

    /// Sends a frame to this cell's receivers at once, and returns the future that sends it to the other cells. `whole` is a delta with
    /// all of the text so far, for a cell that has missed a part.
    pub(super) fn broadcast(
        &self,
        conversation: ConversationId,
        members: Vec<UserKey>,
        frame: Transient,
        whole: Option<Transient>,
    ) -> impl Future<Output = ()> + Send + use<> {
        let mut by_cell = BTreeMap::<_, Vec<_>>::new();
        let split = |state: &cell_core::State| {
            Ok((state.is_room(conversation)?, members.iter().partition(|member| state.owns(member.placement))))
        };
        let (is_room, (local, remote)): (bool, (Vec<UserKey>, Vec<UserKey>)) =
            self.leader.replica.query(split).unwrap_or_default();
        for member in remote {
            by_cell.entry(self.leader.router.owner(member.placement)).or_default().push(member);
        }
        self.deliver(conversation, &local, is_room, whole.as_ref().unwrap_or(&frame));
        let router = self.leader.router.clone();
        async move {
            let relay = async |members: Vec<UserKey>| {
                for frame in std::iter::once(&frame).chain(&whole) {
                    let request = ClusterOp::Relay { conversation, members: members.clone(), frame: frame.clone() };
                    match timeout(RELAY_WITHIN, async {
                        router.call(members[0].placement, Request::Cluster(request)).await?.parse()
                    })
                    .await
                    {
                        Ok(Ok(false)) => {}
                        Ok(Ok(true)) => return,
                        failed => {
                            return tracing::debug!(%conversation, ?failed, "failed to relay a frame to another cell");
                        }
                    }
                }
            };
            join_all(by_cell.into_values().map(relay)).await;
        }
    }

    /// Sends a frame to these members' sessions, and to the gateways that view the conversation if it is a room. False if the frame
    /// is a delta that leaves a gap.
    pub(crate) fn deliver(
        &self,
        conversation: ConversationId,
        members: &[UserKey],
        is_room: bool,
        frame: &Transient,
    ) -> bool {
        let mut copies = self.lock();
        let mut stream = None;
        if let Transient::Delta { cseq, at, text } = frame {
            let until = Instant::now() + COPY_KEPT;
            let copy = copies.entry((conversation, *cseq)).or_insert(TextCopy {
                text: String::new(),
                sent: BTreeMap::new(),
                until,
            });
            copy.until = until;
            if append_delta(&mut copy.text, *at, text).is_err() {
                return false;
            }
            stream = Some((*cseq, copy));
        }
        let mut frame_for = |receiver: SessionKey| match &mut stream {
            Some((cseq, copy)) => Transient::missing(*cseq, &copy.text, copy.sent.entry(receiver).or_default()),
            None => Some(frame.clone()),
        };
        for (link, sink, _) in if is_room { self.rooms.gateways(conversation) } else { Vec::new() } {
            if let Some(frame) = frame_for((link, SessionId::GATEWAY)) {
                sink.push(FromHome::Room { conversation, update: RoomUpdate::Frame(frame) });
            }
        }
        for member in members {
            self.sessions.lock().table.for_user(member, |receiver, subscription| {
                if !subscription.sink.is_congested()
                    && let Some(frame) = frame_for(receiver)
                {
                    subscription.sink.push(FromHome::Transient { session: receiver.1, conversation, frame });
                }
            });
        }
        true
    }
}
