//! Revokes the tokens that were issued to a user so far.

use std::time::Duration;

use cell_store::Error;
use cell_types::{DeviceId, Timestamp, UserId};

use crate::record::effect::Effect;
use crate::record::reply::{Rejection, Reply};
use crate::state::tables::Tables;
use crate::users::actions::administration::RevokeTokens;
use crate::users::row::user::User;

/// The limit of individually revoked devices. No entry may be dropped, because the cell does not know how long tokens
/// are valid.
const DEVICES_MAX: usize = 64;

/// The cutoff is the log time plus the allowed clock skew.
pub(crate) fn revoke_tokens(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    revoke: &RevokeTokens,
) -> Result<Reply, Error> {
    let before = tables.position.log_time.plus(Duration::from_millis(revoke.skew_millis));
    if !revoke_before(tables, effects, &revoke.user, revoke.device.as_ref(), before)? {
        return Ok(Reply::Rejected(Rejection::LimitReached(
            "revoked devices per user; revoke all of the user's tokens instead",
        )));
    }
    Ok(Reply::Revoked { before })
}

/// False if there is no room for one more device.
pub(crate) fn revoke_before(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    user: &UserId,
    device: Option<&DeviceId>,
    before: Timestamp,
) -> Result<bool, Error> {
    let key = user.key();
    if !record(tables.user_mut(key, user)?, device, before) {
        return Ok(false);
    }
    super::push::unregister(tables, key, device)?;
    effects.push(Effect::Revoked { user: key, device: device.cloned(), before });
    Ok(true)
}

/// False if there is no room for one more device.
fn record(user: &mut User, device: Option<&DeviceId>, before: Timestamp) -> bool {
    let Some(device) = device else {
        user.revoked_before = before.max(user.revoked_before);
        let all = user.revoked_before;
        user.revoked_devices.retain(|(_, before)| *before > all);
        return true;
    };
    match user.revoked_devices.binary_search_by(|(known, _)| known.cmp(device)) {
        Ok(index) => user.revoked_devices[index].1 = before.max(user.revoked_devices[index].1),
        Err(_) if user.revoked_devices.len() >= DEVICES_MAX => return false,
        Err(index) => user.revoked_devices.insert(index, (device.clone(), before)),
    }
    true
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::*;
    use crate::tests::test_cell::*;

    const SKEW: Duration = Duration::from_secs(5);

    fn revoke(cell: &mut TestCell, device: Option<&str>) -> Reply {
        let device = device.map(|device| device.parse().unwrap());
        cell.apply(RevokeTokens { user: user("alice"), device, skew_millis: 5_000 })
    }

    fn admits(cell: &TestCell, device: &str, issued_at: Timestamp) -> bool {
        cell.state.admits(&user("alice"), &device.parse().unwrap(), issued_at).unwrap().unwrap()
    }

    #[test]
    fn earlier_tokens_are_refused_and_later_ones_are_accepted() {
        let mut cell = TestCell::new();
        assert!(admits(&cell, "phone", Timestamp::default()), "nothing is known of her");
        let before = START.plus(SKEW);
        assert_eq!(revoke(&mut cell, None), Reply::Revoked { before });
        assert_eq!(cell.take_effects(), ["alice's tokens revoked"]);
        assert!(!admits(&cell, "phone", START) && !admits(&cell, "laptop", before.minus(Duration::from_millis(1))));
        assert!(admits(&cell, "phone", before));
    }

    #[test]
    fn a_device_revocation_is_kept_until_all_tokens_are_revoked() {
        let mut cell = TestCell::new();
        revoke(&mut cell, Some("phone"));
        assert!(!admits(&cell, "phone", START) && admits(&cell, "laptop", START));
        cell.wait(DAY);
        revoke(&mut cell, None);
        assert!(!admits(&cell, "phone", START.plus(DAY)) && !admits(&cell, "laptop", START));
        let row = cell.state.tables.users.get(&user("alice").key()).unwrap().unwrap();
        assert!(row.revoked_devices.is_empty(), "what is revoked anyway needs no row of its own");
    }

    #[test]
    fn more_devices_than_a_row_holds_are_refused_and_none_is_forgotten() {
        let mut cell = TestCell::new();
        for n in 0..DEVICES_MAX {
            assert!(matches!(revoke(&mut cell, Some(&format!("d{n}"))), Reply::Revoked { .. }));
        }
        assert!(matches!(revoke(&mut cell, Some("new")), Reply::Rejected(Rejection::LimitReached(_))));
        assert!(!admits(&cell, "d0", START) && admits(&cell, "new", START));
    }

    #[test]
    fn a_revoked_device_gets_no_more_pushes() {
        let mut cell = TestCell::new();
        let register = |cell: &mut TestCell, device: &str| {
            let (provider, token) = ("fcm".into(), device.into());
            let registration = Some(cell_types::PushRegistration {
                provider,
                token,
                shows_text: true,
                quiet: None,
                app: None,
                zone: None,
            });
            cell.apply(client(user("alice"), RegisterPush::new(device.parse().unwrap(), registration)))
        };
        ["phone", "laptop"].into_iter().for_each(|device| assert_eq!(register(&mut cell, device), Reply::Done));
        let registered = |cell: &TestCell| {
            let row = cell.state.tables.pushes.get(&crate::users::row::push::PushKey(user("alice").key())).unwrap();
            row.iter().flat_map(|row| &row.devices).map(|known| known.device.to_string()).collect::<Vec<_>>()
        };
        revoke(&mut cell, Some("phone"));
        assert_eq!(register(&mut cell, "phone"), Reply::Rejected(Rejection::JustRevoked));
        assert_eq!(registered(&cell), ["laptop"]);
        revoke(&mut cell, None);
        assert_eq!(registered(&cell), [""; 0]);
    }

    #[test]
    fn only_the_users_home_revokes_tokens() {
        let mut cell = TestCell::owning(&["bob"]);
        assert_eq!(revoke(&mut cell, None), rejected(Rejection::NotOwner));
        assert_eq!(
            cell.state.admits(&user("alice"), &"phone".parse().unwrap(), START).unwrap(),
            Err(Rejection::NotOwner)
        );
    }
}
