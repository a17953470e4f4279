//! Profiles, bans and erasure jobs move with their user.

use super::*;
use crate::Admission;
use crate::users::profile::{Profile, ProfileFields};

#[test]
fn a_profile_a_ban_and_a_running_erasure_move_with_their_user() {
    let (mut two, alice) = (TwoCells::new(), user("alice"));
    for cell in &mut two.cells {
        assert_eq!(cell.apply(Activate { level: Level::SERVER_API }), Reply::Done);
    }
    let change = |two: &mut TwoCells, change| {
        let command = Command::from(Account { user: alice.clone(), change });
        assert_eq!(two.home(alice.placement()).apply(command), Reply::Done);
    };
    let fields = ProfileFields { name: Some("Alice".into()), ..ProfileFields::default() };
    change(&mut two, AccountChange::SetProfile(fields.clone()));
    change(&mut two, AccountChange::RequestErasure);
    let from = two.cells.iter().position(|cell| cell.state.owns(alice.placement())).unwrap();

    let during_the_copy = |two: &mut TwoCells| change(two, AccountChange::Ban { until: Timestamp::MAX });
    assert_eq!(two.move_range(&halves()[from], from, during_the_copy), Reply::Installed);

    let (source, target) = (&two.cells[from].state, &two.cells[1 - from].state);
    assert_eq!(target.profile(&alice).unwrap(), Ok(Profile { revision: 1, fields }));
    assert_eq!(target.admission(&alice, &"phone".parse().unwrap(), START, START).unwrap(), Ok(Admission::Banned));
    assert_eq!(source.running_erasures(9).unwrap(), []);
    assert_eq!(target.running_erasures(9).unwrap(), [alice]);
}
