//! Golden vectors of profiles, bans and erasure jobs. An existing line of `golden_accounts.txt` never changes.

use std::fmt::Debug;

use cell_store::codec::{self, Row};
use cell_store::key::hex;

use crate::state::key::RowKey;
use crate::tests::test_cell::{START, body, user};
use crate::users::profile::{Profile, ProfileFields};
use crate::users::row::account::{Ban, BanKey, Erasure, ErasureKey, ProfileKey};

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
        row(ProfileKey(key), &Profile { revision: 3, fields }),
        row(BanKey(key), &Ban { until: START }),
        row(ErasureKey(key), &Erasure { requests: 2, running_since: Some(START), ..Erasure::default() }),
    ];
    super::golden::assert_golden(&lines, include_str!("golden_accounts.txt"));
}
