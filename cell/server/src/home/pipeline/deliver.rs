//! Passes the effects of applied log entries to sessions, presence, cross-cell delivery and push notifications.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use cell_core::Effect;
use cell_core::stored::{Amendment, MailboxKind};
use cell_gateway::home::FromHome;
use cell_types::planted::{Planted, is_planted};
use tokio::time::Instant;

use crate::home::convert;
use crate::home::inline::{Head, HeldHeads, Reader};
use crate::home::revoking::{end_banned, end_revoked};
use crate::home::service::{Home, Inner, close_trimmed};
use crate::pushes::may_lower_unread;

impl Home {
    pub(in crate::home) fn applied(self: &Arc<Self>, effects: Vec<Effect>) {
        let mut held = HeldHeads::new();
        let mut inner = self.lock();
        let Inner { table, acks, presence, tenure, .. } = &mut *inner;
        let (mut got_messages, mut have_less) = (Vec::new(), Vec::new());
        for effect in effects {
            match effect {
                Effect::Appended { user, useq, entry } => {
                    // Receipts accompany messages, so they add no information about a range's load.
                    let is_news = matches!(entry.kind, MailboxKind::Message { .. } | MailboxKind::Head { .. });
                    if let MailboxKind::Message { conversation, .. }
                    | MailboxKind::Head { conversation, .. }
                    | MailboxKind::Amended { conversation, amendment: Amendment::Edited(_), .. } = entry.kind
                    {
                        self.traffic.note(user.placement, conversation);
                        self.loads.note(user.placement, convert::frame_len(&entry));
                    }
                    if is_news {
                        got_messages.push(user);
                    }
                    if self.pushes().is_some() && may_lower_unread(&entry.kind) {
                        have_less.push(user);
                    }
                    table.for_user(&user, |place, subscription| {
                        if !subscription.hears(useq) {
                            return;
                        }
                        if let Some(announced) = &mut subscription.inline
                            && let MailboxKind::Head { conversation, cseq, eseq } = entry.kind
                        {
                            let head = Head { conversation, cseq, eseq };
                            let reader = Reader { place, user, useq, after: announced.advance(head) };
                            return held.entry(head).or_default().push(reader);
                        }
                        subscription.sends(useq, convert::frame_len(&entry));
                        if is_planted(Planted::SentCountsAsDelivered) {
                            acks.note(&subscription.user, &subscription.device, useq);
                        }
                        self.meters.events_sent(1);
                        let events = vec![convert::event(useq, &entry)];
                        subscription.outlet.push(FromHome::Events { session: place.1, events });
                    });
                }
                Effect::Trimmed { user, floor } => {
                    let mut below = Vec::new();
                    table.for_user(&user, |place, subscription| {
                        if subscription.is_below(floor) {
                            below.push(place);
                        }
                    });
                    for place in below {
                        close_trimmed(table, place);
                    }
                }
                Effect::Rewound { user } => {
                    presence.forget_seen(&user);
                    let mut all = Vec::new();
                    table.for_user(&user, |place, _| all.push(place));
                    all.into_iter().for_each(|place| close_trimmed(table, place));
                }
                Effect::KeyringChanged => self.keyring_changed.send_modify(|changes| *changes += 1),
                Effect::CellChanged => {
                    self.may_be_frozen.store(true, Ordering::Relaxed);
                    self.may_have_fences.store(true, Ordering::Relaxed);
                    self.cell_changed.send_modify(|changes| *changes += 1);
                }
                Effect::RangeCame { range, load } => {
                    self.loads.expect(range, load);
                    // Earlier watch requests were decided without the user's rows.
                    presence.send_away(range);
                    tenure.begin(range, Instant::now());
                    if let Some(pushes) = self.pushes() {
                        pushes.scan(range);
                    }
                }
                Effect::Due(key) => {
                    if let Some(dispatcher) = self.dispatcher.get() {
                        dispatcher.note(key);
                    }
                }
                Effect::PushDue { user } => got_messages.push(user),
                Effect::Revoked { user, device, before } => end_revoked(table, &user, device.as_ref(), before),
                Effect::Banned { user } => end_banned(table, &user),
                Effect::AudienceChanged { user } => presence.audience_changed(&user),
            }
        }
        drop(inner);
        self.send_inline(held);
        if let Some(pushes) = self.pushes() {
            pushes.note(got_messages);
            pushes.note_badges(have_less);
        }
    }
}
