//! The server API's operations on groups and their members. A user who blocks a group's owner is not added to the
//! group.

use std::sync::Arc;

use cell_api::op::{Json, NewGroup};
use cell_api::{Outcome, model};
use cell_core::record::{BackendCommand, ChangeMembers, CreateGroup, DataChange, UpdateGroup};
use cell_protocol::{ErrorCode, Failure};
use cell_types::{
    Attributes, Body, ConversationId, ConversationKind, Cseq, MemberChange, MemberRole, MessageId, UserId,
};

use crate::chat::home::convert::parse_position;
use crate::chat::home::service::Home;

impl Home {
    pub(super) async fn create_group(
        &self,
        id: ConversationId,
        group: NewGroup,
        attributes: Option<Attributes>,
    ) -> Outcome {
        let NewGroup { mid, name, users, owner, key, data, history } = group;
        let _growing = self.pacing.mark_growing(id);
        let excluded = self.blockers_of_owner(owner.as_ref(), &users).await?;
        let data = data.filter(|data| !is_null(data));
        let create = CreateGroup { mid, name, history, users, owner, key, data, left_out: excluded };
        match attributes {
            Some(attributes) => self.perform(BackendCommand::CreateGroupWith(create, attributes)).await,
            None => self.perform(BackendCommand::CreateGroup(create)).await,
        }
    }

    pub(super) async fn list_members(&self, id: ConversationId, cursor: Option<String>, limit: u32) -> Outcome {
        let after = parse_position(cursor)?;
        let page = self.read_confirmed(|state| state.all_members(id, after, limit as usize)).await?;
        let members = page.items.into_iter().map(|(user, role)| model::Member { user, role }).collect();
        Ok(Json::of(&model::Members { members, next: page.next.map(|next| next.to_string()) }))
    }

    pub(super) async fn list_receipts(
        &self,
        conv: ConversationId,
        cseq: Cseq,
        cursor: Option<String>,
        limit: u32,
    ) -> Outcome {
        let after = parse_position(cursor)?;
        let page = self.read_confirmed(|state| state.all_receipts(conv, cseq, after, limit as usize)).await?;
        let receipts =
            page.items.into_iter().map(|one| model::Receipt { user: one.user, read: one.read, dlvd: one.read });
        Ok(Json::of(&model::Receipts {
            conv,
            receipts: receipts.collect(),
            next: page.next.map(|next| next.to_string()),
        }))
    }

    /// Commits the change in parts. A retry continues where an interrupted request stopped.
    pub(super) async fn change_members_for_backend(
        self: &Arc<Self>,
        id: ConversationId,
        mid: MessageId,
        change: MemberChange,
        users: Vec<UserId>,
        role: Option<MemberRole>,
    ) -> Outcome {
        check_change(change, &users, role)?;
        let owner = self.read_confirmed(|state| state.group_owner(id)).await?;
        if id.kind() == ConversationKind::Direct {
            return Err(invalid("the members of a direct conversation cannot change"));
        }
        let Some(by) = users.first().cloned() else { return Ok(Json::EMPTY) };
        let is_add = change == MemberChange::Add;
        let _growing = is_add.then(|| self.pacing.mark_growing(id));
        let excluded = self.blockers_of_owner(owner.as_ref().filter(|_| is_add), &users).await?;
        let role = role.filter(|_| change == MemberChange::Role);
        let mut next = Some(ChangeMembers { by, conversation: id, mid: Some(mid), change, users, part: 0, role });
        while let Some(part) = next {
            let command = match change {
                MemberChange::Leave => BackendCommand::Leave(part.clone()),
                _ => BackendCommand::ChangeMembers(part.clone(), excluded.clone()),
            };
            self.commit(command.into()).await?;
            next = part.next_part();
        }
        Ok(Json::EMPTY)
    }

    async fn blockers_of_owner(&self, owner: Option<&UserId>, among: &[UserId]) -> Result<Vec<UserId>, Failure> {
        match owner {
            Some(owner) => self.blockers(owner, among).await,
            None => Ok(Vec::new()),
        }
    }
}

pub(super) fn update(
    conversation: ConversationId,
    mid: MessageId,
    name: Option<String>,
    data: Option<Body>,
) -> UpdateGroup {
    let data = match data {
        None => DataChange::Keep,
        Some(data) if is_null(&data) => DataChange::Remove,
        Some(data) => DataChange::Set(data),
    };
    UpdateGroup { conversation, mid, name, data }
}

fn check_change(change: MemberChange, users: &[UserId], role: Option<MemberRole>) -> Result<(), Failure> {
    match (change, role) {
        (MemberChange::Role | MemberChange::Leave, _) if users.len() != 1 => {
            Err(invalid("`users` must name exactly one user if `op` is `role` or `leave`"))
        }
        (MemberChange::Role, None) => Err(invalid("`role` is required if `op` is `role`")),
        // It would be wrong to give the users a different role from the one in the request.
        (MemberChange::Add, Some(MemberRole::Admin | MemberRole::Owner)) => {
            Err(invalid("`role` cannot be given by `add`; add the users, then send `op` `role` for each"))
        }
        _ => Ok(()),
    }
}

pub(super) fn is_null(data: &Body) -> bool {
    data.as_bytes() == b"null"
}

fn invalid(detail: &str) -> Failure {
    Failure::new(ErrorCode::BadRequest, detail)
}
