//! Passes the effects of applied log entries to sessions and presence.

use std::sync::Arc;

use cell_core::Effect;
use cell_core::mailboxes::MailboxKind;
use cell_gateway::home::FromHome;
use cell_types::planted::{Planted, is_planted};
use tokio::time::Instant;

use super::{Inner, Sessions, close_trimmed};
use crate::chat::home::convert;
use crate::chat::home::inline::{Head, HeldHeads, Reader};
use crate::chat::home::revoking::{close_banned, close_revoked};

impl Sessions {
    pub(in crate::chat::home) fn deliver(self: &Arc<Self>, effects: &[Effect]) {
        let mut held = HeldHeads::new();
        let mut inner = self.lock();
        let Inner { table, acks, presence, ownership, .. } = &mut *inner;
        for effect in effects {
            match *effect {
                Effect::Appended { user, useq, ref entry } => {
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
                        subscription.record_sent(useq, convert::frame_len(entry));
                        if is_planted(Planted::SentCountsAsDelivered) {
                            acks.record(&subscription.user, &subscription.device, useq);
                        }
                        self.leader.meters.events_sent(1);
                        let events = vec![convert::event(useq, entry)];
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
                Effect::RangeArrived { range, .. } => {
                    // Earlier watch requests were decided without the user's rows.
                    presence.redirect(range);
                    ownership.begin(range, Instant::now());
                }
                Effect::Revoked { user, ref device, before } => close_revoked(table, &user, device.as_ref(), before),
                Effect::Banned { user } => close_banned(table, &user),
                Effect::AudienceChanged { user } => presence.audience_changed(&user),
                Effect::KeyringChanged
                | Effect::CellChanged
                | Effect::DeliveryPending(_)
                | Effect::PushPending { .. }
                | Effect::RoomChanged(_) => {}
            }
        }
        drop(inner);
        self.send_inline(held);
    }
}
