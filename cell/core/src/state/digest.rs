//! A running digest of all outcomes, by which replicas detect divergence.

use std::collections::VecDeque;

use cell_types::Ttl;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use crate::mailboxes::actions::DeliveryAck;
use crate::mailboxes::stored::{Amendment, MailboxEntry, MailboxKind};
use crate::ranges::transfer::CopyProgress;
use crate::record::effect::Effect;
use crate::record::reply::{Erased, Reply};
use crate::state::position::LogPosition;

/// The number of entries whose digests are cached. A comparison is proposed a few entries after its digest was taken.
const REMEMBERED_MAX: usize = 1_024;

/// Enough for a full entry of direct messages.
const BUFFER_KEPT_MAX: usize = 512 << 10;

/// The digests after the latest entries. The cache is empty after a restart.
#[derive(Debug, Default)]
pub(crate) struct Recent(VecDeque<(u64, u64)>);

impl Recent {
    pub(crate) fn push(&mut self, index: u64, digest: u64) {
        if self.0.len() == REMEMBERED_MAX {
            self.0.pop_front();
        }
        self.0.push_back((index, digest));
    }

    /// The digest after an entry, if it is remembered.
    pub(crate) fn get(&self, index: u64) -> Option<u64> {
        let slot = self.0.binary_search_by_key(&index, |(index, _)| *index).ok()?;
        Some(self.0[slot].1)
    }
}

/// Computes the digest after an entry from the previous digest, the entry's position and its outcome.
///
/// The encoding is written out field by field, because it must be the same in every version of this program.
pub(crate) fn chain(
    input: &mut Input,
    before: u64,
    at: LogPosition,
    (replies, effects, decisions): (&[Reply], &[Effect], &[u64]),
) -> u64 {
    input.0.clear();
    input.0.shrink_to(BUFFER_KEPT_MAX);
    input.number(at.term).number(at.node.get()).number(at.index);
    replies.iter().for_each(|reply| input.reply(reply));
    effects.iter().for_each(|effect| input.effect(effect));
    for decision in decisions {
        input.number(*decision);
    }
    xxh3_64_with_seed(&input.0, before)
}

/// The bytes that are hashed. The buffer is reused: allocating one for each entry caused page faults that took 1% of a busy replica's CPU.
#[derive(Default)]
pub(crate) struct Input(Vec<u8>);

impl Input {
    fn number(&mut self, number: u64) -> &mut Self {
        self.0.extend_from_slice(&number.to_le_bytes());
        self
    }

    fn bytes(&mut self, bytes: &[u8]) -> &mut Self {
        self.number(bytes.len() as u64).number(xxh3_64(bytes))
    }

    fn reply(&mut self, reply: &Reply) {
        match reply {
            // Both hash alike, so that replicas that do not know the second variant yet agree.
            Reply::Done | Reply::Acknowledged { .. } => {
                self.number(1);
            }
            Reply::Sent { conversation, cseq, ts, again } => {
                self.number(2)
                    .bytes(&conversation.to_bytes())
                    .number(cseq.get())
                    .number(ts.as_millis())
                    .number((*again).into());
            }
            Reply::Registered { node } => {
                self.number(3).number(node.get());
            }
            Reply::Swept { next } => {
                self.number(4).bytes(next);
            }
            Reply::Created { conversation } => {
                self.number(16).bytes(&conversation.to_bytes());
            }
            Reply::Moving { attempt } => {
                self.number(11).number(attempt.get());
            }
            Reply::Copied(CopyProgress { next, after, is_swept, as_of }) => {
                self.number(12).number(*next).bytes(after).number((*is_swept).into()).number(*as_of);
            }
            Reply::Installed => {
                self.number(13);
            }
            Reply::Refused => {
                self.number(14);
            }
            Reply::Delivered(acks) => {
                self.number(15);
                for ack in acks {
                    match ack {
                        DeliveryAck::Upto(upto) => self.number(1).number(*upto),
                        DeliveryAck::NotOwner => self.number(2),
                    };
                }
            }
            Reply::Amended { revision } => {
                self.number(17).number((*revision).into());
            }
            Reply::Revoked { before } => {
                self.number(18).number(before.as_millis());
            }
            Reply::Erased(Erased { next, messages, reactions, upto }) => {
                self.number(20).number(next.map_or(u64::MAX, |next| next.get()));
                self.number((*messages).into()).number((*reactions).into());
                self.number(upto.incarnation.into()).number(upto.eseq.get()).number(upto.cseq.get());
            }
            Reply::Blockers(users) => {
                self.number(40);
                for user in users {
                    self.bytes(user.as_str().as_bytes());
                }
            }
            Reply::Import(outcome) => {
                let [kind, value] = outcome.digest();
                self.number(50).number(kind).number(value);
            }
            Reply::Reserved { again } => {
                self.number(60).number((*again).into());
            }
            Reply::Sealed(span) => {
                self.number(70).number(span.blocks.start).number(span.blocks.end);
            }
            Reply::InProgress => {
                self.number(21);
            }
            Reply::Rejected(rejection) => {
                self.number(5).bytes(rejection.code().as_bytes());
            }
        }
    }

    fn effect(&mut self, effect: &Effect) {
        match effect {
            Effect::Appended { user, useq, entry } => {
                self.number(6).number(user.placement.get()).number(user.tag as u64).number(useq.get()).entry(entry);
            }
            Effect::Trimmed { user, floor } => {
                self.number(7).number(user.placement.get()).number(user.tag as u64).number(floor.get());
            }
            Effect::Rewound { user } => {
                self.number(11).number(user.placement.get()).number(user.tag as u64);
            }
            Effect::Banned { user } => {
                self.number(50).number(user.placement.get()).number(user.tag as u64);
            }
            Effect::CellChanged => {
                self.number(8);
            }
            // This effect follows from the command, and its load is a measurement, not an outcome.
            Effect::RangeArrived { .. } => {}
            Effect::KeyringChanged => {
                self.number(9);
            }
            Effect::DeliveryPending(key) => {
                self.number(10).bytes(&key.0);
            }
            Effect::PushPending { user } => {
                self.number(12).number(user.placement.get()).number(user.tag as u64);
            }
            // The time is part of the reply.
            Effect::Revoked { user, device, .. } => {
                self.number(19).number(user.placement.get()).number(user.tag as u64);
                self.bytes(device.as_ref().map_or("", |device| device.as_str()).as_bytes());
            }
            Effect::RoomChanged(conversation) => {
                self.number(90).bytes(&conversation.to_bytes());
            }
            Effect::AudienceChanged { user } => {
                self.number(20).number(user.placement.get()).number(user.tag as u64);
            }
        }
    }

    fn entry(&mut self, entry: &MailboxEntry) {
        self.number(entry.at.as_millis());
        match &entry.kind {
            MailboxKind::Conversation { conversation, with } => {
                self.number(1).bytes(&conversation.to_bytes()).bytes(with.as_str().as_bytes());
            }
            MailboxKind::Message { conversation, message } => {
                self.number(2).bytes(&conversation.to_bytes()).number(message.cseq.get()).number(message.eseq.get());
                self.number(message.ts.as_millis())
                    .number(message.revision.into())
                    .bytes(message.sender.as_str().as_bytes());
                self.bytes(&message.mid.map_or([0; 16], |mid| mid.as_u128().to_be_bytes()));
                self.bytes(message.body.as_ref().map_or(&[], |body| body.as_bytes()));
                self.number(message.re.unwrap_or_default().get()).number(message.reactions.len() as u64);
                for (user, reaction) in &message.reactions {
                    self.bytes(user.as_str().as_bytes()).bytes(reaction.as_str().as_bytes());
                }
                self.number(message.exp.unwrap_or_default().as_millis());
                if message.flags.system {
                    self.number(1);
                }
            }
            MailboxKind::Read { conversation, user, upto } => {
                self.number(3).bytes(&conversation.to_bytes()).bytes(user.as_str().as_bytes()).number(upto.get());
            }
            MailboxKind::Delivered { conversation, user, upto } => {
                self.number(4).bytes(&conversation.to_bytes()).bytes(user.as_str().as_bytes()).number(upto.get());
            }
            MailboxKind::Group { conversation, name, members, head, ttl } => {
                self.number(5).bytes(&conversation.to_bytes()).bytes(name.as_bytes()).number((*members).into());
                self.number(head.get()).number(ttl.map_or(0, Ttl::as_millis));
            }
            MailboxKind::Member { conversation, user, change, role, by, ts } => {
                self.number(6).bytes(&conversation.to_bytes()).bytes(user.as_str().as_bytes());
                self.number(*change as u64).number(role.map_or(9, |role| role as u64));
                self.bytes(by.as_str().as_bytes()).number(ts.as_millis());
            }
            MailboxKind::Head { conversation, cseq, eseq } => {
                self.number(7).bytes(&conversation.to_bytes()).number(cseq.get()).number(eseq.get());
            }
            MailboxKind::Amended { conversation, cseq, revision, ts, amendment, exp } => {
                self.number(8).bytes(&conversation.to_bytes()).number(cseq.get());
                self.number((*revision).into()).number(ts.as_millis()).number(exp.unwrap_or_default().as_millis());
                match amendment {
                    Amendment::Edited(body) => self.number(1).bytes(body.as_bytes()),
                    Amendment::Deleted => self.number(2),
                    Amendment::Annotated(_) | Amendment::Counted { .. } => {
                        self.bytes(&postcard::to_vec(amendment).expect("writing to memory cannot fail"))
                    }
                    Amendment::Reacted { user, reaction, on } => {
                        self.number(3).bytes(user.as_str().as_bytes()).bytes(reaction.as_str().as_bytes());
                        self.number((*on).into())
                    }
                };
            }
            MailboxKind::Blocked { user, on } => {
                self.number(9).bytes(user.as_str().as_bytes()).number((*on).into());
            }
            MailboxKind::Hidden { conversation, cseq } => {
                self.number(10).bytes(&conversation.to_bytes()).number(cseq.get());
            }
            MailboxKind::Arranged { conversation, mute_until, archived } => {
                self.number(11).bytes(&conversation.to_bytes());
                self.number(mute_until.as_millis()).number((*archived).into());
            }
            MailboxKind::Timer { conversation, ttl, by, ts } => {
                self.number(12).bytes(&conversation.to_bytes()).number(ttl.map_or(0, Ttl::as_millis));
                self.bytes(by.as_str().as_bytes()).number(ts.as_millis());
            }
            MailboxKind::AudienceChanged { to } => {
                self.number(13).number(*to as u64);
            }
            MailboxKind::WithData { .. }
            | MailboxKind::GroupDeleted { .. }
            | MailboxKind::WithDetails { .. }
            | MailboxKind::Summary { .. }
            | MailboxKind::Marked { .. } => {
                self.number(15).bytes(&postcard::to_vec(&entry.kind).expect("writing to memory cannot fail"));
            }
            // Its stored form never changes.
            MailboxKind::Notice(notice) => {
                self.number(14).bytes(&postcard::to_vec(notice).expect("writing to memory cannot fail"));
            }
        }
    }
}
