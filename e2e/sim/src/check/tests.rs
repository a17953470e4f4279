//! Lies of a server that no planted bug tells: each is seen, and the truth beside it passes.

use cell_core::view::{MailboxEntry, MailboxKind};
use cell_protocol::{Answer, Event, EventKind, Limits, Resume, Target, Welcome, WhyFresh};
use cell_types::{Audience, Body, Eseq, MessageId, Timestamp, Useq};

use super::*;

const NOW: Duration = Duration::ZERO;

fn who() -> Who {
    Who { user: "alice".parse().unwrap(), device: "phone".parse().unwrap(), app: 1, says_after: true, connection: 1 }
}

fn group() -> ConversationId {
    ConversationId::group(&who().user, MessageId::from_u128(1))
}

/// A hello with this cursor, and its answer.
fn comes(check: &mut impl Check, cursor: u64, fresh: Option<WhyFresh>) -> Result<(), Violation> {
    let resume = Resume { ep: "1".into(), useq: Useq::new(cursor) };
    check.client(&who(), Seen::Hello { resume: Some(&resume) }, NOW)?;
    let welcome = Welcome {
        user: who().user,
        session: "s".into(),
        resume_token: String::new(),
        ep: "1".into(),
        head: Useq::new(cursor),
        fresh,
        heartbeat_ms: 1,
        limits: Limits { frame: 1, body: 1, inflight: 1, window: 1 },
        now: Timestamp::from_millis(1),
        vapid: None,
    };
    check.client(&who(), Seen::Welcome(&welcome), NOW)
}

#[test]
fn a_number_is_given_to_one_message() {
    let mut check = acked_is_durable::AckedIsDurable::default();
    let is_acked = |mid| {
        let (to, mid, body) = (Target::User(who().user), MessageId::from_u128(mid), Body::from_checked("1".into()));
        let command = &Command::Send { to, mid, body, after: None, re: None };
        let sent =
            Answer::Sent { conversation: group(), cseq: Cseq::new(5), ts: Timestamp::from_millis(1), again: false };
        check.client(&who(), Seen::Answered { command, asked: NOW, answer: Ok(&sent) }, NOW).is_ok()
    };
    assert_eq!([1, 1, 2].map(is_acked), [true, true, false]);
}

#[test]
fn only_what_a_later_head_replaces_is_skipped() {
    let (conversation, cseq, eseq) = (group(), Cseq::new(1), Eseq::new(1));
    let head = || MailboxKind::Head { conversation, cseq, eseq };
    let may_skip = |first| {
        let mut check = seen_once::SeenOnce::default();
        comes(&mut check, 0, None).unwrap();
        let event = Event { useq: Useq::new(2), covers: 2, kind: EventKind::Head { conversation, cseq, eseq } };
        check.client(&who(), Seen::Event(&event), NOW).unwrap();
        let entry = |(useq, kind)| (Useq::new(useq), Arc::new(MailboxEntry { at: Timestamp::from_millis(1), kind }));
        let mailbox = Mailbox { floor: Useq::ZERO, entries: [(1, first), (2, head())].map(entry).into() };
        check.end(&Truth { mailboxes: [(who().user, mailbox)].into(), ..Truth::default() }).is_ok()
    };
    assert_eq!([head(), MailboxKind::Shown { to: Audience::Everybody }].map(may_skip), [true, false]);
}

#[test]
fn a_cursor_is_refused_only_below_the_floor() {
    let may_refuse = |(cursor, why)| {
        let mut check = mailbox_goes_on::MailboxGoesOn::default();
        let bounds = MailboxBounds { floor: Useq::new(5), head: Useq::new(9), devices: Vec::new() };
        let at = Applied { replica: Slot { cell: 0, number: 0 }, index: 1 };
        check.mailbox(at, Epoch::new(1), &who().user, &bounds).unwrap();
        comes(&mut check, cursor, Some(why)).and_then(|()| check.end(&Truth::default())).is_ok()
    };
    let refusals = [(4, WhyFresh::Trimmed), (5, WhyFresh::Trimmed), (4, WhyFresh::New)];
    assert_eq!(refusals.map(may_refuse), [true, false, false]);
}
