//! Groups and their members.

pub(super) mod broadcast_head;
pub(super) mod change_members;
pub(super) mod delete;
pub(super) mod former;
pub(super) mod join;
pub(super) mod make_group;
pub(super) mod recall;
pub(super) mod update;
