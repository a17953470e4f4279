//! Profiles, bans, and the start and end of erasure jobs.

use cell_store::Error;
use cell_types::{Timestamp, UserId, UserKey};

use crate::record::effect::Effect;
use crate::record::reply::Reply;
use crate::state::tables::Tables;
use crate::users::actions::account::{Account, AccountChange};
use crate::users::profile::{Profile, ProfileFields};
use crate::users::row::account::{Ban, BanKey, Erasure, ErasureKey, ProfileKey};

pub(crate) fn change(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    Account { user, change, .. }: &Account,
) -> Result<Reply, Error> {
    let key = user.key();
    match change {
        AccountChange::SetProfile(fields) => set_profile(tables, user, fields)?,
        AccountChange::Ban { until } => ban(tables, effects, user, *until)?,
        AccountChange::RequestErasure => request_erasure(tables, effects, user)?,
        AccountChange::FinishErasure { requests } => finish_erasure(tables, key, *requests)?,
        AccountChange::OwnPush { expected, owner } => super::push::own(tables, user, expected.as_ref(), owner)?,
        AccountChange::ReleasePush { address } => super::push::release(tables, key, address)?,
        AccountChange::ConfirmPush { device, address } => super::push::confirm(tables, key, device, address)?,
    }
    Ok(Reply::Done)
}

/// Setting the same fields again is no change, so a retry keeps the revision.
pub(crate) fn set_profile(tables: &mut Tables, user: &UserId, fields: &ProfileFields) -> Result<(), Error> {
    let key = user.key();
    if tables.profiles.get(&ProfileKey(key))?.unwrap_or_default().fields == *fields {
        return Ok(());
    }
    // Sweeps and moves find a user's rows by the user row.
    tables.user_mut(key, user)?;
    let profile = tables.profiles.get_mut_or(&ProfileKey(key), Profile::default)?;
    *profile = Profile { revision: profile.revision + 1, fields: fields.clone() };
    tables.decisions.push(profile.revision);
    Ok(())
}

fn ban(tables: &mut Tables, effects: &mut Vec<Effect>, user: &UserId, until: Timestamp) -> Result<(), Error> {
    let key = user.key();
    if until <= tables.position.log_time {
        tables.bans.remove(&BanKey(key));
        return tables.catalog_ban(key);
    }
    tables.user_mut(key, user)?;
    tables.bans.get_mut_or(&BanKey(key), || Ban { until })?.until = until;
    tables.catalog_ban(key)?;
    effects.push(Effect::Banned { user: key });
    // Clients sign out on a ban, and cannot unregister any more.
    if tables.level() >= cell_types::Level::ACCOUNT_RECORDS {
        super::push::unregister(tables, key, None)?;
    }
    Ok(())
}

fn request_erasure(tables: &mut Tables, effects: &mut Vec<Effect>, user: &UserId) -> Result<(), Error> {
    let (key, now) = (user.key(), tables.position.log_time);
    tables.user_mut(key, user)?;
    let erasure = tables.erasures.get_mut_or(&ErasureKey(key), Erasure::default)?;
    erasure.requests += 1;
    erasure.running_since.get_or_insert(now);
    // Every session ends, whatever its token. The job then revokes the tokens for good.
    effects.push(Effect::Revoked { user: key, device: None, before: Timestamp::MAX });
    Ok(())
}

fn finish_erasure(tables: &mut Tables, user: UserKey, requests: u64) -> Result<(), Error> {
    if let Some(erasure) = tables.erasures.get_mut(&ErasureKey(user))?.filter(|erasure| erasure.requests == requests) {
        erasure.running_since = None;
        tables.decisions.push(requests);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use cell_types::PushRegistration;

    use super::*;
    use crate::record::*;
    use crate::tests::test_cell::*;
    use crate::{Admission, Command, ErasureState, Rejection};

    fn apply(cell: &mut TestCell, change: AccountChange) -> Reply {
        cell.apply(Command::from(Account { user: user("alice"), change }))
    }

    fn named(name: &str) -> ProfileFields {
        ProfileFields { name: Some(name.to_owned()), ..ProfileFields::default() }
    }

    fn profile(cell: &TestCell) -> Profile {
        cell.state.profile(&user("alice")).unwrap().unwrap()
    }

    fn admission(cell: &TestCell, now: Timestamp) -> Admission {
        cell.state.admission(&user("alice"), &"phone".parse().unwrap(), now, now).unwrap().unwrap()
    }

    fn erasure(cell: &TestCell) -> ErasureState {
        cell.state.erasure(&user("alice")).unwrap().unwrap()
    }

    #[test]
    fn a_profile_is_replaced_whole_and_only_a_change_raises_its_revision() {
        let mut cell = TestCell::at_newest_level();
        apply(&mut cell, AccountChange::SetProfile(ProfileFields::default()));
        assert_eq!(profile(&cell), Profile::default());
        let full = ProfileFields { avatar: Some("https://a.example/".into()), data: Some(body("x")), ..named("Alice") };
        for _ in 0..2 {
            apply(&mut cell, AccountChange::SetProfile(full.clone()));
            assert_eq!(profile(&cell), Profile { revision: 1, fields: full.clone() });
        }
        apply(&mut cell, AccountChange::SetProfile(named("Al")));
        assert_eq!(profile(&cell), Profile { revision: 2, fields: named("Al") });
    }

    #[test]
    fn a_ban_lasts_until_it_expires_or_is_lifted() {
        let mut cell = TestCell::at_newest_level();
        apply(&mut cell, AccountChange::Ban { until: START.plus(DAY) });
        assert_eq!(cell.effects, [Effect::Banned { user: user("alice").key() }]);
        assert_eq!([START, START.plus(DAY)].map(|now| admission(&cell, now)), [Admission::Banned, Admission::Admitted]);
        apply(&mut cell, AccountChange::Ban { until: Timestamp::MAX });
        assert_eq!(admission(&cell, START.plus(DAY)), Admission::Banned);

        cell.effects.clear();
        apply(&mut cell, AccountChange::Ban { until: START });
        assert_eq!((admission(&cell, START), cell.effects.len()), (Admission::Admitted, 0));
    }

    #[test]
    fn a_banned_user_gets_no_pushes_until_the_device_registers_again() {
        let mut cell = TestCell::at_newest_level();
        let registration = Some(PushRegistration {
            provider: "fcm".into(),
            token: "x".into(),
            shows_text: true,
            quiet: None,
            app: None,
            zone: None,
        });
        let register = client(user("alice"), RegisterPush::new("phone".parse().unwrap(), registration));
        cell.apply(register.clone());
        let is_pending = |cell: &TestCell| cell.state.pending_pushes(user("alice").key()).unwrap().is_some();
        apply(&mut cell, AccountChange::Ban { until: START.plus(DAY) });
        cell.send("bob", "alice", "during the ban");
        assert!(!is_pending(&cell));
        cell.wait(DAY);
        cell.send("bob", "alice", "after the ban");
        assert!(!is_pending(&cell));
        cell.apply(register);
        cell.send("bob", "alice", "after the next sign-in");
        assert!(is_pending(&cell));
    }

    #[test]
    fn an_erasure_empties_the_profile_and_keeps_the_ban() {
        let mut cell = TestCell::at_newest_level();
        apply(&mut cell, AccountChange::SetProfile(named("Alice")));
        apply(&mut cell, AccountChange::Ban { until: Timestamp::MAX });
        for _ in 0..2 {
            cell.apply(EraseUser::new(user("alice")));
            assert_eq!(profile(&cell), Profile { revision: 2, fields: ProfileFields::default() });
        }
        assert_eq!(admission(&cell, START), Admission::Banned);
    }

    #[test]
    fn an_erasure_job_shuts_the_user_out_until_a_pass_covers_every_request() {
        let mut cell = TestCell::at_newest_level();
        assert_eq!(erasure(&cell), ErasureState::NotRequested);
        apply(&mut cell, AccountChange::RequestErasure);
        assert_eq!(cell.take_effects(), ["alice's tokens revoked"]);
        cell.wait(DAY);
        apply(&mut cell, AccountChange::RequestErasure);
        apply(&mut cell, AccountChange::FinishErasure { requests: 1 });
        assert_eq!(erasure(&cell), ErasureState::Running { since: START, requests: 2 });
        assert_eq!(admission(&cell, START.plus(DAY)), Admission::Erasing);

        apply(&mut cell, AccountChange::FinishErasure { requests: 2 });
        assert_eq!((erasure(&cell), admission(&cell, START.plus(DAY))), (ErasureState::Done, Admission::Admitted));
        assert_eq!(cell.state.running_erasures(9).unwrap(), []);
    }

    #[test]
    fn running_erasures_are_found_after_a_restart_and_in_a_snapshot() {
        let mut cell = TestCell::at_newest_level();
        apply(&mut cell, AccountChange::RequestErasure);
        for restart in [TestCell::crash_and_replay, TestCell::checkpoint, TestCell::crash_and_replay] {
            restart(&mut cell);
            assert_eq!(cell.state.running_erasures(9).unwrap(), [user("alice")]);
        }
        cell.replace_by_snapshot();
        assert_eq!(cell.state.running_erasures(9).unwrap(), [user("alice")]);
    }

    #[test]
    fn only_the_users_home_changes_or_shows_an_account() {
        let mut cell = TestCell::owning(&["bob"]);
        cell.apply(crate::record::Activate { level: cell_types::Level::SERVER_API });
        assert_eq!(apply(&mut cell, AccountChange::RequestErasure), rejected(Rejection::NotOwner));
        assert_eq!(cell.state.profile(&user("alice")).unwrap(), Err(Rejection::NotOwner));
        assert_eq!(cell.state.erasure(&user("alice")).unwrap(), Err(Rejection::NotOwner));
    }
}
