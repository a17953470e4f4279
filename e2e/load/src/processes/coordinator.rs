//! Starts workers, lets them begin together, and merges their reports.

use std::process::Stdio;

use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::process::{Child, ChildStdin, Command};
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use super::message::{FromWorker, ToWorker};
use crate::chat::{Config, Progress, Report};

/// The most worker lines that are queued for the coordinator: a few seconds of progress.
const LINES_MAX: usize = 256;

/// The work could not be distributed, or a worker failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("failed to start a worker")]
    Spawn(#[source] std::io::Error),
    #[error("failed to talk with worker {worker}")]
    Pipe { worker: usize, source: std::io::Error },
    #[error("worker {worker} ended without a report")]
    Exited { worker: usize },
    #[error("worker {worker}: {cause}")]
    Failed { worker: usize, cause: String },
    #[error("worker {worker} said something else than expected: {line}")]
    Protocol { worker: usize, line: String },
}

/// A set of workers that are ready.
#[derive(Debug)]
pub struct WorkerPool {
    workers: Vec<Worker>,
    lines: mpsc::Receiver<(usize, Option<String>)>,
    _readers: JoinSet<()>,
}

#[derive(Debug)]
struct Worker {
    stdin: ChildStdin,
    last: Progress,
    report: Option<Report>,
    /// The process is killed when this is dropped.
    _child: Child,
}

/// An update from the workers.
#[derive(Debug)]
pub enum PoolEvent {
    Progress(Progress),
    Done(Vec<Report>),
}

impl WorkerPool {
    /// Starts one worker for each task and waits until all are ready.
    pub async fn start(tasks: Vec<Config>) -> Result<Self, Error> {
        let program = &std::env::current_exe().map_err(Error::Spawn)?;
        let (sender, lines) = mpsc::channel(LINES_MAX);
        let mut readers = JoinSet::new();
        let mut workers = Vec::new();
        for (index, task) in tasks.into_iter().enumerate() {
            let mut command = Command::new(program);
            // In its own process group, so that Ctrl-C reaches only the coordinator, which stops the workers
            // gracefully.
            command.arg("worker").stdin(Stdio::piped()).stdout(Stdio::piped()).process_group(0).kill_on_drop(true);
            let mut child = command.spawn().map_err(Error::Spawn)?;
            let stdin = child.stdin.take().expect("stdin is piped");
            let mut output = BufReader::new(child.stdout.take().expect("stdout is piped")).lines();
            let sender = sender.clone();
            readers.spawn(async move {
                loop {
                    let line = output.next_line().await.unwrap_or(None);
                    let is_last = line.is_none();
                    if sender.send((index, line)).await.is_err() || is_last {
                        return;
                    }
                }
            });
            let mut worker = Worker { stdin, last: Progress::default(), report: None, _child: child };
            worker.send(index, &ToWorker::Task(Box::new(task))).await?;
            workers.push(worker);
        }
        let mut pool = Self { workers, lines, _readers: readers };
        for _ in 0..pool.workers.len() {
            let (worker, message) = pool.next().await?;
            let FromWorker::Ready = message else {
                return Err(Error::Protocol { worker, line: format!("{message:?}") });
            };
        }
        Ok(pool)
    }

    pub async fn broadcast(&mut self, message: &ToWorker) -> Result<(), Error> {
        for (index, worker) in self.workers.iter_mut().enumerate() {
            worker.send(index, message).await?;
        }
        Ok(())
    }

    /// The next update: about once per second, and at the end. Cancel-safe.
    pub async fn next_event(&mut self) -> Result<PoolEvent, Error> {
        loop {
            match self.next().await? {
                (worker, FromWorker::Progress(progress)) => {
                    self.workers[worker].last = progress;
                    // The first worker's reports set the pace for all.
                    if worker == 0 {
                        let mut sum = Progress::default();
                        self.workers.iter().for_each(|worker| sum.add(&worker.last));
                        return Ok(PoolEvent::Progress(sum));
                    }
                }
                (worker, FromWorker::Done(report)) => {
                    self.workers[worker].report = Some(*report);
                    if self.workers.iter().all(|worker| worker.report.is_some()) {
                        return Ok(PoolEvent::Done(
                            self.workers.iter_mut().filter_map(|worker| worker.report.take()).collect(),
                        ));
                    }
                }
                (worker, message) => return Err(Error::Protocol { worker, line: format!("{message:?}") }),
            }
        }
    }

    async fn next(&mut self) -> Result<(usize, FromWorker), Error> {
        loop {
            let (worker, line) = self.lines.recv().await.ok_or(Error::Exited { worker: 0 })?;
            let Some(line) = line else {
                if self.workers[worker].report.is_some() {
                    continue;
                }
                return Err(Error::Exited { worker });
            };
            return match serde_json::from_str(&line) {
                Ok(FromWorker::Failed(cause)) => Err(Error::Failed { worker, cause }),
                Ok(message) => Ok((worker, message)),
                Err(_) => Err(Error::Protocol { worker, line }),
            };
        }
    }
}

impl Worker {
    async fn send(&mut self, worker: usize, message: &ToWorker) -> Result<(), Error> {
        let mut line = serde_json::to_string(message).expect("messages to workers are plain data");
        line.push('\n');
        self.stdin.write_all(line.as_bytes()).await.map_err(|source| Error::Pipe { worker, source })
    }
}
