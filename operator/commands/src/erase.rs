//! `users erase`: runs a [`cell_admin::users::Erasure`], and shows its progress. It may be interrupted and run again at any time.

use std::collections::BTreeSet;
use std::io::Write;
use std::time::Duration;

use anyhow::bail;
use cell_admin::users::{Counterpart, Erased, Erasure, ErasureOutcome, LOCKOUT_DURATION, UserConversation};
use cell_types::{Cseq, KeyRange, PlacementKey, UserId};
use operator_terminal::amount::counted;
use operator_terminal::output::print_line;
use operator_terminal::progress::Progress;

use crate::cli::EraseArgs;
use crate::homes::{Cells, Homes};
use crate::search::search;

pub(super) async fn erase(homes: Homes<impl Cells>, args: &EraseArgs) -> anyhow::Result<()> {
    let user = &args.user;
    let mut erasure = Erasure::new(user, homes);
    let mut progress = Progress::to_stdout();
    let outcome = run(&mut erasure, args, &mut progress).await;
    progress.close()?;
    let Erased { conversations, messages, reactions } = erasure.erased;
    let (conversations, messages) = (counted(conversations, "conversation"), counted(messages, "message"));
    print_line(format_args!("erased: {conversations}, {messages} and {} of {user}", counted(reactions, "reaction")))?;
    match outcome? {
        ErasureOutcome::Empty => {}
        ErasureOutcome::KeptArriving => {
            bail!("new messages to {user} kept arriving and were not erased; run the command again to erase them")
        }
        ErasureOutcome::CellUnreachable(error) => {
            return Err(error.context(
                "failed to query every cell for the user's data; run the command again when all cells are available",
            ));
        }
    }
    print_line(format_args!("checked: an export of {user} is now empty, and previously issued tokens are rejected"))?;
    erasure.missing_note().map_or(Ok(()), |why| bail!("{why}"))
}

async fn run(
    erasure: &mut Erasure<'_, Homes<impl Cells>>,
    args: &EraseArgs,
    progress: &mut Progress<impl Write>,
) -> anyhow::Result<ErasureOutcome<anyhow::Error>> {
    let user = &args.user;
    // Searches first, because that can take hours, while the user is locked out for only seconds. The home cell knows
    // the conversations that begin meanwhile.
    let matches = if args.search { search(&mut erasure.leaders, user, progress).await? } else { Vec::new() };
    let waiting = format!("revoked: waiting {} s for in-flight requests from {user}", LOCKOUT_DURATION.as_secs());
    erasure.lock_out(Duration::ZERO, || Ok(progress.print_once("revoked", &waiting)?)).await?;
    erasure.erase_conversations(from_the_start(&matches), |_| true).await?;
    erasure.erase_all(|erased| draw(erased, progress)).await
}

fn from_the_start(conversations: &[UserConversation]) -> Vec<(cell_types::ConversationId, Cseq)> {
    conversations.iter().map(|known| (known.conversation, Cseq::ZERO)).collect()
}

fn draw(erased: Erased, progress: &mut Progress<impl Write>) -> anyhow::Result<()> {
    let done = counted(erased.conversations, "conversation") + ", " + &counted(erased.messages, "message");
    Ok(progress.draw(&done, &crate::milestone(erased.conversations))?)
}

/// Repeats a user's erasure in the ranges that a restore has rolled back. It prints nothing, and is idempotent.
///
/// Data in other ranges, or newer than `erased_at`, stays, and no token is revoked, because the ID may have a new
/// owner. The restore has already repeated the revocation.
///
/// A backup note that cannot be stored is not an error here: the original note exists, and a restore must not depend on
/// writing a backup.
///
/// # Errors
/// If a cell is unavailable.
pub async fn repeat_erasure(
    cells: impl Cells,
    user: &UserId,
    erased_at: Option<cell_types::Timestamp>,
    restored: &[KeyRange],
) -> anyhow::Result<()> {
    let is_restored = |key: PlacementKey| restored.iter().any(|range| range.contains(key));
    let mut erasure = Erasure::new(user, Homes::new(cells));
    erasure.leaders.erased_at = erased_at;
    // Lists before searching, so that a conversation that begins in between is in neither list, or only in the second.
    let listed = if is_restored(user.placement()) { erasure.list_conversations().await? } else { Vec::new() };
    // A search is needed, because the user's home cell has forgotten the conversations that the restore brought back.
    let matches = search(&mut erasure.leaders, user, &mut Progress::hidden()).await?;
    let (returned, current): (Vec<_>, Vec<_>) = matches.into_iter().partition(|it| is_restored(it.conversation.home()));
    // The response is all zeros for a conversation in which the ID's next owner takes part.
    let is_left = |erased: &cell_admin::users::ErasedConversation| erased.eseq.get() > 0 || erased.cseq > Cseq::ZERO;
    erasure.erase_conversations(from_the_start(&returned), is_left).await?;
    let handled = current.iter().filter(|it| it.with != Counterpart::Left).chain(&returned);
    let handled: BTreeSet<_> = handled.map(|it| it.conversation).collect();
    // The messages of these conversations are already erased, but the restored home cell lists them again.
    let stale = listed.iter().filter(|it| !handled.contains(&it.conversation)).map(|it| (it.conversation, it.head));
    erasure.erase_conversations(stale.collect(), |_| true).await?;
    if is_restored(user.placement()) || !returned.is_empty() {
        erasure.empty_mailbox().await?;
    }
    Ok(())
}
