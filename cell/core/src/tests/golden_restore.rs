//! Golden vectors of what feature level 4 stores. An existing line of `golden_restore.txt` never changes.

use std::fmt::Debug;

use cell_store::codec::{self, Row};
use cell_store::key::hex;
use cell_types::restore::{RestoreStage, RestoreStep, Revocation};
use cell_types::*;

use crate::cell::restore::Restore;
use crate::cell::row::cell::Cell;
use crate::mailboxes::stored::{Lineage, MailboxKind};
use crate::messages::row::conversation::Conversation;
use crate::ranges::transfer::Transfers;
use crate::record::*;
use crate::tests::test_cell::{START, user};
use crate::{Batch, Command};

const ERA: Era = Era::new(1_800_000_000);

fn record(command: Command) -> String {
    let name = format!("{command:?}");
    assert_eq!(command.level(), Level::ERAS, "{name}");
    let batch = Batch { stamp: START, commands: vec![command] };
    assert_eq!(Batch::decode(&batch.encode(cell_types::Level::OLDEST)).unwrap(), batch);
    format!("record {}: {}", name.split('(').next().unwrap(), hex(&batch.encode(cell_types::Level::OLDEST)))
}

fn row<R: Row + PartialEq + Debug>(key: &[u8], row: &R) -> String {
    let mut value = Vec::new();
    codec::encode(key, row, &mut value);
    assert_eq!(&codec::decode::<R>(key, &value).unwrap(), row);
    format!("{} row: {}", R::NAME, hex(&value))
}

fn forked_delivery() -> Command {
    let conversation = ConversationId::group(&user("alice"), MessageId::from_u128(1));
    let (cseq, eseq, ttl) = (Cseq::new(5), Eseq::new(6), Ttl::try_from(60_000).ok());
    let introduction = MailboxKind::Group { conversation, name: "trip".to_owned(), members: 3, head: Cseq::ZERO, ttl };
    let restored =
        ForkInfo { forks: vec![Lineage::FIRST], newest: eseq, ttl, group: Some(Box::new(introduction.clone())) };
    let kind = DeliveryKind::Forked {
        restored: Box::new(restored),
        introduction,
        prev: Eseq::new(5),
        events: vec![(eseq, 0)],
    };
    let record =
        DeliveryRecord { conversation, lineage: Lineage { incarnation: ERA.get(), eseq, cseq }, to: user("bob"), kind };
    ApplyDeliveries { contents: vec![MailboxKind::Head { conversation, cseq, eseq }], records: vec![record] }.into()
}

#[test]
fn stored_formats_of_restores_match_their_golden_vectors() {
    let (c1, eras) = ("c1".parse::<CellName>().unwrap(), vec![(KeyRange::ALL, ERA)]);
    let revocation = Revocation { user: user("bob"), device: Some("phone".parse().unwrap()), before: START };
    let steps = [
        RestoreStep::Fence { cells: [c1.clone()].into() },
        RestoreStep::Enter { ranges: vec![KeyRange::ALL], revocations: vec![revocation] },
        RestoreStep::Resync { since: ERA, eras: eras.clone() },
        RestoreStep::Sweep,
        RestoreStep::Finish,
    ];
    let others = [Command::WalkRestored(ERA), Command::EndResync(ERA), forked_delivery()];
    let mut lines: Vec<_> =
        steps.map(|step| Command::Restore(ERA, step)).into_iter().chain(others).map(record).collect();

    let (cells, fences) = ([c1.clone()].into(), [(c1, ERA)].into());
    let restore = Restore { era: ERA, cells, stage: RestoreStage::Done, since: ERA, eras, after: vec![1, 2], fences };
    lines.push(row(Cell::KEY, &Cell { restore: Some(restore), ..Cell::default() }));
    let mut transfers = Transfers::default();
    transfers.keep(KeyRange::ALL, ERA.epoch());
    lines.push(row(Transfers::KEY, &transfers));
    let mut conversation = Conversation::direct(&user("alice"), &user("bob"), Lineage::FIRST);
    (conversation.head, conversation.eseq) = (Cseq::new(5), Eseq::new(6));
    conversation.fork(ERA);
    lines.push(row(&[16], &conversation));

    let expected: Vec<_> = include_str!("golden_restore.txt").lines().collect();
    assert!(lines == expected, "stored formats changed:\n{}", lines.join("\n"));
}
