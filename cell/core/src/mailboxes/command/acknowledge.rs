//! Device acks. Each records the device's position and the time when it was last seen.

use cell_store::Error;
use cell_types::Timestamp;

use super::receipts::{Progress, send_receipts};
use crate::record::effect::Effect;
use crate::record::reply::Reply;
use crate::record::{Acknowledge, DeviceAck};
use crate::removal::budget::Budget;
use crate::state::key::ChatEntity;
use crate::state::tables::Tables;
use crate::users::row::user::{Device, User};

/// The limit of devices per user: more than people have, and few enough for one row.
const DEVICES_MAX: usize = 32;

/// The limit of mailbox blocks that are read for receipts. It is three times what a fully loaded cell acks in one
/// round, and takes tens of milliseconds. Devices that reconnect together after weeks need far more.
const BLOCKS_MAX: u32 = if cfg!(test) { 128 } else { 4_096 };

/// Skips users that this cell does not own. The device repeats its ack to their home cell.
pub(crate) fn acknowledge(tables: &mut Tables, effects: &mut Vec<Effect>, acks: &Acknowledge) -> Result<Reply, Error> {
    let now = tables.position.log_time;
    let (mut again, mut budget) = (Vec::new(), Budget(BLOCKS_MAX));
    for (index, ack) in acks.devices.iter().enumerate() {
        let key = ack.user.key();
        if !tables.owns(key.placement) {
            // The range is frozen and may stay in this cell, so the ack is to be retried.
            again.extend(tables.cell.owns(key.placement).then_some(index));
            continue;
        }
        let user = tables.user_mut(key, &ack.user)?;
        let acked = raise_ack(user, ack, now);
        tables.decisions.push(acked);
        if send_receipts(tables, effects, key, &mut budget)? == Progress::Partial {
            // A new leader would not know of the rest.
            tables.mark_for_sweep(cell_store::Entity::user(key))?;
            again.push(index);
        }
    }
    Ok(Reply::Acknowledged { again })
}

/// Raises the device's ack, never above the mailbox's head; returns it.
fn raise_ack(user: &mut User, ack: &DeviceAck, now: Timestamp) -> u64 {
    let upto = ack.acked.min(user.head);
    let index = match user.devices.binary_search_by(|device| device.id.cmp(&ack.device)) {
        Ok(index) => index,
        Err(_) => {
            if user.devices.len() >= DEVICES_MAX {
                evict_least_recent(user);
            }
            let index = user.devices.partition_point(|device| device.id < ack.device);
            user.devices.insert(index, Device { id: ack.device.clone(), acked: upto, seen: now });
            index
        }
    };
    let device = &mut user.devices[index];
    device.acked = device.acked.max(upto);
    device.seen = now;
    user.acked = user.acked.max(upto);
    device.acked.get()
}

fn evict_least_recent(user: &mut User) {
    let unseen = user.devices.iter().enumerate().min_by_key(|(_, device)| (device.seen, &device.id));
    if let Some((index, _)) = unseen {
        user.devices.remove(index);
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use crate::tests::test_cell::*;

    fn devices(cell: &TestCell, id: &str) -> Vec<(String, u64)> {
        let user = cell.state.tables.users.get(&user(id).key()).unwrap().unwrap();
        user.devices.iter().map(|device| (device.id.to_string(), device.acked.get())).collect()
    }

    #[test]
    fn an_ack_is_a_maximum_per_device_and_never_above_the_head() {
        let mut cell = TestCell::new();
        cell.send_many("alice", "bob", 3);
        cell.ack("bob", "phone", 3);
        cell.ack("bob", "phone", 2);
        cell.ack("bob", "laptop", 100);
        assert_eq!(devices(&cell, "bob"), [("laptop".to_owned(), 4), ("phone".to_owned(), 3)]);
    }

    #[test]
    fn an_ack_is_redundant_once_its_receipts_are_sent_and_while_its_device_is_recently_seen() {
        let mut cell = TestCell::new();
        let has = |cell: &TestCell, device: &str, upto| {
            cell.state.has_ack(&user("bob"), &device.parse().unwrap(), cell_types::Useq::new(upto), DAY).unwrap()
        };
        cell.send_many("alice", "bob", 1_500);
        cell.ack("bob", "phone", 1_400);
        assert!(!has(&cell, "phone", 1_400), "alice knows of a part");
        cell.ack("bob", "phone", 1_400);
        assert_eq!(
            [("phone", 1_400), ("phone", 1_401), ("laptop", 0)].map(|(id, upto)| has(&cell, id, upto)),
            [true, false, false]
        );
        cell.wait(DAY * 2);
        cell.send("alice", "bob", "later");
        assert!(!has(&cell, "phone", 1_400));
    }

    #[test]
    fn an_empty_ack_registers_the_user_and_the_device() {
        let mut cell = TestCell::new();
        cell.ack("carol", "phone", 0);
        assert_eq!(devices(&cell, "carol"), [("phone".to_owned(), 0)]);
        assert!(cell.take_effects().is_empty());
    }

    #[test]
    fn a_thirty_third_device_evicts_the_least_recently_seen() {
        let mut cell = TestCell::new();
        for n in 0..32 {
            cell.wait(Duration::from_secs(1));
            cell.ack("bob", &format!("d{n:02}"), 0);
        }
        cell.wait(Duration::from_secs(1));
        cell.ack("bob", "d00", 0);
        cell.ack("bob", "new", 0);
        let known = devices(&cell, "bob");
        assert_eq!(known.len(), 32);
        assert!(known.iter().any(|(id, _)| id == "d00") && known.iter().any(|(id, _)| id == "new"));
        assert!(!known.iter().any(|(id, _)| id == "d01"));
    }

    #[test]
    fn long_acks_that_come_together_take_several_entries() {
        let mut cell = TestCell::new();
        let readers = ["bob", "carol", "dave", "erin"];
        readers.iter().for_each(|reader| cell.send_many("alice", reader, 1_000));
        let ack = |id| super::DeviceAck {
            user: user(id),
            device: "phone".parse().unwrap(),
            acked: cell_types::Useq::new(1_001),
        };
        let acks = super::Acknowledge { devices: readers.map(ack).into() };
        assert_eq!(cell.apply(acks.clone()), crate::Reply::Acknowledged { again: vec![2, 3] });
        assert_eq!(devices(&cell, "erin"), [("phone".to_owned(), 1_001)]);
        assert_eq!(cell.apply(acks), crate::Reply::Acknowledged { again: Vec::new() });
    }

    #[test]
    fn users_of_another_cell_are_left_out() {
        let mut cell = TestCell::owning(&["alice"]);
        cell.ack("bob", "phone", 0);
        assert!(cell.state.tables.users.get(&user("bob").key()).unwrap().is_none());
    }
}
