//! Passes the server API's changes to the executor, and renders their replies.

use cell_api::{Json, Outcome, model};
use cell_core::Reply;
use cell_core::record::{Action, Change, ImportOutcome, Violation};
use cell_protocol::{ErrorCode, Failure};
use cell_types::{ConversationId, Cseq};

use crate::chat::home::Home;

pub(super) async fn serve(home: &Home, change: Change) -> Outcome {
    if let Action::Silence(silence) = &change.action
        && silence.until != cell_types::Timestamp::default()
    {
        crate::chat::home::refusal::in_future(silence.until, home.leader.replica.time())?;
    }
    let (actor, action) = (change.actor.clone(), change.action.clone());
    Ok(match (home.executor.run(change).await?, action, actor.user()) {
        (Reply::Sent { conversation: conv, cseq, ts, again: dup }, Action::Send(send), _) => {
            Json::of(&model::Sent { conv, cseq, ts, mid: send.mid, dup })
        }
        (Reply::Import(outcome), Action::Import(import), _) => imported(import.conversation, import.after, outcome)?,
        (_, Action::ReserveFile(reserve), Some(user)) => Json::of(&home.attachments.reservation(user, &reserve)?),
        (Reply::Created { conversation }, ..) => Json::of(&model::Created { conv: conversation }),
        (Reply::Amended { revision }, ..) => Json::of(&model::Revision { rev: revision }),
        _ => Json::EMPTY,
    })
}

fn imported(conv: ConversationId, after: Cseq, outcome: ImportOutcome) -> Outcome {
    match outcome {
        ImportOutcome::Appended { head } => Ok(Json::of(&model::Imported { conv, head, dup: false })),
        ImportOutcome::Repeated { head } => Ok(Json::of(&model::Imported { conv, head, dup: true })),
        ImportOutcome::Misplaced { head } => {
            Err(conflict(head, format!("after is {after}, but the conversation's head is {head}")))
        }
        ImportOutcome::Live { head } => Err(conflict(head, "the conversation has messages that were not imported")),
        ImportOutcome::Invalid { index, violation } => {
            let is_size = violation == Violation::TooManyReactions;
            let code = if is_size { ErrorCode::TooLarge } else { ErrorCode::BadRequest };
            Err(Failure::new(code, format!("msgs[{index}].{violation}")))
        }
    }
}

fn conflict(head: Cseq, detail: impl Into<String>) -> Failure {
    Failure { head: Some(head), ..Failure::new(ErrorCode::Conflict, detail) }
}
