//! `--search`: collects a user's conversations from the conversations' home cells. It is needed if a recovery by
//! release 0.1.0 has left the user's home cell without some of them.

use std::io::Write;
use std::time::Duration;

use cell_admin::Client;
use cell_admin::users::{SearchResults, StepCall, UserConversation, UserStep};
use cell_types::{ConversationId, UserId};
use operator_terminal::progress::Progress;
use tokio::time::sleep;

use crate::homes::{Cells, Homes, Unavailable};

/// The pause after each page of a few hundred conversations, which leaves room for other requests.
const PAUSE: Duration = Duration::from_millis(5);

/// How long to wait for a cell that is down. It is long because the search may have taken hours, and would have to
/// start over.
const OUTAGE_TIMEOUT: Duration = Duration::from_secs(600);

/// Scans every conversation in the cluster. The result includes groups from which the user was erased.
pub(crate) async fn search(
    homes: &mut Homes<impl Cells>,
    user: &UserId,
    progress: &mut Progress<impl Write>,
) -> anyhow::Result<Vec<UserConversation>> {
    let (mut all, mut rest) = (Vec::new(), Some(ConversationId::FIRST));
    while let Some(from) = rest {
        let percent = from.home().get() / (u64::MAX / 100);
        progress.draw(&format!("searching all conversations: {percent} %"), &format!("{} tenths", percent / 10))?;
        let call =
            async |owner: &Client| owner.user_step(&StepCall::new(user.clone(), UserStep::Search { from })).await;
        let SearchResults { conversations, next } = match homes.call(from.home(), call).await {
            Err(error) if error.is::<Unavailable>() => {
                let notice = format!("search paused, retrying for up to {} s: {error}", OUTAGE_TIMEOUT.as_secs());
                progress.draw(&notice, &notice)?;
                homes.call_within(OUTAGE_TIMEOUT, from.home(), call).await?
            }
            page => page?,
        };
        all.extend(conversations);
        rest = next;
        sleep(PAUSE).await;
    }
    Ok(all)
}
