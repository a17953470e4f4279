//! Checks that each key has at most one owner per epoch, that epochs never decrease, and that every key has an owner at
//! the end.

use std::collections::BTreeMap;

use cell_types::OwnedRange;
use cell_types::{Epoch, KeyRange};

use super::{Applied, Check, Truth, Violation};
use crate::network::cell_name;

#[derive(Default)]
pub(super) struct OneOwner {
    /// The ranges and cells observed as owners at each epoch.
    owners: BTreeMap<Epoch, Vec<(KeyRange, u32)>>,
    /// Each cell's ranges after each entry at which a change was observed.
    histories: BTreeMap<u32, BTreeMap<u64, Vec<OwnedRange>>>,
}

impl Check for OneOwner {
    fn name(&self) -> &'static str {
        "one owner"
    }

    fn on_ranges(&mut self, Applied { replica, index }: Applied, owned: &[OwnedRange]) -> Result<(), Violation> {
        let history = self.histories.entry(replica.cell).or_default();
        if history.range(..=index).next_back().is_some_and(|(_, before)| before == owned) {
            return Ok(());
        }
        let cell = cell_name(replica.cell);
        for (position, (range, epoch)) in owned.iter().enumerate() {
            if let Some((other, _)) = owned[..position].iter().find(|(other, _)| other.overlaps(*range)) {
                return Err(format!("{cell} owns {range} and {other}, which overlap"));
            }
            let owners = self.owners.entry(*epoch).or_default();
            let other = owners.iter().find(|(other, owner)| *owner != replica.cell && other.overlaps(*range));
            if let Some((other, owner)) = other {
                let owner = cell_name(*owner);
                return Err(format!("at epoch {epoch} {owner} owns {other}, and {cell} owns {range}"));
            }
            if !owners.contains(&(*range, replica.cell)) {
                owners.push((*range, replica.cell));
            }
        }
        for (earlier, before) in history.range(..index) {
            check_epochs(before, owned)
                .map_err(|what| format!("{cell} {what} after entry {index}, {earlier} before"))?;
        }
        for (later, after) in history.range(index..) {
            check_epochs(owned, after).map_err(|what| format!("{cell} {what} after entry {later}, {index} before"))?;
        }
        history.insert(index, owned.to_vec());
        Ok(())
    }

    fn finish(&mut self, truth: &Truth) -> Result<(), Violation> {
        let mut next = 0;
        for ((range, _), _) in &truth.owned {
            let start = u128::from(range.start().get());
            if start != next {
                let what = if start > next { "nobody owns" } else { "two cells own" };
                return Err(format!("{what} the keys between {next:x} and {start:x}: {:?}", truth.owned));
            }
            next = range.end();
        }
        if next == KeyRange::ALL.end() { Ok(()) } else { Err(format!("nobody owns the keys from {next:x} on")) }
    }
}

/// Fails if a key has a lower epoch than before.
fn check_epochs(before: &[OwnedRange], now: &[OwnedRange]) -> Result<(), Violation> {
    for (range, epoch) in now {
        if let Some((was, higher)) = before.iter().find(|(was, higher)| was.overlaps(*range) && higher > epoch) {
            return Err(format!("has {range} at epoch {epoch}, and had {was} at {higher}:"));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::network::Slot;

    fn owned(range: &str, epoch: u64) -> OwnedRange {
        (range.parse().unwrap(), Epoch::new(epoch))
    }

    fn at(cell: u32, number: u32, index: u64) -> Applied {
        Applied { replica: Slot { cell, number }, index }
    }

    #[test]
    fn detects_two_owners_of_a_key_at_one_epoch() {
        let mut check = OneOwner::default();
        assert_eq!(check.on_ranges(at(0, 0, 1), &[owned("0-100", 5), owned("100-200", 5)]), Ok(()));
        assert_eq!(check.on_ranges(at(1, 0, 1), &[owned("200-300", 5)]), Ok(()));
        assert_eq!(check.on_ranges(at(1, 0, 2), &[owned("80-180", 6)]), Ok(()));
        assert!(check.on_ranges(at(1, 0, 3), &[owned("180-190", 5)]).is_err());
        assert!(check.on_ranges(at(1, 0, 4), &[owned("0-20", 9), owned("10-30", 9)]).is_err());
    }

    #[test]
    fn detects_a_decreasing_epoch_on_any_replica() {
        let mut check = OneOwner::default();
        assert_eq!(check.on_ranges(at(0, 0, 5), &[owned("0-100", 5)]), Ok(()));
        assert_eq!(check.on_ranges(at(0, 1, 3), &[owned("0-80", 4)]), Ok(()), "a replica that is behind");
        assert!(check.on_ranges(at(0, 1, 4), &[owned("0-80", 6)]).is_err());
        assert!(check.on_ranges(at(0, 2, 6), &[owned("80-90", 4)]).is_err());
        assert_eq!(check.on_ranges(at(0, 0, 7), &[owned("0-80", 6)]), Ok(()));
    }

    #[test]
    fn detects_a_key_without_an_owner_at_the_end() {
        let end = |owned: Vec<OwnedRange>| {
            let owned = owned.into_iter().zip(0..).collect();
            OneOwner::default().finish(&Truth { owned, ..Truth::default() })
        };
        assert_eq!(end(vec![owned("0-80", 2), owned("80-10000000000000000", 1)]), Ok(()));
        assert!(end(vec![owned("0-80", 2), owned("81-10000000000000000", 1)]).is_err());
        assert!(end(vec![owned("0-80", 2), owned("7f-10000000000000000", 1)]).is_err());
        assert!(end(vec![owned("0-80", 2)]).is_err());
        assert!(end(vec![]).is_err());
    }
}
