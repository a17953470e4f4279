//! Waiting until the operator has done what was asked for. Its own words say how far it is.

use std::cell::Cell;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{bail, ensure};
use crds::ChatClusterObject;
use operator_show::output::say;
use operator_show::progress::Progress;
use tokio::time::{Instant, sleep};

use super::status::{NOT_SEEN, condition, holding};
use crate::place::Place;

const BETWEEN_LOOKS: Duration = Duration::from_secs(1);

/// A block that passes by itself, for example at an election, is none.
const BLOCKED_MAX: Duration = Duration::from_secs(15);

/// How far it is.
pub(super) enum State {
    Done(String),
    /// What is waited for.
    GoesOn(String),
    /// It will not come any more.
    GivenUp(String),
}

/// Looks every second. Ctrl-C ends the looking and not the work.
pub(super) async fn wait(look: impl AsyncFn() -> anyhow::Result<State>) -> anyhow::Result<ExitCode> {
    let mut progress = Progress::to_stdout();
    let done = loop {
        match look().await? {
            State::Done(done) => break done,
            State::GivenUp(why) => bail!("{why}"),
            State::GoesOn(what) => progress.draw(&what, &what)?,
        }
        sleep(BETWEEN_LOOKS).await;
    };
    progress.close()?;
    say(done)?;
    Ok(ExitCode::SUCCESS)
}

/// The same for what a cluster does not do while it is paused or blocked.
pub(super) async fn wait_unless_stuck(
    place: &Place,
    look: impl AsyncFn(&ChatClusterObject) -> anyhow::Result<State>,
) -> anyhow::Result<ExitCode> {
    let free_at = Cell::new(Instant::now());
    wait(async || {
        let cluster = place.cluster().await?;
        let state = look(&cluster).await?;
        if !matches!(state, State::GoesOn(_)) {
            return Ok(state);
        }
        refuse_if_paused(&cluster)?;
        let Some(blocked) = holding(&cluster, "Blocked") else {
            free_at.set(Instant::now());
            return Ok(state);
        };
        let why = format!("it does not go on by itself: {blocked}");
        Ok(if free_at.get().elapsed() < BLOCKED_MAX { State::GoesOn(why) } else { State::GivenUp(why) })
    })
    .await
}

pub(super) fn refuse_if_paused(cluster: &ChatClusterObject) -> anyhow::Result<()> {
    ensure!(cluster.spec.paused != Some(true), "the ChatCluster is paused: nothing is done until spec.paused is false");
    Ok(())
}

/// Until everything is as wished.
pub(super) async fn until_as_wished(place: &Place) -> anyhow::Result<ExitCode> {
    wait_unless_stuck(place, async |cluster| {
        let is_seen =
            cluster.status.as_ref().is_some_and(|status| status.observed_generation == cluster.metadata.generation);
        Ok(match (holding(cluster, "Progressing"), condition(cluster, "Ready").filter(|_| is_seen)) {
            (Some(what), _) => State::GoesOn(what.to_owned()),
            (None, Some(ready)) if ready.status == "True" => State::Done(ready.message.clone()),
            (None, Some(ready)) => State::GoesOn(ready.message.clone()),
            (None, None) => State::GoesOn(NOT_SEEN.to_owned()),
        })
    })
    .await
}
