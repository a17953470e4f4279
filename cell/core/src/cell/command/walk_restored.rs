//! The two walks of a restore through a cell's rows, a few hundred users or conversations per command.
//!
//! The resync adds an outbox row for each affected member, one event before the newest. The mailbox then replies with
//! its position, and ordinary delivery rewinds or refills it. The sweep treats everything that no resync has reached as
//! lost.

use cell_store::{Entity, Error};
use cell_types::planted::{Planted, is_planted};
use cell_types::restore::RestoreStage;
use cell_types::{ConversationId, ConversationKind, Cseq, Era, Eseq, KeyRange, Level, Timestamp, UserKey};

use super::fork::fork;
use crate::cell::restore::Restore;
use crate::mailboxes::command::fan_out::queue_in_outbox;
use crate::mailboxes::command::rewind::rewind;
use crate::mailboxes::row::member::MemberKey;
use crate::mailboxes::stored::Lineage;
use crate::messages::command::mark_read::send_read_receipt;
use crate::messages::hidden::HiddenMessages;
use crate::record::effect::Effect;
use crate::record::reply::Reply;
use crate::removal::command::sweep::next_entity;
use crate::state::key::{ChatEntity, RowKey};
use crate::state::tables::{Tables, expect_row};
use crate::users::command::member_settings;
use crate::users::row::member_settings::{MemberSettingsKey, SettingsViewKey};

/// Users, conversations and members per command. The last conversation is always finished.
const ROWS_MAX: usize = 512;

/// Replies [`Reply::InProgress`] until the walk has ended.
pub(crate) fn walk(tables: &mut Tables, effects: &mut Vec<Effect>, era: Era) -> Result<Reply, Error> {
    let Some(mut restore) = tables.cell.restore.clone().filter(|restore| restore.era == era) else {
        return Ok(Reply::Done);
    };
    let next_stage = match restore.stage {
        RestoreStage::Resyncing => RestoreStage::Delivering,
        RestoreStage::Sweeping => RestoreStage::Swept,
        _ => return Ok(Reply::Done),
    };
    let (mut last, mut rows) = (Entity::of_key(&restore.after).unwrap_or(Entity::CLUSTER), 0);
    while rows < ROWS_MAX {
        let Some(entity) = next_entity(tables, last, KeyRange::ALL)? else {
            restore.stage = next_stage;
            effects.push(Effect::CellChanged);
            break;
        };
        rows += 1 + match (restore.stage, entity.as_conversation(), entity.as_user()) {
            _ if !tables.owns(entity.placement()) || is_planted(Planted::NoResync) => 0,
            (RestoreStage::Resyncing, Some(conversation), _) => resync(tables, effects, &restore, conversation)?,
            (RestoreStage::Sweeping, _, Some(user)) => sweep(tables, effects, &restore, user)?,
            _ => 0,
        };
        last = entity;
    }
    restore.after = last.as_bytes().to_vec();
    let reply = if restore.stage == next_stage { Reply::Done } else { Reply::InProgress };
    tables.cell.restore = Some(restore);
    Ok(reply)
}

pub(crate) fn end_resync(tables: &mut Tables, effects: &mut Vec<Effect>, era: Era) -> Reply {
    if let Some(restore) =
        tables.cell.restore.as_mut().filter(|it| (it.era, it.stage) == (era, RestoreStage::Delivering))
    {
        restore.stage = RestoreStage::Resynced;
        effects.push(Effect::CellChanged);
    }
    Reply::Done
}

/// Returns the number of members that it has visited.
fn resync(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    restore: &Restore,
    id: ConversationId,
) -> Result<usize, Error> {
    let is_new = |key| restore.era_of(key) >= restore.since;
    let is_affected = |member: UserKey| is_new(id.home()) || is_new(member.placement);
    fork(tables, id)?;
    let conversation = expect_row(tables.conversations.get(&id)?, "conversation")?;
    let group = tables.group(id)?;
    let members: Vec<(UserKey, Eseq)> = match &group {
        Some(group) => {
            let before_last = |member: &crate::groups::row::group::GroupMember| {
                member.previous_event(member.previous_event(conversation.eseq.next()))
            };
            group.members.iter().map(|member| (member.key, before_last(member))).collect()
        }
        None if conversation.has_begun() => {
            conversation.participants.iter().map(|one| (one.key(), Eseq::new(conversation.eseq.get() - 1))).collect()
        }
        None => Vec::new(),
    };
    for (member, acked) in members.iter().filter(|(member, _)| is_affected(*member)) {
        queue_in_outbox(tables, id, *member, *acked)?;
    }
    let has_erasure_records = tables.level() >= Level::ACCOUNT_RECORDS;
    for reader in conversation.participants.iter().filter(|reader| reader.read > Cseq::ZERO) {
        let is_in = group.as_ref().is_none_or(|group| group.member(reader.key()).is_some());
        let recipients = if id.kind() == ConversationKind::Direct {
            &conversation.participants[..]
        } else {
            std::slice::from_ref(reader)
        };
        // An erased user's mailbox takes no receipt before the next message, so the resync would wait for one.
        let is_erased = |since: Cseq| has_erasure_records && since == conversation.head;
        for to in recipients.iter().filter(|to| is_in && is_affected(to.key()) && !is_erased(to.since)) {
            send_read_receipt(tables, effects, (id, conversation.lineage), (&reader.user, reader.read), &to.user)?;
        }
    }
    let settings_keys: Vec<MemberSettingsKey> = keys_of(&tables.member_settings, Entity::conversation(id))?;
    for key in settings_keys.into_iter().filter(|key| is_affected(key.member)) {
        member_settings::sync(tables, effects, key)?;
    }
    Ok(members.len())
}

/// Returns the number of conversations that it has visited.
fn sweep(tables: &mut Tables, effects: &mut Vec<Effect>, restore: &Restore, user: UserKey) -> Result<usize, Error> {
    let lineage = |id: ConversationId| Lineage { incarnation: restore.era_of(id.home()).get(), ..Lineage::FIRST };
    let views: Vec<SettingsViewKey> = keys_of(&tables.settings_views, Entity::user(user))?;
    for at in &views {
        let view = expect_row(tables.settings_views.get(at)?, "personal view")?;
        // The resync has resent all member settings that the conversation's home still has.
        let era = lineage(at.conversation).incarnation;
        let is_unconfirmed = view.incarnation < era || (era > 0 && view.changed == Timestamp::default());
        if is_unconfirmed && (view.blocked.is_some() || !view.hidden.is_empty()) {
            let lost = expect_row(tables.settings_views.get_mut(at)?, "personal view")?;
            lost.hidden = HiddenMessages::default();
            if let Some(blocked) = lost.blocked.take() {
                let id = expect_row(tables.users.get(&user)?, "user")?.id.clone();
                member_settings::notify_block(tables, effects, (&id, user), &blocked, false)?;
                effects.push(Effect::AudienceChanged { user });
            }
        }
    }
    let members: Vec<MemberKey> = keys_of(&tables.members, Entity::user(user))?;
    for at in &members {
        let to = lineage(at.conversation);
        if expect_row(tables.members.get(at)?, "member")?.incarnation < to.incarnation {
            rewind(tables, effects, *at, to, &[])?;
        }
    }
    Ok(views.len() + members.len())
}

fn keys_of<K: RowKey, V: cell_store::Row + Clone>(
    table: &crate::state::table::Table<K, V>,
    entity: Entity,
) -> Result<Vec<K>, Error> {
    let Some((first, last)) = K::bounds(entity) else { return Ok(Vec::new()) };
    table.range(first, last)?.map(|row| row.map(|(key, _)| key)).collect()
}
