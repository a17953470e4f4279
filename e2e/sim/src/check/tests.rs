//! Server misbehavior that no planted bug covers. Each test shows that a checker detects it and accepts the correct
//! behavior.

use cell_core::mailboxes::{MailboxEntry, MailboxKind, Message};
use cell_protocol::{Answer, Event, EventKind, Limits, Resume, Target, Welcome, WhyFresh};
use cell_types::{Audience, Body, Eseq, MessageId, Timestamp, Useq};

use super::*;

const NOW: Duration = Duration::ZERO;

fn client() -> ClientInfo {
    ClientInfo {
        user: "alice".parse().unwrap(),
        device: "phone".parse().unwrap(),
        app: 1,
        sets_after: true,
        connection: 1,
    }
}

fn group() -> ConversationId {
    ConversationId::group(&client().user, MessageId::from_u128(1))
}

/// Observes a `hello` with this cursor, and its `welcome`.
fn connect(check: &mut impl Check, cursor: u64, fresh: Option<WhyFresh>) -> Result<(), Violation> {
    let resume = Resume { ep: "1".into(), useq: Useq::new(cursor) };
    check.on_client(&client(), Observation::Hello { resume: Some(&resume) }, NOW)?;
    let welcome = Welcome {
        user: client().user,
        session: "s".into(),
        resume_token: String::new(),
        ep: "1".into(),
        head: Useq::new(cursor),
        fresh,
        heartbeat_ms: 1,
        limits: Limits { frame: 1, body: 1, inflight: 1, window: 1 },
        now: Timestamp::from_millis(1),
        vapid: None,
        features: None,
        vapids: Default::default(),
    };
    check.on_client(&client(), Observation::Welcome(&welcome), NOW)
}

#[test]
fn a_number_is_given_to_one_message() {
    let mut check = acked_is_durable::AckedIsDurable::default();
    let is_acked = |mid| {
        let (to, mid, body) = (Target::User(client().user), MessageId::from_u128(mid), Body::from_checked("1".into()));
        let command = &Command::Send { to, mid, body, after: None, re: None, files: Vec::new() };
        let sent =
            Answer::Sent { conversation: group(), cseq: Cseq::new(5), ts: Timestamp::from_millis(1), again: false };
        check.on_client(&client(), Observation::Response { command, sent_at: NOW, answer: Ok(&sent) }, NOW).is_ok()
    };
    assert_eq!([1, 1, 2].map(is_acked), [true, true, false]);
}

#[test]
fn only_entries_that_a_later_head_replaces_may_be_skipped() {
    let (conversation, cseq, eseq) = (group(), Cseq::new(1), Eseq::new(1));
    let head = || MailboxKind::Head { conversation, cseq, eseq };
    let may_skip = |first| {
        let mut check = seen_once::SeenOnce::default();
        connect(&mut check, 0, None).unwrap();
        let event = Event { useq: Useq::new(2), covers: 2, kind: EventKind::Head { conversation, cseq, eseq } };
        check.on_client(&client(), Observation::Event(&event), NOW).unwrap();
        let entry = |(useq, kind)| (Useq::new(useq), Arc::new(MailboxEntry { at: Timestamp::from_millis(1), kind }));
        let mailbox = Mailbox { floor: Useq::ZERO, entries: [(1, first), (2, head())].map(entry).into() };
        check.finish(&Truth { mailboxes: [(client().user, mailbox)].into(), ..Truth::default() }).is_ok()
    };
    assert_eq!([head(), MailboxKind::AudienceChanged { to: Audience::Everybody }].map(may_skip), [true, false]);
}

#[test]
fn a_cursor_is_refused_only_below_the_floor() {
    let may_refuse = |(cursor, why)| {
        let mut check = mailbox_continuity::MailboxContinuity::default();
        let bounds = MailboxBounds { floor: Useq::new(5), head: Useq::new(9), devices: Vec::new() };
        let at = Applied { replica: Slot { cell: 0, number: 0 }, index: 1 };
        check.on_mailbox(at, Epoch::new(1), &client().user, &bounds).unwrap();
        connect(&mut check, cursor, Some(why)).and_then(|()| check.finish(&Truth::default())).is_ok()
    };
    let refusals = [(4, WhyFresh::Trimmed), (5, WhyFresh::Trimmed), (4, WhyFresh::New)];
    assert_eq!(refusals.map(may_refuse), [true, false, false]);
}

/// A state in which Alice is a member of this conversation and has its three messages in her mailbox.
fn three_messages(conversation: ConversationId) -> Truth {
    let (user, at) = (client().user, Timestamp::from_millis(1));
    let message = |number| Message {
        cseq: Cseq::new(number),
        eseq: Eseq::new(number),
        sender: user.clone(),
        mid: None,
        ts: at,
        body: None,
        flags: Default::default(),
        revision: 0,
        re: None,
        reactions: Vec::new(),
        exp: None,
    };
    let entry = |number| {
        let kind = MailboxKind::Message { conversation, message: message(number) };
        (Useq::new(number), Arc::new(MailboxEntry { at, kind }))
    };
    let mailbox = Mailbox { floor: Useq::ZERO, entries: [1, 2, 3].map(entry).into() };
    let known = truth::Conversation { members: [user.clone()].into(), messages: [1, 2, 3].map(message).into() };
    Truth { mailboxes: [(user, mailbox)].into(), conversations: [(conversation, known)].into(), ..Truth::default() }
}

#[test]
fn a_page_has_every_message_up_to_its_continuation() {
    let first_missing = |(upto, got): (u64, &[u64])| {
        let got = got.iter().copied().map(Cseq::new).collect();
        let pull = nothing_skipped::Pull { conversation: group(), after: Eseq::new(1), upto: Eseq::new(upto), got };
        pull.first_missing(&client().user, &three_messages(group())).map(Cseq::get)
    };
    assert_eq!([(2, &[2][..]), (3, &[2, 3]), (3, &[2]), (3, &[3])].map(first_missing), [None, None, Some(3), Some(2)]);
}

#[test]
fn a_snapshot_has_every_entry_up_to_its_position() {
    let direct = ConversationId::direct(&client().user, &client().user);
    let first_missing = |(head, is_complete): (Option<u64>, bool)| {
        let heads = head.map(|head| (direct, Cseq::new(head))).into_iter().collect();
        let start = nothing_skipped::SnapshotHeads { at: Useq::new(2), heads, is_complete };
        start.first_missing(&client().user, &three_messages(direct)).map(Useq::get)
    };
    let cases = [(Some(2), true), (None, false), (Some(1), true), (None, true)];
    assert_eq!(cases.map(first_missing), [None, None, Some(2), Some(1)]);
}

#[test]
fn a_removal_that_was_answered_holds_unless_an_add_may_have_come_after_it() {
    let may_stay = |is_add_answered: bool| {
        let mut check = members_as_requested::MembersAsRequested::default();
        let (conversation, users) = (|| Ok(group()), || vec![client().user]);
        let add = Command::AddMembers { mid: MessageId::from_u128(2), conversation: conversation(), users: users() };
        let remove =
            Command::RemoveMembers { mid: MessageId::from_u128(3), conversation: conversation(), users: users() };
        for (second, command, is_answered) in [(1, &add, is_add_answered), (2, &remove, true)] {
            let now = Duration::from_secs(second);
            check.on_client(&client(), Observation::Request { command }, now).unwrap();
            if is_answered {
                check
                    .on_client(
                        &client(),
                        Observation::Response { command, sent_at: now, answer: Ok(&Answer::Done) },
                        now,
                    )
                    .unwrap();
            }
        }
        check.finish(&three_messages(group())).is_ok()
    };
    assert_eq!([false, true].map(may_stay), [true, false]);
}
