//! What the rows hold, one file per kind. The kinds' numbers and the order of fields are the storage format.

mod account;
mod bucket;
mod conversation;
mod derived;
mod event;
mod expiry;
mod file;
mod group;
mod group_details;
mod head_broadcast;
mod long_body;
mod mailbox;
mod member;
mod member_settings;
mod message;
mod message_ref;
mod outbox;
mod outsider;
mod pending;
mod push;
mod receipt;
mod restrictions;
mod signing_key;
mod uncounted;
mod user;
mod withdrawal;

pub(crate) use account::{Ban, BanKey, Erasure, ErasureKey, ProfileKey, PushOwner, PushOwnerKey};
pub(crate) use bucket::{Bucket, BucketEntry, BucketKey};
pub(crate) use conversation::{Conversation, Floor, Pinned};
pub(crate) use event::{Event, EventBlock, EventBlockKey};
pub(crate) use expiry::{Expiring, Expiry, ExpiryKey};
pub(crate) use file::{Discarded, DiscardedKey, File, FileKey, Held, Holder, HolderKey, Uploading};
pub(crate) use group::{Change, ChangeKey, Group, GroupKey, GroupMember, GroupView, GroupViewKey, RequestRecord};
pub(crate) use group_details::{Deletion, GroupDetails, GroupDetailsKey, GroupUpdate, GroupUpdateKey};
pub(crate) use head_broadcast::{HeadBroadcast, HeadBroadcastKey};
pub(crate) use long_body::{LongBody, LongBodyKey};
pub(crate) use mailbox::{MailboxBlock, MailboxBlockKey};
pub(crate) use member::{ActivityKey, Member, MemberKey, RECENTS_MAX};
pub(crate) use member_settings::{
    MemberSettings, MemberSettingsKey, PendingSettings, PendingSettingsKey, SettingsView, SettingsViewKey,
};
pub(crate) use message::{BodyHash, ERASED, MessageBlock, MessageBlockKey, Messages, NewMessage};
pub(crate) use message_ref::MessageRef;
pub(crate) use outbox::{Outbox, OutboxKey};
pub(crate) use outsider::{Outsider, OutsiderIn, OutsiderKey};
pub(crate) use pending::{Pending, PendingKey};
pub(crate) use push::{PushKey, Pushes};
pub(crate) use receipt::{DeliveredReceiptKey, PendingReceipt, ReadReceiptKey};
pub(crate) use restrictions::{Restrictions, RestrictionsKey};
pub(crate) use signing_key::SigningKeyId;
pub(crate) use uncounted::Uncounted;
pub(crate) use user::{Device, Scrub, User, Withdrawn};
pub(crate) use withdrawal::{Withdrawal, WithdrawalKey};
