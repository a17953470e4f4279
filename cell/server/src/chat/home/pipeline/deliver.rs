//! Passes the effects of applied log entries to sessions, presence, cross-cell delivery and push notifications.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use cell_core::Effect;
use cell_core::stored::{Amendment, MailboxKind};
use cell_gateway::home::FromHome;
use cell_types::planted::{Planted, is_planted};
use tokio::time::Instant;

use crate::chat::home::convert;
use crate::chat::home::inline::{Head, HeldHeads, Reader};
use crate::chat::home::revoking::{close_banned, close_revoked};
use crate::chat::home::service::{Home, Inner, close_trimmed};
use crate::chat::pushes::may_lower_unread;

impl Home {
    pub(in crate::chat::home) fn applied(self: &Arc<Self>, effects: Vec<Effect>) {
        let mut held = HeldHeads::new();
        let mut inner = self.lock();
        let Inner { table, acks, presence, ownership, .. } = &mut *inner;
        let (mut push_candidates, mut badge_updates) = (Vec::new(), Vec::new());
        for effect in effects {
            match effect {
                Effect::Appended { user, useq, entry } => {
                    // Receipts accompany messages, so they add no information about a range's load.
                    let is_message = matches!(entry.kind, MailboxKind::Message { .. } | MailboxKind::Head { .. });
                    if let MailboxKind::Message { conversation, .. }
                    | MailboxKind::Head { conversation, .. }
                    | MailboxKind::Amended { conversation, amendment: Amendment::Edited(_), .. } = entry.kind
                    {
                        self.traffic.record(user.placement, conversation);
                        self.loads.record(user.placement, convert::frame_len(&entry));
                    }
                    // An edit may end a stream.
                    if is_message || matches!(entry.kind, MailboxKind::Amended { amendment: Amendment::Edited(_), .. })
                    {
                        push_candidates.push(user);
                    }
                    if self.pushes().is_some() && may_lower_unread(&entry.kind) {
                        badge_updates.push(user);
                    }
                    table.for_user(&user, |session_key, subscription| {
                        if !subscription.on_appended(useq) {
                            return;
                        }
                        if let Some(announced) = &mut subscription.inline
                            && let MailboxKind::Head { conversation, cseq, eseq } = entry.kind
                        {
                            let head = Head { conversation, cseq, eseq };
                            let reader = Reader { session_key, user, useq, after: announced.advance(head) };
                            return held.entry(head).or_default().push(reader);
                        }
                        subscription.record_sent(useq, convert::frame_len(&entry));
                        if is_planted(Planted::SentCountsAsDelivered) {
                            acks.record(&subscription.user, &subscription.device, useq);
                        }
                        self.meters.events_sent(1);
                        let events = vec![convert::event(useq, &entry)];
                        subscription.sink.push(FromHome::Events { session: session_key.1, events });
                    });
                }
                Effect::Trimmed { user, floor } => {
                    let mut below = Vec::new();
                    table.for_user(&user, |session_key, subscription| {
                        if subscription.is_below(floor) {
                            below.push(session_key);
                        }
                    });
                    for session_key in below {
                        close_trimmed(table, session_key);
                    }
                }
                Effect::Rewound { user } => {
                    presence.forget_seen(&user);
                    let mut all = Vec::new();
                    table.for_user(&user, |session_key, _| all.push(session_key));
                    all.into_iter().for_each(|session_key| close_trimmed(table, session_key));
                }
                Effect::KeyringChanged => self.keyring_changed.send_modify(|changes| *changes += 1),
                Effect::CellChanged => {
                    self.may_be_frozen.store(true, Ordering::Relaxed);
                    self.may_have_fences.store(true, Ordering::Relaxed);
                    self.cell_changed.send_modify(|changes| *changes += 1);
                }
                Effect::RangeArrived { range, load } => {
                    self.loads.seed(range, load);
                    // Earlier watch requests were decided without the user's rows.
                    presence.redirect(range);
                    ownership.begin(range, Instant::now());
                    if let Some(pushes) = self.pushes() {
                        pushes.scan(range);
                    }
                }
                Effect::DeliveryPending(key) => {
                    if let Some(dispatcher) = self.dispatcher.get() {
                        dispatcher.submit(key);
                    }
                }
                Effect::PushPending { user } => push_candidates.push(user),
                Effect::Revoked { user, device, before } => close_revoked(table, &user, device.as_ref(), before),
                Effect::RoomChanged(id) => self.rooms.note_change(id),
                Effect::Banned { user } => close_banned(table, &user),
                Effect::AudienceChanged { user } => presence.audience_changed(&user),
            }
        }
        drop(inner);
        self.send_inline(held);
        if let Some(pushes) = self.pushes() {
            pushes.schedule(push_candidates);
            pushes.schedule_badges(badge_updates);
        }
    }
}
