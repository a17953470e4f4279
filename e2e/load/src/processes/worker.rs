//! A worker process. It gets its share of a run over stdin, and reports over stdout.

use std::io::Write as _;

use tokio::io::{AsyncBufReadExt, BufReader, Lines, Stdin};

use super::message::{FromWorker, ToWorker};
use crate::chat;

/// The worker cannot communicate with its coordinator.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("failed to talk with the coordinator")]
    Pipe(#[from] std::io::Error),
    #[error("the coordinator said something else than expected: {0}")]
    Protocol(String),
}

/// Runs the coordinator's task, until it is done or the coordinator exits.
pub async fn work() -> Result<(), Error> {
    let mut input = BufReader::new(tokio::io::stdin()).lines();
    let ToWorker::Task(config) = next(&mut input).await? else { return Err(Error::Protocol("no task".into())) };
    send(&match Box::pin(work_chat(*config, &mut input)).await? {
        Ok(report) => FromWorker::Done(Box::new(report)),
        Err(cause) => FromWorker::Failed(cause),
    })
}

async fn work_chat(
    config: chat::Config,
    input: &mut Lines<BufReader<Stdin>>,
) -> Result<Result<chat::Report, String>, Error> {
    let run = match Box::pin(chat::Run::connect(config)).await {
        Ok(run) => run,
        Err(error) => return Ok(Err(with_causes(&error))),
    };
    send(&FromWorker::Ready)?;
    let (mut progress, stopper) = (run.progress(), run.stopper());
    match next(input).await? {
        ToWorker::Go => {}
        ToWorker::Stop => return Ok(Err("stopped before it began".into())),
        other @ ToWorker::Task(_) => return Err(Error::Protocol(format!("{other:?}"))),
    }
    run.start();
    let mut finish = std::pin::pin!(run.finish());
    let mut second = tokio::time::interval(std::time::Duration::from_secs(1));
    second.tick().await;
    loop {
        tokio::select! {
            report = &mut finish => return Ok(Ok(report)),
            message = next(input) => match message? {
                ToWorker::Stop => stopper.stop(),
                other => return Err(Error::Protocol(format!("{other:?}"))),
            },
            _ = second.tick() => {
                let now = *progress.borrow_and_update();
                send(&FromWorker::Progress(now))?;
            }
        }
    }
}

/// Formats an error and its causes as one line.
fn with_causes(error: &dyn std::error::Error) -> String {
    let causes = std::iter::successors(Some(error), |error| error.source());
    causes.map(ToString::to_string).collect::<Vec<_>>().join(": ")
}

async fn next(input: &mut Lines<BufReader<Stdin>>) -> Result<ToWorker, Error> {
    let closed = || std::io::Error::new(std::io::ErrorKind::UnexpectedEof, "the coordinator is gone");
    let line = input.next_line().await?.ok_or_else(closed)?;
    serde_json::from_str(&line).map_err(|error| Error::Protocol(error.to_string()))
}

fn send(message: &FromWorker) -> Result<(), Error> {
    let line = serde_json::to_string(message).map_err(std::io::Error::from)?;
    let mut out = std::io::stdout().lock();
    writeln!(out, "{line}")?;
    Ok(out.flush()?)
}
