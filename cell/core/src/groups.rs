//! Groups: members, roles, open groups, and the heads of large groups.

pub(crate) mod actions;

pub(crate) mod command {
    pub(crate) mod broadcast_head;
    pub(crate) mod change_members;
    pub(crate) mod delete;
    pub(crate) mod former;
    pub(crate) mod join;
    pub(crate) mod make_group;
    pub(crate) mod recall;
    mod standing;
    pub(crate) mod update;
    pub(crate) mod view;
}

pub(crate) mod query {
    pub(crate) mod former;
    pub(crate) mod members;
    pub(crate) mod rooms;
    pub(crate) mod tail;
}

pub(crate) mod row {
    pub(crate) mod group;
    pub(crate) mod group_details;
    pub(crate) mod head_broadcast;
}
