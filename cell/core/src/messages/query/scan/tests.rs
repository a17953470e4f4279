//! A search equals a filter over the reader's history, whatever has happened to the conversation.

use std::time::Duration;

use cell_types::{GroupHistory, KeepDays, MemberChange, MessageId, Ttl};
use proptest::prelude::*;
use serde_json::{Value, json};

use super::*;
use crate::Command;
use crate::cell::stored::Setting;
use crate::messages::view::HistoryPage;
use crate::record::*;
use crate::tests::test_cell::*;

const USERS: [&str; 3] = ["alice", "bob", "carol"];
const WORDS: [&str; 4] = ["Red", "green", "BLUE", "Grün"];
const ALL: Span = Span { newest: Cseq::new(u64::MAX), after: Cseq::ZERO, work: u32::MAX };
const UNLIMITED: PageLimits = PageLimits { count: u32::MAX, bytes: u32::MAX };

#[derive(Debug, Clone)]
enum Step {
    Send { body: String, re: Option<u64>, times: usize },
    Edit(u64, String),
    Delete(u64),
    Hide(u64),
    Clear(u64),
    Timer(Option<u64>),
    Hours(u64),
    Add,
    Leave,
    Sweep,
    Checkpoint,
}

#[derive(Debug, Clone)]
struct Filter {
    terms: Vec<&'static str>,
    from: Option<&'static str>,
    mentions: Option<&'static str>,
    re: Option<u64>,
}

fn user_name() -> impl Strategy<Value = &'static str> {
    prop::sample::select(&USERS[..])
}

fn json_body() -> impl Strategy<Value = String> {
    (prop::sample::subsequence(&WORDS[..], 0..4), user_name(), 0..6).prop_map(|(words, user, shape)| {
        let text = words.join(" ");
        match shape {
            0 => json!([text, user]),
            1 => json!({ "note": text, "mentions": [user] }),
            2 | 3 => json!({ "text": text, "mentions": [1, user] }),
            _ => json!(text),
        }
        .to_string()
    })
}

fn step() -> impl Strategy<Value = Step> {
    let cseq = || 1..40_u64;
    prop_oneof![
        10 => (json_body(), prop::option::weighted(0.3, 1..3_u64), 1..6_usize)
            .prop_map(|(body, re, times)| Step::Send { body, re, times }),
        4 => (cseq(), json_body()).prop_map(|(cseq, body)| Step::Edit(cseq, body)),
        3 => cseq().prop_map(Step::Delete),
        3 => cseq().prop_map(Step::Hide),
        1 => (1..12_u64).prop_map(Step::Clear),
        1 => prop::option::of(1..600_u64).prop_map(Step::Timer),
        2 => (0..600_u64).prop_map(Step::Hours),
        2 => Just(Step::Add),
        1 => Just(Step::Leave),
        1 => Just(Step::Sweep),
        4 => Just(Step::Checkpoint),
    ]
}

fn filter() -> impl Strategy<Value = Filter> {
    let terms = prop::sample::subsequence(vec!["red", "EE", "blue", "GRÜ"], 0..3);
    let maybe = || prop::option::weighted(0.25, user_name());
    (terms, maybe(), maybe(), prop::option::weighted(0.2, 1..3_u64)).prop_map(|(terms, from, mentions, re)| Filter {
        terms,
        from,
        mentions,
        re,
    })
}

impl Filter {
    fn matcher(&self) -> Matcher {
        let matcher = Matcher::of_terms(self.terms.iter().copied()).replying_to(self.re.map(Cseq::new));
        matcher.sent_by(self.from.map(user)).mentioning(self.mentions.map(user))
    }

    /// The specification, with none of the search's code.
    fn accepts(&self, message: &Message) -> bool {
        let Some(body) = &message.body else { return false };
        let body: Value = serde_json::from_slice(body.as_bytes()).unwrap();
        let text = body.as_str().or(body["text"].as_str()).unwrap_or_default().to_lowercase();
        self.terms.iter().all(|term| text.contains(&term.to_lowercase()))
            && self.from.is_none_or(|from| message.sender.as_str() == from)
            && self
                .mentions
                .is_none_or(|user| body["mentions"].as_array().is_some_and(|all| all.contains(&user.into())))
            && self.re.is_none_or(|re| message.re == Some(Cseq::new(re)))
    }
}

/// Many steps are refused, such as an edit of another user's message.
fn perform(cell: &mut TestCell, conversation: ConversationId, name: &str, step: Step) {
    let (by, mid) = (user(name), cell.message(name, name, "").mid);
    let amend = |cseq, change| client(user(name), Amend::new(conversation, Cseq::new(cseq), change)).into();
    let command: Command = match step {
        Step::Send { body, re, times } => {
            for _ in 0..times {
                let (to, re) = (Recipient::Conversation(conversation), re.map(Cseq::new));
                let send = Sending { to, re, ..cell.message(name, name, &body) };
                cell.apply(Command::from(send));
            }
            return;
        }
        Step::Edit(cseq, text) => amend(cseq, AmendKind::Edit { mid, body: body(&text) }),
        Step::Delete(cseq) => amend(cseq, AmendKind::Delete),
        Step::Hide(cseq) => Command::from(client(by, Hide::new(conversation, Cseq::new(cseq)))),
        Step::Clear(upto) => Command::from(client(by, Clear::new(conversation, Cseq::new(upto)))),
        Step::Timer(hours) => {
            let ttl = hours.map(|hours| Ttl::try_from(hours * 3_600_000).unwrap());
            Command::from(client(by, SetTimer::new(conversation, ttl)))
        }
        Step::Hours(hours) => {
            cell.wait(Duration::from_secs(3600 * hours));
            // Log time advances, and expired bodies are still stored.
            return drop(cell.send("dave", "dave", "1"));
        }
        Step::Add => members("alice", conversation, MemberChange::Add, &[name]).into(),
        Step::Leave => members(name, conversation, MemberChange::Leave, &[name]).into(),
        Step::Sweep => return cell.sweep(),
        Step::Checkpoint => return cell.checkpoint(),
    };
    cell.apply(command);
}

/// Without `history`, the direct conversation of Alice and Bob.
fn conversation(history: Option<GroupHistory>) -> (TestCell, ConversationId) {
    let mut cell = TestCell::at_newest_level();
    let keep = KeepDays::try_from(40).unwrap().as_millis();
    cell.apply(Command::ChangeSetting(Setting::DirectKeepMillis(keep)));
    cell.apply(Command::ChangeSetting(Setting::GroupKeepMillis(keep)));
    cell.send("alice", "bob", r#""red""#);
    let Some(history) = history else { return (cell, direct("alice", "bob")) };
    let (maker, mid) = (user("alice"), MessageId::from_u128(1));
    let id = ConversationId::group(&maker, mid);
    cell.apply(client(maker, MakeGroup::new(mid, "g".into(), history, vec![user("bob")])));
    (cell, id)
}

/// Follows `next` to the end.
fn search(
    state: &State,
    (reader, id): (Option<&UserId>, ConversationId),
    matcher: &Matcher,
    (mut span, limits): (Span, PageLimits),
) -> Result<Vec<Message>, Rejection> {
    let mut all = Vec::new();
    loop {
        let result = state.scan(reader, id, span).unwrap()?.find(matcher, limits, ScanResult::default()).unwrap().0;
        assert!(result.messages.len() <= limits.count as usize && result.work <= span.work);
        assert!(result.messages.len() <= 1 || result.bytes <= limits.bytes);
        all.extend(result.messages);
        let Some(next) = result.next else { return Ok(all) };
        assert!(next < span.newest, "every page makes progress");
        span.newest = next;
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn a_search_equals_a_filter_over_the_readers_history(
        history in prop::sample::select(vec![None, Some(GroupHistory::Join), Some(GroupHistory::All)]),
        steps in prop::collection::vec((user_name(), step()), 1..70),
        filters in prop::collection::vec(filter(), 6),
        (work, count, bytes) in (1..40_u32, 1..8_u32, 0..3_000_u32),
    ) {
        let (mut cell, id) = conversation(history);
        steps.into_iter().for_each(|(name, step)| perform(&mut cell, id, name, step));
        let limits = (Span { work, ..ALL }, PageLimits { count, bytes });
        for reader in USERS.map(|name| Some(user(name))).into_iter().chain([None]) {
            let shown = match &reader {
                Some(user) => cell.state.history(user, id, HistoryPage::Newest, usize::MAX, usize::MAX),
                None => cell.state.retained_history(id, HistoryPage::Newest, usize::MAX, usize::MAX),
            };
            let shown = shown.unwrap().map(|page| page.messages);
            for filter in &filters {
                let accepted = |all: Vec<Message>| all.into_iter().rev().filter(|one| filter.accepts(one)).collect();
                let result = search(&cell.state, (reader.as_ref(), id), &filter.matcher(), limits);
                prop_assert_eq!(result, shown.clone().map(accepted), "{:?} searches {:?}", reader, filter);
            }
        }
    }
}

#[test]
fn a_scan_is_unaffected_by_what_is_applied_after_it_began() {
    let (mut cell, id) = (TestCell::new(), direct("alice", "bob"));
    for _ in 0..3 {
        cell.checkpoint();
        cell.send_many("alice", "bob", 20);
    }
    let scan = cell.state.scan(None, id, ALL).unwrap().unwrap();
    for cseq in [1, 30, 60] {
        perform(&mut cell, id, "alice", Step::Delete(cseq));
        cell.checkpoint();
    }
    let count = |scan: Scan| scan.find(&Matcher::default(), UNLIMITED, ScanResult::default()).unwrap().0.messages.len();
    assert_eq!([scan, cell.state.scan(None, id, ALL).unwrap().unwrap()].map(count), [60, 57]);
}

#[test]
fn long_bodies_use_up_the_work_sooner() {
    let (mut cell, id) = (TestCell::new(), direct("alice", "bob"));
    for _ in 0..10 {
        cell.send("alice", "bob", &"1".repeat(99 * BYTES_PER_WORK));
    }
    let scan = cell.state.scan(None, id, Span { work: 250, ..ALL }).unwrap().unwrap();
    let result = scan.find(&Matcher::of_terms(["x"]), UNLIMITED, ScanResult::default()).unwrap().0;
    assert_eq!(result, ScanResult { next: Some(Cseq::new(7)), work: 300, ..ScanResult::default() });
}

#[test]
fn an_old_thread_is_read_without_the_messages_between_its_replies() {
    let mut cell = TestCell::at_newest_level();
    for _ in 0..4 {
        cell.send_many("alice", "bob", 500);
        let reply = Sending { re: Some(Cseq::new(1)), ..cell.message("bob", "alice", "a reply") };
        cell.apply(Command::from(reply));
    }
    let (matcher, id) = (Matcher::of_terms([]).replying_to(Some(Cseq::new(1))), direct("alice", "bob"));
    let all =
        cell.state.scan(None, id, ALL).unwrap().unwrap().find(&matcher, UNLIMITED, ScanResult::default()).unwrap().0;
    let find = |newest, count| {
        let scan = cell.state.scan_replies(None, id, Span { newest, work: 100, ..ALL }, Cseq::new(1)).unwrap().unwrap();
        scan.find(&matcher, PageLimits { count, ..UNLIMITED }, ScanResult::default()).unwrap().0
    };
    let first = find(ALL.newest, 3);
    let rest = find(first.next.unwrap(), 3);
    assert_eq!((all.messages.len(), rest.next), (4, None));
    assert_eq!([first.messages, rest.messages].concat(), all.messages);
}
