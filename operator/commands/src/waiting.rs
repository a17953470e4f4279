//! Follows an accepted request until the planner has carried it out, and prints its progress.

use std::io::Stdout;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::bail;
use operator_terminal::output::print_line;
use operator_terminal::progress::Progress;
use tokio::time::{Instant, sleep};

const POLL_INTERVAL: Duration = Duration::from_millis(300);
/// A long wait backs off to this interval, because polls compete with messages for CPU.
const POLL_INTERVAL_MAX: Duration = Duration::from_secs(1);
/// The shell's conventional exit code for Ctrl-C.
const EXIT_INTERRUPTED: u8 = 130;

/// How a program follows its requests.
#[derive(Debug, Clone, Copy)]
pub struct Waiter {
    /// As users type it.
    pub program: &'static str,
    /// Consecutive polls that must report a final state.
    pub confirmations: u32,
    /// How long a block must last to count. Some clear by themselves, for example after an election.
    pub blocked_max: Duration,
}

/// The state of the awaited operation.
#[derive(Debug, PartialEq, Eq)]
pub enum State {
    Done(String),
    InProgress {
        line: String,
        /// If the output cannot be redrawn, the line is printed again whenever this value changes.
        milestone: String,
    },
    /// The operation cannot complete any more.
    Failed(String),
}

/// What one poll has found.
#[derive(Debug)]
pub struct Poll {
    pub state: State,
    /// Lines to print once each, with the key that identifies them.
    pub steps: Vec<(String, String)>,
    /// The error to end with if an administrator is needed.
    pub block: Option<String>,
}

impl State {
    /// Every change of this line is a milestone.
    pub fn in_progress(line: String) -> Self {
        Self::InProgress { milestone: line.clone(), line }
    }
}

impl From<State> for Poll {
    fn from(state: State) -> Self {
        Self { state, steps: Vec::new(), block: None }
    }
}

impl Waiter {
    /// Ends a command that does not wait.
    ///
    /// # Errors
    /// If the output cannot be written.
    pub fn accepted(self, what: &str) -> anyhow::Result<ExitCode> {
        print_line(format_args!("{what}; follow the progress with `{} status --watch`", self.program))?;
        Ok(ExitCode::SUCCESS)
    }

    /// Polls until a final state. Ctrl-C stops the waiting, but not the operation.
    ///
    /// # Errors
    /// If a poll or the operation fails, or if the operation stays blocked.
    pub async fn wait(self, poll: impl AsyncFn() -> anyhow::Result<Poll>) -> anyhow::Result<ExitCode> {
        let mut progress = Progress::to_stdout();
        let done = tokio::select! {
            done = self.follow(poll, &mut progress) => done.map(Some),
            interrupted = tokio::signal::ctrl_c() => interrupted.map(|()| None).map_err(Into::into),
        };
        progress.close()?;
        let Some(done) = done? else {
            print_line(format_args!(
                "stopped waiting; the operation continues, follow it with `{} status --watch`",
                self.program
            ))?;
            return Ok(ExitCode::from(EXIT_INTERRUPTED));
        };
        print_line(done)?;
        Ok(ExitCode::SUCCESS)
    }

    async fn follow(
        self,
        poll: impl AsyncFn() -> anyhow::Result<Poll>,
        progress: &mut Progress<Stdout>,
    ) -> anyhow::Result<String> {
        let (mut confirmations, mut blocked_since, began) = (0, None, Instant::now());
        loop {
            let Poll { state, steps, block } = poll().await?;
            steps.iter().try_for_each(|(key, line)| progress.print_once(key, line))?;
            match block {
                Some(why) if blocked_since.get_or_insert_with(Instant::now).elapsed() > self.blocked_max => {
                    bail!("{why}")
                }
                Some(_) => {}
                None => blocked_since = None,
            }
            confirmations = if matches!(state, State::InProgress { .. }) { 0 } else { confirmations + 1 };
            match state {
                State::InProgress { line, milestone } => progress.draw(&line, &milestone)?,
                State::Done(done) if confirmations >= self.confirmations => return Ok(done),
                State::Failed(why) if confirmations >= self.confirmations => bail!("{why}"),
                State::Done(_) | State::Failed(_) => {}
            }
            let pause_max = if confirmations == 0 { POLL_INTERVAL_MAX } else { POLL_INTERVAL };
            sleep((began.elapsed() / 10).clamp(POLL_INTERVAL, pause_max)).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use super::*;

    const WAITER: Waiter = Waiter { program: "test", confirmations: 2, blocked_max: Duration::from_secs(10) };

    /// A letter is the state of one poll: done, waiting, or blocked. The last one repeats.
    async fn outcome(script: &str) -> Result<String, String> {
        let (letters, last) = (RefCell::new(script.chars().enumerate()), script.chars().enumerate().last().unwrap());
        let poll = async || {
            let (index, letter) = letters.borrow_mut().next().unwrap_or(last);
            let state =
                if letter == 'd' { State::Done(format!("poll {index}")) } else { State::in_progress(String::new()) };
            Ok(Poll { block: (letter == 'b').then(|| "blocked".to_owned()), ..state.into() })
        };
        WAITER.follow(poll, &mut Progress::to_stdout()).await.map_err(|error| error.to_string())
    }

    #[tokio::test(start_paused = true)]
    async fn a_final_state_counts_only_when_it_repeats() {
        assert_eq!(outcome("wdwddw").await.as_deref(), Ok("poll 4"));
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_lasting_block_ends_the_wait() {
        assert_eq!(outcome(&format!("{}d", "bbbbbw".repeat(10))).await.as_deref(), Ok("poll 60"));
        assert_eq!(outcome("wb").await, Err("blocked".to_owned()));
    }
}
