//! What the members of a conversation may do.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::{GroupHistory, MemberRole};

/// The longest pause that [`Rules::slow_ms`] can demand: one hour.
pub const SLOW_MS_MAX: u32 = 3_600_000;

/// The values of [`Rules::keep_days`] other than zero. Deduplication needs the messages of the last 35 days.
pub const KEEP_DAYS: std::ops::RangeInclusive<u16> = 40..=36_500;

/// The lowest role that may do something.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LeastRole {
    Member,
    Admin,
}

/// Whose clients may add members.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Adders {
    Admin,
    Member,
    Nobody,
}

/// How a user becomes a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Joining {
    Invited,
    /// Any user may join, or view the group if its history is open too.
    Open,
}

macro_rules! rules {
    ($($(#[$doc:meta])* $field:ident: $type:ty = $default:expr,)+) => {
        /// The rules of a conversation. They bind clients, and not the application's backend.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
        #[serde(remote = "Self", default)]
        #[non_exhaustive]
        pub struct Rules {
            $($(#[$doc])* pub $field: $type,)+
        }

        impl Default for Rules {
            fn default() -> Self {
                Self { $($field: $default,)+ }
            }
        }

        /// New values for some [`Rules`].
        #[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
        #[serde(remote = "Self", deny_unknown_fields)]
        pub struct RulesChange {
            $(pub $field: Option<$type>,)+
        }

        impl Rules {
            #[must_use]
            pub fn changed(self, change: RulesChange) -> Self {
                Self { $($field: change.$field.unwrap_or(self.$field),)+ }
            }
        }
    };
}

rules! {
    /// Who may send messages. Every member may react.
    send: LeastRole = LeastRole::Member,
    add: Adders = Adders::Admin,
    leave: bool = true,
    /// Who may list members and receipts, and learns who joins and leaves.
    members: LeastRole = LeastRole::Member,
    history: GroupHistory = GroupHistory::Join,
    join: Joining = Joining::Invited,
    /// The least time between two messages of an ordinary member.
    slow_ms: u32 = 0,
    edit: bool = true,
    /// Whether anybody, admins included, may delete a message for all members.
    delete: bool = true,
    timer: bool = true,
    /// How long messages are kept. Zero is the cluster's retention.
    keep_days: u16 = 0,
}

impl RulesChange {
    /// The part that a direct conversation has.
    #[must_use]
    pub fn for_direct(self) -> Self {
        Self { send: None, add: None, leave: None, members: None, history: None, join: None, ..self }
    }

    /// Whether it sets a rule that [`crate::Level::POLICY`] added.
    pub fn needs_policy_level(self) -> bool {
        self.packed().is_some_and(|packed| packed > u32::MAX.into())
    }

    /// The binary form ends with one number, which was `slow_ms` alone. The later rules are in its upper bits, so that values without
    /// them keep their bytes: one bit for a missing `slow_ms`, two for each flag, and `keep_days` plus one.
    fn packed(self) -> Option<u64> {
        let flag = |flag: Option<bool>| flag.map_or(0, |flag| 1 + u64::from(flag));
        let days = self.keep_days.map_or(0, |days| u64::from(days) + 1);
        let later = flag(self.edit) | flag(self.delete) << 2 | flag(self.timer) << 4 | days << 6;
        (later > 0 || self.slow_ms.is_some()).then(|| self.slow_ms.map_or(1 << 32, u64::from) | later << 33)
    }

    fn unpacked(packed: u64) -> Self {
        let flag = |at: u32| (packed >> at & 3).checked_sub(1).map(|flag| flag > 0);
        Self {
            slow_ms: (packed >> 32 & 1 == 0).then_some(packed as u32),
            edit: flag(33),
            delete: flag(35),
            timer: flag(37),
            keep_days: (packed >> 39).checked_sub(1).map(|days| days as u16),
            ..Self::default()
        }
    }
}

impl Serialize for RulesChange {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() {
            return Self::serialize(self, serializer);
        }
        (self.send, self.add, self.leave, self.members, self.history, self.join, self.packed()).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for RulesChange {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if deserializer.is_human_readable() {
            return Self::deserialize(deserializer);
        }
        let (send, add, leave, members, history, join, packed) = Deserialize::deserialize(deserializer)?;
        Ok(Self { send, add, leave, members, history, join, ..Option::map_or_default(packed, Self::unpacked) })
    }
}

impl Serialize for Rules {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() {
            return Self::serialize(self, serializer);
        }
        let unless_set = |flag: bool| (!flag).then_some(false);
        let last = RulesChange {
            slow_ms: Some(self.slow_ms),
            edit: unless_set(self.edit),
            delete: unless_set(self.delete),
            timer: unless_set(self.timer),
            keep_days: Some(self.keep_days).filter(|days| *days > 0),
            ..RulesChange::default()
        };
        let packed = last.packed().unwrap_or_default();
        (self.send, self.add, self.leave, self.members, self.history, self.join, packed).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Rules {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if deserializer.is_human_readable() {
            return Self::deserialize(deserializer);
        }
        let (send, add, leave, members, history, join, packed) = Deserialize::deserialize(deserializer)?;
        Ok(Self { send, add, leave, members, history, join, ..Self::default() }.changed(RulesChange::unpacked(packed)))
    }
}

impl Rules {
    /// `None` if every rule has its default, and is therefore not shown.
    pub fn shown(self) -> Option<Self> {
        Some(self).filter(|rules| *rules != Self::default())
    }
}

impl LeastRole {
    pub fn admits(self, role: MemberRole) -> bool {
        self == Self::Member || role >= MemberRole::Admin
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn later_rules_survive_the_binary_form_and_change_no_bytes_while_unused() {
        let slow = RulesChange { slow_ms: Some(300), ..RulesChange::default() };
        assert_eq!(postcard::to_vec(&slow).unwrap(), [0, 0, 0, 0, 0, 0, 1, 0xac, 2]);
        assert_eq!(postcard::to_vec(&Rules::default().changed(slow)).unwrap()[6..], [0xac, 2]);
        assert!(!slow.needs_policy_level());
        for slow_ms in [None, Some(0), Some(SLOW_MS_MAX)] {
            for (edit, delete, timer, keep_days) in [
                (Some(false), None, None, None),
                (None, Some(true), Some(false), Some(0)),
                (Some(true), Some(false), Some(true), Some(*KEEP_DAYS.end())),
            ] {
                let change = RulesChange { slow_ms, edit, delete, timer, keep_days, ..RulesChange::default() };
                let rules = Rules::default().changed(change);
                assert!(change.needs_policy_level());
                assert_eq!(
                    postcard::from_bytes(&postcard::to_vec(&(change, rules)).unwrap()).ok(),
                    Some((change, rules))
                );
            }
        }
    }
}
