//! Sealed history that cannot be read, and commands that are not worth a thaw.

use super::*;
use crate::cold::Thawing;
use crate::messages::row::message::MessageBlock;
use crate::record::*;
use crate::tests::changes::*;

/// Alice's 640 sealed messages, and three that are hot.
fn sealed() -> Sealing {
    let mut sealing = Sealing::with((1..=643).map(|number| format!("secret {number}")));
    sealing.seal();
    sealing
}

fn react(cseq: u64, on: bool) -> Change {
    let change = AmendKind::React { reaction: "+1".parse().unwrap(), on };
    client(user("bob"), Amend::new(direct("alice", "bob"), Cseq::new(cseq), change))
}

fn bodies(history: &History) -> usize {
    history.messages.iter().filter(|message| message.body.is_some()).count()
}

#[test]
fn a_page_ends_before_an_unreadable_frame_and_a_search_says_that_it_has_skipped_it() {
    let (state, id) = (sealed().cell.state, direct("alice", "bob"));
    let page = |page| faulted(state.history(&user("bob"), id, page, 50, usize::MAX)).unwrap();
    let _marks: Vec<_> = page(HistoryPage::Newest).unwrap_err().fetches.iter().map(|it| it.mark_unreadable()).collect();

    let newest = page(HistoryPage::Newest).unwrap().unwrap();
    assert_eq!((bodies(&newest), newest.more_before), (3, true));
    assert!(page(HistoryPage::Before(Cseq::new(641))).unwrap_err().is_unreadable);
    let span = Span { newest: Cseq::new(643), after: Cseq::new(600), work: 500 };
    let limits = PageLimits { count: 50, bytes: u32::MAX };
    let scan = state.scan(None, id, span).unwrap().unwrap();
    let (found, need) = scan.find(&Matcher::of_terms(["secret"]), limits, ScanResult::default()).unwrap();
    assert_eq!((found.messages.len(), found.is_incomplete, need.is_none()), (3, true, true));
}

#[test]
fn an_erasure_needs_no_store_and_the_next_walk_finishes_it() {
    let (mut sealing, id) = (sealed(), direct("alice", "bob"));
    let erase = EraseConversation::new(user("alice"), id, Cseq::ZERO);
    let eseq = sealing.page(HistoryPage::Newest, 1).eseq.get();

    let reply = sealing.cell.apply(EraseConversation { hides_sealed: true, ..erase });

    assert!(matches!(reply, Reply::Erased(crate::Erased { next: None, messages: 3, .. })), "{reply:?}");
    assert_eq!(bodies(&sealing.page(HistoryPage::After(Cseq::ZERO), 1_000)), 0);
    assert_eq!(sealing.search(id, "secret"), [0; 0]);

    sealing.seal();
    let page = sealing.page(HistoryPage::After(Cseq::ZERO), 1_000);
    assert_eq!((bodies(&page), page.eseq.get() - eseq), (0, 643), "each deletion has its event");
    assert!(!sealing.cell.state.is_erasing_sealed(&user("alice"), id).unwrap());
    assert!(sealing.cell.state.tables.extents_in(id, 0..40).unwrap().iter().all(|extent| !extent.has_bodies));
}

#[test]
fn lost_blocks_become_placeholders_under_a_new_key() {
    let (mut sealing, id) = (sealed(), direct("alice", "bob"));
    let secret = sealing.cell.state.tables.extent_of(id, 0).unwrap().secret;
    sealing.store.clear();

    while let Some(thaw) = sealing.cell.state.thaw_lost(&crate::cold::Span { conversation: id, blocks: 0..40 }).unwrap()
    {
        assert_eq!(sealing.cell.apply(thaw), Reply::Done);
    }
    sealing.seal();

    let page = sealing.page(HistoryPage::After(Cseq::ZERO), 1_000);
    assert_eq!((page.messages.iter().filter(|message| message.flags.lost).count(), bodies(&page)), (640, 3));
    assert!(page.messages.iter().map(|message| message.cseq.get()).eq(1..=643));
    assert_ne!(sealing.cell.state.tables.extent_of(id, 0).unwrap().secret, secret);
}

#[test]
fn a_command_that_changes_nothing_is_not_worth_a_thaw() {
    let mut sealing = sealed();
    let edit = AmendKind::Edit { mid: MessageId::from_u128(1), body: body("1") };
    let mut thawing = |amend: Change| sealing.query(|state| state.thawing(&amend.clone().into()));

    assert_eq!(thawing(react(5, false)), Thawing::Needless(Reply::Amended { revision: 0 }));
    assert_eq!(
        thawing(client(user("bob"), Amend::new(direct("alice", "bob"), Cseq::new(5), edit))),
        Thawing::Needless(Reply::Rejected(Rejection::NotTheSender))
    );
    assert_eq!(thawing(react(5, true)), Thawing::Needed { payer: Some(user("bob")), deletes: false });
}

#[test]
fn added_reactions_rewrite_an_extent_only_once_they_are_an_eighth_of_it_and_a_deletion_at_once() {
    let mut sealing = Sealing { needs_room: false, ..sealed() };
    let is_hot = |sealing: &Sealing| {
        let first = MessageBlockKey { conversation: direct("alice", "bob"), block: 0 };
        sealing.cell.state.tables.messages.get(&first).unwrap().is_some()
    };
    for block in 0..5 {
        sealing.apply(react(block * MessageBlock::LEN + 1, true));
        sealing.seal();
        assert_eq!((sealing.store.len(), is_hot(&sealing)), if block < 4 { (1, true) } else { (2, false) });
    }

    sealing.apply(react(1, false));
    sealing.seal();
    sealing.amend(2, AmendKind::Delete);
    sealing.seal();
    assert_eq!(sealing.store.len(), 4);
}
