//! Opens a session. The decision uses a linearizable read, and the mailbox then continues from the client's position.

use std::sync::Arc;

use cell_core::mailboxes::{FreshReason, SessionStart};
use cell_core::{Admission, State};
use cell_gateway::home::{FromHome, Open, OpenFrom, Opened, SessionId, SubscriptionKind};
use cell_protocol::WhyFresh;
use cell_raft::runtime::spawn;
use cell_types::planted::{Planted, is_planted};
use cell_types::{Cursor, Useq};

use super::convert;
use super::reply_sink::{LinkId, ReplySink};
use super::revoking::refusal;
use super::scheduler::READ;
use super::sessions::Sessions;
use super::subscription::{Subscriber, Subscription};
use super::table::{InsertOutcome, SessionKey};
use super::update_buffer::DeviceUpdate;

/// The most sessions that are opened concurrently. The others wait in order. After a failover, all 150,000 sessions of
/// a large cell arrive within seconds. Without a limit they would overflow the queue of confirmed reads, and the tens
/// of thousands that one confirmation releases would run ahead of the leader's heartbeats. This many take some tens of
/// milliseconds of work.
pub(super) const OPENINGS_MAX: usize = 2_048;

impl Sessions {
    pub(super) fn open(self: &Arc<Self>, link: LinkId, sink: &Arc<dyn ReplySink>, open: Open) {
        // Checked first, so that the session cannot replace one with a valid token.
        let admission = self.admission(&open);
        match admission {
            None | Some(Admission::Admitted) => {}
            Some(Admission::Revoked) => return sink.push(FromHome::Revoked { session: open.session }),
            Some(Admission::Banned | Admission::Erasing) => {
                return drop(spawn(self.clone().confirm_refusal(sink.clone(), open)));
            }
        }
        let session_key: SessionKey = (link, open.session);
        let subscription = Subscription::opening(Subscriber {
            user: open.user.clone(),
            device: open.device.clone(),
            stay: open.kind,
            order: (open.hello_at, open.hello_nonce),
            attempt: open.attempt,
            issued_at: open.issued_at,
            sink: sink.clone(),
        });
        let (key, now) = (subscription.key, self.moment());
        let mut inner = self.lock();
        match inner.table.insert(session_key, subscription) {
            InsertOutcome::Inserted { replaced } => {
                // Only the user's home cell knows who may see the user's presence.
                if admission.is_some() {
                    inner.presence.set_online(&key, now);
                }
                for ((_, session), older) in replaced {
                    // The same `hello` over another link is the same connection, whose gateway lost its link to this
                    // home.
                    if older.order != (open.hello_at, open.hello_nonce) {
                        older.sink.push(FromHome::Replaced { session });
                    }
                }
            }
            InsertOutcome::TooLate => {
                sink.push(FromHome::Replaced { session: open.session });
                return;
            }
            InsertOutcome::TooMany => {
                sink.push(FromHome::TooManyConnections { session: open.session });
                return;
            }
            // Its gateway has retried since, over another link, and gets its answer there.
            InsertOutcome::Outdated => return,
        }
        drop(inner);
        spawn(self.clone().finish_open(session_key, sink.clone(), open));
    }

    async fn finish_open(self: Arc<Self>, session_key: SessionKey, sink: Arc<dyn ReplySink>, open: Open) {
        let Ok(turn) = self.scheduler.turn(&open.user, READ).await else {
            return self.not_now(session_key, open.attempt);
        };
        let _opening = self.openings.acquire().await.expect("the semaphore is never closed");
        // The session was closed or reopened while it waited. So the wait is bounded by the number of sessions.
        if self.lock().table.get_mut(session_key).is_none_or(|now| now.attempt != open.attempt) {
            return;
        }
        if let Err(error) = self.leader.confirm().await {
            tracing::debug!(%error, "failed to open a session: the cell is unavailable");
            self.not_now(session_key, open.attempt);
            return;
        }
        // Only an explicit result counts: a frozen range gives no verdict on tokens, and may be served again a moment
        // later.
        let Some(admission) = self.admission(&open) else { return self.not_now(session_key, open.attempt) };
        if let Some(refusal) = refusal(admission, open.session) {
            return self.refuse(session_key, open.attempt, refusal);
        }
        let cursor = match open.from {
            OpenFrom::Nothing | OpenFrom::ForeignCursor => None,
            OpenFrom::Cursor(cursor) => Some(cursor),
            OpenFrom::Sent { ep, sent, .. } => Some(Cursor { ep, useq: sent }),
        };
        let query = |state: &State| self.scheduler.timed(&open.user, || state.open_session(&open.user, cursor));
        let opening = match self.leader.replica.query(query) {
            Some(Ok(opening)) => opening,
            Some(Err(rejection)) => {
                tracing::debug!(%rejection, "session rejected");
                self.not_now(session_key, open.attempt);
                return;
            }
            None => {
                self.not_now(session_key, open.attempt);
                return;
            }
        };
        let written = self.written_ack(&open);
        if let SessionStart::Fresh { snapshot, .. } = &opening {
            turn.end(snapshot.conversations.iter().flat_map(|one| &one.last).map(convert::message_bytes).sum());
        }
        match plan(&open, opening) {
            Plan::Open { opened, .. } if opened.fresh.is_some() && sink.is_congested() => {
                self.not_now(session_key, open.attempt)
            }
            Plan::Open { opened, sent, acked } => {
                // All sessions of a former home arrive at once, and their acks would delay new acks for many seconds.
                let is_known =
                    matches!(open.from, OpenFrom::Sent { .. }) && self.has_ack(&open.user, &open.device, acked);
                {
                    let mut inner = self.lock();
                    let super::sessions::Inner { table, acks, updates, .. } = &mut *inner;
                    // The session was closed or replaced while it was opening, so no gateway waits for the answer.
                    let Some(subscription) = table.get_mut(session_key).filter(|now| now.attempt == open.attempt)
                    else {
                        return;
                    };
                    subscription.open_at(sent, acked, opened.head, open.unacked);
                    if open.kind == SubscriptionKind::Connection {
                        let updates = updates.take(subscription.key, &open.device);
                        // A new connection has stated its position and watches no user yet, so only a continued one
                        // gets the update.
                        if matches!(open.from, OpenFrom::Sent { .. }) {
                            updates
                                .merge(DeviceUpdate { acked: written, watched: None })
                                .apply(open.session, subscription);
                        }
                    }
                    if !is_known || subscription.acked() > acked {
                        acks.record(&subscription.user, &subscription.device, subscription.acked());
                    }
                    subscription.sink.push(FromHome::Opened(opened));
                }
                self.catch_up(session_key);
            }
            Plan::Lost => {
                let mut inner = self.lock();
                if inner.table.get_mut(session_key).is_some_and(|now| now.attempt == open.attempt)
                    && let Some(removed) = inner.table.remove(session_key)
                {
                    removed.sink.push(FromHome::Trimmed { session: session_key.1 });
                }
            }
        }
    }

    /// An ack of a continuing stream that its gateway has not seen, because it reached another leader, or arrived long
    /// ago. The device would not repeat it. If the ack is from an earlier connection, and this one resumed from before
    /// it, the window is wider by the difference, once.
    fn written_ack(&self, open: &Open) -> Option<Useq> {
        let OpenFrom::Sent { sent, acked, .. } = open.from else { return None };
        if !open.is_stream || sent == acked {
            return None;
        }
        let devices = self.leader.replica.query(|state| state.mailbox_bounds(&open.user))?.devices;
        let (_, written) = devices.into_iter().find(|(device, _)| *device == open.device)?;
        (acked < written && written <= sent).then_some(written)
    }

    fn not_now(&self, session_key: SessionKey, attempt: u32) {
        let (_, session): (LinkId, SessionId) = session_key;
        self.refuse(session_key, attempt, FromHome::RetryLater { session });
    }

    /// Ends this attempt to open. A later attempt of the same session gets its own answer.
    fn refuse(&self, session_key: SessionKey, attempt: u32, refusal: FromHome) {
        let mut inner = self.lock();
        if inner.table.get_mut(session_key).is_some_and(|now| now.attempt == attempt)
            && let Some(removed) = inner.table.remove(session_key)
        {
            removed.sink.push(refusal);
        }
    }
}

/// How to open the session, given the state's verdict on the cursor.
enum Plan {
    Open {
        opened: Opened,
        sent: Useq,
        acked: Useq,
    },
    /// A continuing connection is at a position that the mailbox does not have any more, so the client must start over.
    Lost,
}

fn plan(open: &Open, opening: SessionStart) -> Plan {
    let (session, attempt) = (open.session, open.attempt);
    match (open.from, opening) {
        (OpenFrom::Sent { sent, acked, .. }, SessionStart::Resumed { ep, head }) => {
            Plan::Open { opened: Opened { session, attempt, ep, head, fresh: None }, sent, acked }
        }
        (OpenFrom::Sent { .. }, SessionStart::Fresh { .. }) => Plan::Lost,
        (from, SessionStart::Resumed { ep, head }) => {
            // A resume implies an ack: the device has all entries up to its cursor.
            let mut useq = if let OpenFrom::Cursor(cursor) = from { cursor.useq } else { Useq::ZERO };
            if is_planted(Planted::ResumeSkipsOne) && useq < head {
                useq = useq.next();
            }
            if is_planted(Planted::ResumeRepeatsOne) {
                useq = Useq::new(useq.get().saturating_sub(1));
            }
            Plan::Open { opened: Opened { session, attempt, ep, head, fresh: None }, sent: useq, acked: useq }
        }
        (from, SessionStart::Fresh { ep, head, reason: why, snapshot, at, shown_to }) => {
            let why = match (from, why) {
                (OpenFrom::ForeignCursor, FreshReason::New) => WhyFresh::Epoch,
                (_, why) => convert::why(why),
            };
            let fresh = Some((why, convert::snapshot(at, snapshot, shown_to)));
            // The snapshot's position counts as acked.
            Plan::Open { opened: Opened { session, attempt, ep, head, fresh }, sent: at, acked: at }
        }
    }
}

#[cfg(test)]
mod tests {
    use cell_core::mailboxes::ConversationPage;
    use cell_types::{Audience, HistoryEpoch, Timestamp};

    use super::*;

    const EP: HistoryEpoch = HistoryEpoch::new(1);

    fn open(from: OpenFrom) -> Open {
        Open {
            session: SessionId(1),
            user: "alice".parse().unwrap(),
            device: "phone".parse().unwrap(),
            hello_at: Timestamp::from_millis(1),
            hello_nonce: 0,
            attempt: 1,
            kind: SubscriptionKind::Connection,
            from,
            unacked: Vec::new(),
            is_stream: false,
            issued_at: Timestamp::from_millis(1),
        }
    }

    fn fresh(why: FreshReason) -> SessionStart {
        let snapshot = ConversationPage { conversations: Vec::new(), next: None, unread: 0 };
        let shown_to = Audience::default();
        SessionStart::Fresh { ep: EP, head: Useq::new(9), reason: why, snapshot, at: Useq::new(9), shown_to }
    }

    #[test]
    fn a_resume_continues_after_its_cursor_and_acks_it() {
        let from = OpenFrom::Cursor(Cursor { ep: EP, useq: Useq::new(5) });
        let Plan::Open { opened, sent, acked } =
            plan(&open(from), SessionStart::Resumed { ep: EP, head: Useq::new(9) })
        else {
            panic!("lost")
        };
        assert_eq!((opened.fresh, sent, acked), (None, Useq::new(5), Useq::new(5)));
    }

    #[test]
    fn a_snapshot_counts_as_acked_up_to_its_position() {
        let Plan::Open { opened, sent, acked } = plan(&open(OpenFrom::Nothing), fresh(FreshReason::New)) else {
            panic!("lost")
        };
        assert_eq!((opened.fresh.unwrap().0, sent, acked), (WhyFresh::New, Useq::new(9), Useq::new(9)));
    }

    #[test]
    fn a_cursor_that_no_server_made_is_of_another_epoch() {
        let Plan::Open { opened, .. } = plan(&open(OpenFrom::ForeignCursor), fresh(FreshReason::New)) else {
            panic!("lost")
        };
        assert_eq!(opened.fresh.unwrap().0, WhyFresh::Epoch);
    }

    #[test]
    fn a_connection_that_cannot_continue_starts_over() {
        let from = OpenFrom::Sent { ep: EP, sent: Useq::new(5), acked: Useq::new(5) };
        assert!(matches!(plan(&open(from), fresh(FreshReason::Trimmed)), Plan::Lost));
    }
}
