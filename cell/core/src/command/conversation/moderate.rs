//! Applies a client's command together with the leader's verdict, and lets the leader check whether a command needs a
//! verdict.

use crate::command::file;
use crate::command::group::{join, rename};
use crate::record::{Join, ReserveFile};
use crate::row::RequestsKey;
use crate::stored::{Extras, Labels};
use cell_types::{Body, ConversationKind};
use cell_types::{ConversationId, MessageId, UserId};

use super::amend::{self, amend};
use super::backend::Actor;
use super::send::{self, Author, SendRequest, send_as};
use crate::command::group::change_members::{self, Decision, change_members};
use crate::command::group::make_group::{earlier_answer, make_group};
use crate::record::{Amend, AmendKind, Moderated, Recipient, Screened, Screening, SendMessage, Verdict};
use crate::row::Conversation;
use crate::stored::Lineage;
use crate::tables::Tables;
use crate::{Effect, Error, Rejection, Reply, State};

pub(in crate::command) const NO_NEW_DIRECT: Rejection =
    Rejection::Denied("only the application can start a direct conversation");

pub(super) fn moderate(tables: &mut Tables, effects: &mut Vec<Effect>, moderated: &Moderated) -> Result<Reply, Error> {
    let Moderated { command, verdict, may_start_direct } = moderated;
    if (*verdict == Verdict::Refuse || !may_start_direct)
        && let Some(rejection) = veto(tables, command, verdict, *may_start_direct)?
    {
        return Ok(Reply::Rejected(rejection));
    }
    run(tables, effects, command, if let Verdict::Replace(body) = verdict { Some(body) } else { None })
}

/// Why a refused or restricted command must not run. A repeat runs, and gets its first answer.
pub(super) fn veto(
    tables: &Tables,
    command: &Screened,
    verdict: &Verdict,
    may_start_direct: bool,
) -> Result<Option<Rejection>, Error> {
    Ok(match screen(tables, command, may_start_direct)? {
        // The command reaches this answer itself, and an `add` then abandons its later parts.
        Screening::Refused(Rejection::MidReuse) | Screening::Repeat => None,
        Screening::Refused(rejection) => Some(rejection),
        Screening::Permitted { .. } => (*verdict == Verdict::Refuse).then_some(Rejection::Vetoed),
    })
}

fn run(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    command: &Screened,
    replacement: Option<&Body>,
) -> Result<Reply, Error> {
    match command {
        Screened::Send(send) => {
            send_as(tables, effects, SendRequest::of(send, Author::Client), replacement, Extras::default())
        }
        Screened::SendFiles(send, files) => send_as(
            tables,
            effects,
            SendRequest { send, author: Author::Client, files },
            replacement,
            Extras::default(),
        ),
        Screened::Edit(edit) => match (&edit.change, replacement) {
            (AmendKind::Edit { mid, .. }, Some(body)) => {
                let change = AmendKind::Edit { mid: *mid, body: body.clone() };
                amend(tables, effects, &Amend { change, ..edit.clone() })
            }
            _ => amend(tables, effects, edit),
        },
        Screened::MakeGroup(make, left_out) => make_group(tables, effects, make, left_out),
        Screened::Add(add, left_out) => change_members(tables, effects, add, left_out),
        Screened::React(..) | Screened::Rename(_) | Screened::Upload(_) | Screened::Join(..) => {
            Ok(Reply::Rejected(Rejection::Invalid("this command takes no verdict")))
        }
    }
}

impl State {
    /// What the backend has attached to a conversation, for the hook.
    pub fn labels(&self, id: ConversationId) -> Result<Labels, Error> {
        self.tables.conversations.get(&id)?.map_or_else(|| Ok(Labels::default()), |_| self.tables.home_labels(id))
    }

    /// What `apply` would do with a command now, apart from a full backlog and a predecessor that has not arrived. An `add` is a repeat
    /// only if all its parts are.
    pub fn screen(&self, command: &Screened, may_start_direct: bool) -> Result<Screening, Error> {
        let mut screening = screen(&self.tables, command, may_start_direct)?;
        if let Screened::Add(first, _) = command {
            let mut part = first.clone();
            while screening == Screening::Repeat
                && let Some(next) = part.next_part()
            {
                screening = screen(&self.tables, &Screened::Add(next.clone(), Vec::new()), may_start_direct)?;
                part = next;
            }
        }
        Ok(screening)
    }
}

fn is_answered(tables: &Tables, conversation: ConversationId, user: &UserId, mid: MessageId) -> Result<bool, Error> {
    Ok(tables
        .requests
        .get(&RequestsKey { conversation, member: user.key() })?
        .is_some_and(|known| known.find(mid).is_some()))
}

fn screen(tables: &Tables, command: &Screened, may_start_direct: bool) -> Result<Screening, Error> {
    let id = command.conversation();
    if let Err(rejection) = tables.check_owner(id.home()) {
        return Ok(Screening::Refused(rejection));
    }
    let answer = match command {
        Screened::Send(send) => send::earlier_answer_or_refusal(tables, id, send, &[])?,
        Screened::SendFiles(send, files) => send::earlier_answer_or_refusal(tables, id, send, files)?,
        Screened::Edit(edit) => amend::decide(tables, edit, Actor::Client)?.err(),
        Screened::MakeGroup(make, _) => earlier_answer(tables, id, make)?,
        Screened::Add(add, _) => match change_members::decide(tables, add, Actor::Client)? {
            Decision::Reply(reply) => Some(reply),
            Decision::Accepted => Some(Reply::Done),
            Decision::New => None,
        },
        Screened::React(Some(mid), Amend { by: user, .. }) | Screened::Join(Some(mid), Join { user, .. })
            if is_answered(tables, id, user, *mid)? =>
        {
            Some(Reply::Done)
        }
        // One that changes nothing now may change something after the commands before it, so it is no repeat.
        Screened::React(_, react) => {
            amend::decide(tables, react, Actor::Client)?.err().filter(|reply| matches!(reply, Reply::Rejected(_)))
        }
        Screened::Join(_, join) => join::refusal(tables, join)?.map(Reply::Rejected),
        Screened::Rename(request) => rename::earlier_answer_or_refusal(tables, request)?,
        Screened::Upload(reserve) => file::earlier_answer_or_refusal(tables, reserve)?,
    };
    match answer {
        Some(Reply::Rejected(rejection)) => return Ok(Screening::Refused(rejection)),
        Some(_) => return Ok(Screening::Repeat),
        None if id.kind() == ConversationKind::Group => return Ok(Screening::Permitted { users: None }),
        None => {}
    }
    let known = tables.conversations.get(&id)?;
    if !may_start_direct && known.as_ref().is_none_or(|known| !known.exists()) {
        return Ok(Screening::Refused(NO_NEW_DIRECT));
    }
    let users = match (known, command) {
        (Some(known), _) => known.direct_users(id),
        (
            None,
            Screened::Send(SendMessage { sender, to: Recipient::User(other), .. })
            | Screened::Upload(ReserveFile { uploader: sender, to: Recipient::User(other), .. }),
        ) => Conversation::direct(sender, other, Lineage::FIRST).direct_users(id),
        (None, _) => None,
    };
    Ok(Screening::Permitted { users })
}
