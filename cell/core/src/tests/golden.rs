//! Golden vectors of everything that is stored: a change here means that older stores and logs cannot be read.
//!
//! `golden.txt` holds one line per example. A new kind adds a line; an existing line never changes.

use std::fmt::Debug;
use std::sync::Arc;

use bytes::Bytes;
use cell_store::Entity;
use cell_store::codec::{self, Row};
use cell_store::key::hex;
use cell_store::sizes::SizesRow;
use cell_types::*;

use crate::cell::row::cell::Cell;
use crate::cell::row::signing_key::SigningKeyId;
use crate::cell::stored::{Identity, Registered, Setting, SigningKey};
use crate::groups::row::group::{ChangeKey, Group, GroupKey, GroupView, GroupViewKey, MemberEvent, RequestRecord};
use crate::groups::row::head_broadcast::{HeadBroadcast, HeadBroadcastKey};
use crate::mailboxes::row::long_body::{LongBody, LongBodyKey};
use crate::mailboxes::row::mailbox::{MailboxBlock, MailboxBlockKey};
use crate::mailboxes::row::member::{ActivityKey, Member, MemberKey};
use crate::mailboxes::row::outbox::{Outbox, OutboxKey};
use crate::mailboxes::row::receipt::{DeliveredReceiptKey, PendingReceipt, ReadReceiptKey};
use crate::mailboxes::row::uncounted::Uncounted;
use crate::mailboxes::row::withdrawal::{Withdrawal, WithdrawalKey};
use crate::mailboxes::stored::{Amendment, Lineage, MailboxEntry, MailboxKind, Message};
use crate::messages::extras::MessageFlags;
use crate::messages::row::bucket::{Bucket, BucketEntry, BucketKey};
use crate::messages::row::conversation::{Conversation, Pinned};
use crate::messages::row::event::{Event, EventBlock, EventBlockKey};
use crate::messages::row::message::{MessageBlock, MessageBlockKey};
use crate::ranges::digest::RangeDigest;
use crate::ranges::transfer::{CopyProgress, Leftover, Outgoing, Transfers};
use crate::record::*;
use crate::removal::row::expiry::{Expiry, ExpiryKey};
use crate::state::key::{ChatEntity, RowKey};
use crate::state::position::Position;
use crate::tests::test_cell::{START, body, direct, position, user};
use crate::users::row::member_settings::{
    MemberSettings, MemberSettingsKey, PendingSettings, SettingsView, SettingsViewKey,
};
use crate::users::row::push::{PushKey, Pushes};
use crate::users::row::user::{Device, Scrub, User, Withdrawn};
use crate::users::stored::{DeadPush, PushDevice};
use crate::{Batch, Command, HiddenMessages};

const GOLDEN: &str = include_str!("golden.txt");

/// Collects `name: hex` lines.
#[derive(Default)]
pub(super) struct Lines(pub(super) Vec<String>);

impl Lines {
    fn line(&mut self, name: &str, bytes: &[u8]) {
        self.0.push(format!("{name}: {}", hex(bytes)));
    }

    pub(super) fn command(&mut self, command: Command, level: Level) {
        let name = format!("{command:?}");
        assert_eq!(command.level(), level, "{name}");
        let batch = Batch { stamp: START, commands: vec![command] };
        let bytes = batch.encode(Level::OLDEST);
        assert_eq!(Batch::decode(&bytes).unwrap(), batch);
        self.line(&format!("record {}", name.split('(').next().unwrap()), &bytes);
    }

    pub(super) fn row<K: RowKey + Debug, R: Row + PartialEq + Debug>(&mut self, key: K, row: R) {
        let bytes = key.to_bytes();
        assert_eq!(K::from_bytes(bytes.as_slice()), Some(key));
        self.line(&format!("{} key", R::NAME), bytes.as_slice());
        self.value(bytes.as_slice(), row);
    }

    fn value<R: Row + PartialEq + Debug>(&mut self, key: &[u8], row: R) {
        let mut value = Vec::new();
        codec::encode(key, &row, &mut value);
        assert_eq!(codec::decode::<R>(key, &value).unwrap(), row);
        self.line(&format!("{} row", R::NAME), &value);
    }
}

/// The command of a line that holds a log entry.
pub(super) fn stored_command(line: &str) -> Option<Command> {
    let entry = line.rsplit(' ').next().filter(|last| last.starts_with("0180d8c1a28c3401"))?;
    let bytes: Vec<_> =
        (0..entry.len()).step_by(2).map(|at| u8::from_str_radix(&entry[at..at + 2], 16).unwrap()).collect();
    Batch::decode(&bytes).unwrap().commands.pop()
}

/// Leaves out the lines of frozen commands, which `golden_commands.rs` checks.
pub(super) fn assert_golden(lines: &[String], golden: &str) {
    let is_frozen = |line: &&str| {
        matches!(stored_command(line), Some(Command::Change(_) | Command::CompleteFile(_) | Command::ForgetFiles(_)))
    };
    assert!(golden.lines().filter(|line| !is_frozen(line)).eq(lines), "stored formats changed:\n{}", lines.join("\n"));
}

#[test]
fn stored_formats_match_their_golden_vectors() {
    let mut lines = Lines::default();
    user_rows(&mut lines);
    conversation_rows(&mut lines);
    lines.row(SigningKeyId(3), SigningKey { id: 3, secret: [1; 32], public: [2; 32], from: START, until: START });
    cell_rows(&mut lines);
    commands().into_iter().for_each(|command| lines.command(command, Level::INITIAL));
    rows_of_many_cells(&mut lines);
    lines.value(&[0x12], SizesRow([(0x1234, 300), (0x12ff, 1)].into()));
    let (rejoined_after, first_head) = (Useq::new(7), Some((Cseq::new(5), Eseq::new(6))));
    lines.value(&[6], GroupView { rejoined_after, first_head, ..GroupView::new("trip".to_owned(), 300) });
    withdrawals(&mut lines);
    let scrub = Some(Scrub { covers: 70, next_block: 300 });
    lines.row(user("bob").key(), User { scrub, ..User::new(user("bob"), HistoryEpoch::new(1)) });
    lines.row(LongBodyKey { user: user("bob").key(), useq: Useq::new(300) }, LongBody(body("long")));
    second_level(&mut lines);
    third_level(&mut lines);
    assert_golden(&lines.0, GOLDEN);
}

#[test]
fn a_record_of_a_newer_format_or_with_a_tail_is_refused() {
    let mut bytes = Batch { stamp: START, commands: Vec::new() }.encode(Level::NEWEST).to_vec();
    bytes.push(0);
    assert!(matches!(Batch::decode(&bytes), Err(crate::Error::Unknown(_))));
    bytes[0] = 2;
    assert!(matches!(Batch::decode(&bytes), Err(crate::Error::NewerFormat { found: 2, known: 1 })));
    assert!(Batch::decode(&[]).is_err());
}

fn second_level(lines: &mut Lines) {
    let (by, conv, cseq) = (user("alice"), direct("alice", "bob"), Cseq::new(5));
    let name = "trip".to_owned();
    let notices = [
        Notice::Pin { conv, cseq, on: true, by: Some(by.clone()) },
        Notice::Rename { conv, name, by: Some(by.clone()), ts: START },
        Notice::Clear { conv, upto: cseq },
    ];
    let mut hidden = HiddenMessages::default();
    hidden.clear(cseq);
    let kind = DeliveryKind::Settings(SettingsUpdate { changed: START, with: user("bob"), blocks: false, hidden });
    let record = DeliveryRecord { conversation: conv, lineage: Lineage::FIRST, to: by.clone(), kind };
    for command in [
        ApplyDeliveries { contents: notices.clone().map(MailboxKind::Notice).into(), records: Vec::new() }.into(),
        ApplyDeliveries { contents: Vec::new(), records: vec![record] }.into(),
    ] {
        lines.command(command, Level::PINS);
    }
    let pins = vec![Pinned { cseq, exp: Some(START) }];
    lines.value(&[16], Conversation { pins, ..Conversation::of_group(Lineage::FIRST) });
    lines.value(
        &[18],
        EventBlock { events: notices.map(|notice| Event::Notice(Box::new(notice))).into(), has_runs: false },
    );
    let withdrawn = vec![(conv, cseq, Withdrawn::Cleared)];
    lines.value(&[1], User { withdrawn, ..User::new(by, HistoryEpoch::new(1)) });
}

fn third_level(lines: &mut Lines) {
    let (alice, users) = (user("alice"), vec![user("bob"), user("carl")]);
    let backlog_max = 500_000.try_into().unwrap();
    for command in
        [Command::FindBlockers(FindBlockers { user: alice.clone(), among: users }), Command::LimitBacklog(backlog_max)]
    {
        lines.command(command, Level::EXACT_COUNTS);
    }
    let mut member = Member::erased(&alice, ErasedUpto { incarnation: 0, eseq: Eseq::new(2), cseq: Cseq::new(2) });
    member.uncounted.note_deleted(Cseq::new(3));
    member.uncounted.note_expiring(Cseq::new(4), START, Timestamp::default());
    lines.value(&[3], member);
    lines.value(Cell::KEY, Cell { backlog_max: Some(backlog_max), ..Cell::default() });
}

fn message() -> Message {
    Message {
        cseq: Cseq::new(5),
        eseq: Eseq::new(6),
        sender: user("alice"),
        mid: Some(MessageId::from_u128(0x0189_0a5d_ac96_774b_bcce_b302_099a_8057)),
        ts: START,
        body: Some(body("\"hello\"")),
        flags: MessageFlags::default(),
        revision: 0,
        re: None,
        reactions: Vec::new(),
        exp: None,
    }
}

fn user_rows(lines: &mut Lines) {
    let (alice, conversation) = (user("alice").key(), direct("alice", "bob"));
    let device = Device { id: "phone".parse().unwrap(), acked: Useq::new(300), seen: START };
    let row = User {
        head: Useq::new(301),
        floor: Useq::new(17),
        first_block: 1,
        acked: Useq::new(300),
        receipted: Useq::new(299),
        devices: vec![device],
        revoked_before: START,
        revoked_devices: vec![("laptop".parse().unwrap(), START)],
        shown_to: Audience::Nobody,
        ..User::new(user("alice"), HistoryEpoch::new(1))
    };
    lines.row(alice, row);
    let kinds = [
        MailboxKind::Conversation { conversation, with: user("bob") },
        MailboxKind::Message { conversation, message: message() },
        MailboxKind::Read { conversation, user: user("bob"), upto: Cseq::new(5) },
        MailboxKind::Delivered { conversation, user: user("bob"), upto: Cseq::new(5) },
        MailboxKind::Amended {
            conversation,
            cseq: Cseq::new(5),
            revision: 1,
            ts: START,
            amendment: Amendment::Edited(body("\"hullo\"")),
            exp: Some(START),
        },
        MailboxKind::Timer { conversation, ttl: Ttl::try_from(60_000).ok(), by: user("bob"), ts: START },
    ];
    let entries = kinds.map(|kind| Arc::new(MailboxEntry { at: START, kind })).to_vec();
    lines.row(MailboxBlockKey { user: alice, block: 2 }, MailboxBlock { entries });
    let member = Member {
        incarnation: 0,
        eseq: Eseq::new(6),
        with: user("bob"),
        head: Cseq::new(5),
        read: Cseq::new(4),
        peer_read: Cseq::new(3),
        peer_delivered: Cseq::new(5),
        recents: vec![Useq::new(200), Useq::new(301)],
        has_settings_view: true,
        since: Some(Cseq::new(2)),
        ttl: None,
        has_written: true,
        uncounted: Uncounted::default(),
        details: None,
        listing: Default::default(),
        mentions: Default::default(),
    };
    lines.row(MemberKey { user: alice, conversation }, member);
    lines.row(ActivityKey::new(alice, Useq::new(301)), crate::mailboxes::row::member::Listed(conversation));
}

fn conversation_rows(lines: &mut Lines) {
    let id = direct("alice", "bob");
    let mut row = Conversation::direct(&user("alice"), &user("bob"), Lineage::FIRST);
    (row.head, row.eseq, row.entries, row.buckets) = (Cseq::new(5), Eseq::new(6), 4, 1);
    row.lineage = Lineage { incarnation: 2, eseq: Eseq::new(3), cseq: Cseq::new(2) };
    (row.participants[0].read, row.participants[1].forgotten) = (Cseq::new(4), Cseq::new(1));
    row.participants[1].since = Cseq::new(2);
    lines.row(id, row);
    let mut block = MessageBlock::default();
    block.push(Arc::new(message()), [9; 16]);
    lines.row(MessageBlockKey { conversation: id, block: 2 }, block);
    let (cseq, reaction) = (Cseq::new(5), "👍".parse().unwrap());
    let reacted = Event::Reacted { cseq, by: 1, reaction, on: true };
    let timer = Event::Timer { ttl: Ttl::try_from(60_000).ok(), by: 1, ts: START };
    let events = vec![Event::Message(cseq), Event::Revised(cseq, START), reacted, timer];
    lines.row(EventBlockKey { conversation: id, block: 2 }, EventBlock { events, has_runs: false });
    let mut bucket = Bucket::default();
    bucket.push(BucketEntry { fingerprint: 0x0102_0304, cseq: Cseq::new(5) });
    lines.row(BucketKey { conversation: id, bucket: 3 }, bucket);
    lines.row(OutboxKey { conversation: id, member: user("bob").key() }, Outbox { acked: Eseq::new(6) });
}

fn cell_rows(lines: &mut Lines) {
    let registered = Registered {
        node: NodeId::new(1),
        replica: "c0-0".parse().unwrap(),
        volume: VolumeId::new(1),
        boot: BootCount::new(2),
        retired: false,
    };
    let identity =
        Identity { cluster: "test".parse().unwrap(), cell: "c0".parse().unwrap(), incarnation: Incarnation::new(1) };
    let cell = Cell {
        identity: Some(identity),
        ranges: vec![(KeyRange::ALL, Epoch::new(1))],
        registry: vec![registered],
        next_node: NodeId::new(2),
        ..Cell::default()
    };
    lines.value(Cell::KEY, cell);
    let position = Position {
        applied: Some(position(9)),
        membership: Some((position(3), Bytes::from_static(b"members"))),
        log_time: START,
        digest: 0x0123_4567_89ab_cdef,
    };
    lines.value(Position::KEY, position);
}

fn rows_of_many_cells(lines: &mut Lines) {
    let (conversation, alice, bob) = (direct("alice", "bob"), user("alice"), user("bob"));
    let receipt = PendingReceipt { of: alice.clone(), to: bob.clone(), upto: Cseq::new(300), at: None, unmarks: false };
    lines.row(ReadReceiptKey { conversation, to: bob.key(), own: true }, receipt.clone());
    lines.row(DeliveredReceiptKey { user: alice.key(), conversation }, receipt);
    let mut group = Group::new("trip".to_owned(), GroupHistory::All, 7);
    group.add(&alice, MemberRole::Owner, (Eseq::new(1), Cseq::ZERO));
    group.remember(MessageId::from_u128(8), RequestRecord::Accepted(Timestamp::from_millis(9)));
    lines.row(GroupKey(conversation), group);
    let (change, role) = (MemberChange::Role, Some(MemberRole::Admin));
    let change = MemberEvent { user: bob, change, role, by: alice.clone(), ts: START };
    lines.row(ChangeKey { conversation, eseq: Eseq::new(300) }, change);
    lines.row(GroupViewKey { user: alice.key(), conversation }, GroupView::new("trip".to_owned(), 300));
    let outgoing = Outgoing {
        attempt: Attempt::new(300),
        range: KeyRange::ALL,
        epoch: Epoch::new(1),
        to: "c1".parse().unwrap(),
        is_frozen: true,
    };
    let leftover = Leftover { range: KeyRange::ALL, epoch: Epoch::new(1), after: vec![1] };
    let transfers = Transfers { outgoing: vec![outgoing], leftovers: vec![leftover], ..Transfers::default() };
    lines.value(Transfers::KEY, transfers);
    let device =
        PushDevice { device: "phone".parse().unwrap(), registration: registration(), notified: Useq::new(300) };
    lines.row(
        PushKey(alice.key()),
        Pushes { devices: vec![device], dead: vec![dead_push()], confirmed: Vec::new(), streamed: Default::default() },
    );
    lines.row(HeadBroadcastKey(conversation), HeadBroadcast { notified: Eseq::new(300), next: alice.key() });
    settings_rows(lines);
}

/// The rows of a member's own settings.
fn settings_rows(lines: &mut Lines) {
    let (conversation, alice) = (direct("alice", "bob"), user("alice"));
    let mut hidden = HiddenMessages::default();
    for cseq in [3, 4, 300] {
        hidden.insert(Cseq::new(cseq)).unwrap();
    }
    let key = MemberSettingsKey { conversation, member: alice.key() };
    lines.row(key, MemberSettings { of: alice.clone(), changed: START, hidden: hidden.clone() });
    lines.row(key.pending_key(), PendingSettings);
    let view = SettingsView {
        incarnation: 2,
        changed: START,
        blocked: Some(user("bob")),
        hidden,
        mute_until: START,
        archived: true,
        marked: None,
        notify: Default::default(),
    };
    lines.row(SettingsViewKey { user: alice.key(), conversation }, view);
    let kinds = [
        MailboxKind::Blocked { user: user("bob"), on: true },
        MailboxKind::Hidden { conversation, cseq: Cseq::new(5) },
        MailboxKind::Arranged { conversation, mute_until: START, archived: true },
        MailboxKind::AudienceChanged { to: Audience::Contacts },
    ];
    let entries = kinds.map(|kind| Arc::new(MailboxEntry { at: START, kind })).to_vec();
    lines.row(MailboxBlockKey { user: alice.key(), block: 3 }, MailboxBlock { entries });
    lines.row(ExpiryKey { entity: Entity::conversation(conversation), at: START, block: 2 }, Expiry);
}

fn withdrawals(lines: &mut Lines) {
    let (conversation, after, upto) = (direct("alice", "bob"), Eseq::new(5), Eseq::new(300));
    lines.row(WithdrawalKey { conversation, member: user("bob").key() }, Withdrawal { after, upto });
    let kind = DeliveryKind::Withdrawn { messages: vec![Cseq::new(4)], upto };
    let records = vec![DeliveryRecord { conversation, lineage: Lineage::FIRST, to: user("bob"), kind }];
    let batch = Batch { stamp: START, commands: vec![ApplyDeliveries { contents: Vec::new(), records }.into()] };
    lines.line("record ApplyDeliveries", &batch.encode(Level::OLDEST));
}

fn commands() -> Vec<Command> {
    let replica: ReplicaName = "c0-1".parse().unwrap();
    let (attempt, epoch, c1) = (Attempt::new(300), Epoch::new(1), "c1".parse::<CellName>().unwrap());
    let (digest, progress) = (RangeDigest { rows: 1, sum: 2 }, CopyProgress { next: 1, ..CopyProgress::default() });
    let rows = vec![(Bytes::from_static(&[1]), Some(Bytes::from_static(&[2]))), (Bytes::from_static(&[3]), None)];
    let conversation = direct("alice", "bob");
    let content = MailboxKind::Head { conversation, cseq: Cseq::new(5), eseq: Eseq::new(6) };
    let events = vec![(Eseq::new(6), 0)];
    let kind = DeliveryKind::Events { introduction: content.clone(), prev: Eseq::new(5), events };
    let record = DeliveryRecord { conversation, lineage: Lineage::FIRST, to: user("bob"), kind };
    let ack = DeviceAck { user: user("bob"), device: "phone".parse().unwrap(), acked: Useq::new(300) };
    let update = SettingsUpdate { changed: START, with: user("bob"), blocks: true, hidden: HiddenMessages::default() };
    let kind = DeliveryKind::Settings(update);
    let update = DeliveryRecord { conversation, lineage: Lineage::FIRST, to: user("alice"), kind };
    vec![
        crate::tests::test_cell::bootstrap_command(vec![(KeyRange::ALL, Epoch::new(1))]),
        Acknowledge { devices: vec![ack] }.into(),
        Sweep { from: vec![1, 2], entities_max: 300 }.into(),
        Command::ChangeSetting(Setting::DedupeKeepEntries(300)),
        Activate { level: Level::INITIAL }.into(),
        CompareDigest { index: 300, digest: 1 }.into(),
        RegisterVolume { replica, volume: VolumeId::new(1) }.into(),
        ReportBoot { node: NodeId::new(1), boot: BootCount::new(2) }.into(),
        RetireNode { node: NodeId::new(1) }.into(),
        Command::AddSigningKey(SigningKey { id: 3, secret: [1; 32], public: [2; 32], from: START, until: START }),
        Command::RetireSigningKey(RetireSigningKey { id: 3 }),
        SplitRange { at: PlacementKey::new(300) }.into(),
        MergeRanges { at: PlacementKey::new(300) }.into(),
        StartMove { range: KeyRange::ALL, to: c1.clone() }.into(),
        NoteCopied { attempt, as_of: 301 }.into(),
        FreezeRange { attempt }.into(),
        AbortMove { attempt, is_refused: true }.into(),
        ReleaseRange { attempt }.into(),
        ForgetRows { range: KeyRange::ALL, epoch, rows_max: 300 }.into(),
        OfferRange { source: c1.clone(), attempt, range: KeyRange::ALL, epoch, term: 2 }.into(),
        StageRows { source: c1.clone(), attempt, term: 2, rows, progress: progress.clone() }.into(),
        InstallRange {
            source: c1.clone(),
            attempt,
            range: KeyRange::ALL,
            epoch,
            term: 2,
            digest,
            log_time: START,
            load: 300,
        }
        .into(),
        RefuseRange { source: c1, attempt, range: KeyRange::ALL, epoch }.into(),
        Command::Decommission,
        ApplyDeliveries { contents: vec![content.clone()], records: vec![record] }.into(),
        AckDeliveries { acked: vec![(crate::BacklogKey([1, 2].into()), 300)] }.into(),
        BroadcastHead { conversation }.into(),
        SettlePushes {
            pushes: vec![SettledPush {
                user: user("bob"),
                device: "phone".parse().unwrap(),
                upto: Useq::new(300),
                invalid_token: Some("token".into()),
                dead: vec![dead_push()],
            }],
        }
        .into(),
        ApplyDeliveries { contents: Vec::new(), records: vec![update] }.into(),
        Command::RemoveExpired,
    ]
}

fn registration() -> PushRegistration {
    let quiet = Some(QuietHours { from_min: 1_320, to_min: 420 });
    PushRegistration { provider: "fcm".into(), token: "token".into(), shows_text: true, quiet, app: None, zone: None }
}

fn dead_push() -> DeadPush {
    let (device, conversation) = ("phone".parse().unwrap(), direct("alice", "bob"));
    DeadPush { device, conversation, useq: Useq::new(300), at: START, reason: "gone".into() }
}
