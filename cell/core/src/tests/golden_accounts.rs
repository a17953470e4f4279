//! Golden vectors of profiles, bans and erasure jobs. An existing line of `golden_accounts.txt` never changes.

use std::fmt::Debug;

use cell_types::{Level, Timestamp};

use crate::record::{Account, AccountChange};
use crate::row::{Ban, BanKey, Erasure, ErasureKey, ProfileKey};
use crate::store::RowKey;
use crate::store::codec::{self, Row};
use crate::store::key::hex;
use crate::stored::{Profile, ProfileFields};
use crate::tests::test_cell::{START, body, user};
use crate::{Batch, Command};

fn record(change: AccountChange) -> String {
    let command = Command::Account(Account { user: user("alice"), change });
    assert_eq!(command.level(), Level::SERVER_API);
    let batch = Batch { stamp: START, commands: vec![command] };
    assert_eq!(Batch::decode(&batch.encode()).unwrap(), batch);
    format!("record Account: {}", hex(&batch.encode()))
}

fn row<R: Row + PartialEq + Debug>(key: impl RowKey, row: &R) -> String {
    let (key, mut value) = (key.to_bytes(), Vec::new());
    codec::encode(key.as_slice(), row, &mut value);
    assert_eq!(&codec::decode::<R>(key.as_slice(), &value).unwrap(), row);
    format!("{} row {key:?}: {}", R::NAME, hex(&value))
}

#[test]
fn stored_formats_of_accounts_match_their_golden_vectors() {
    let key = user("alice").key();
    let fields =
        ProfileFields { name: Some("Alice".into()), avatar: Some("https://a.example/".into()), data: Some(body("x")) };
    let lines = [
        record(AccountChange::SetProfile(fields.clone())),
        record(AccountChange::Ban { until: Timestamp::MAX }),
        record(AccountChange::RequestErasure),
        record(AccountChange::FinishErasure { requests: 2 }),
        row(ProfileKey(key), &Profile { revision: 3, fields }),
        row(BanKey(key), &Ban { until: START }),
        row(ErasureKey(key), &Erasure { requests: 2, running_since: Some(START), ..Erasure::default() }),
    ];
    let expected: Vec<_> = include_str!("golden_accounts.txt").lines().collect();
    assert!(lines == *expected, "stored formats changed:\n{}", lines.join("\n"));
}
