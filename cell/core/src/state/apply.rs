//! Applies log entries, and chains their outcomes into the digest.

use bytes::Bytes;
use cell_store::Error;

use super::position::LogPosition;
use super::{State, digest, dispatch, work};
use crate::record::Batch;
use crate::record::effect::Effect;
use crate::record::reply::Reply;

impl State {
    /// Applies one log entry. Answers each command in order; `effects` are appended.
    ///
    /// After an error the state is half-way through the entry: the process must stop.
    pub fn apply(&mut self, at: LogPosition, batch: &Batch, effects: &mut Vec<Effect>) -> Result<Vec<Reply>, Error> {
        self.check_order(at)?;
        // Replicas differ in what they have fetched.
        let cache = self.tables.cache.take();
        self.tables.index = at.index;
        let log_time = &mut self.tables.position.log_time;
        *log_time = batch.stamp.max(*log_time);
        let first_effect = effects.len();
        let mut replies = Vec::with_capacity(batch.commands.len());
        for command in &batch.commands {
            let (before, rows) = (effects.len(), work::rows_before(command, &self.tables));
            replies.push(dispatch::run(&mut self.tables, &self.digests, command, effects)?);
            let (commands, bytes) = work::of(command, &effects[before..], &mut self.tables, rows);
            self.imported += if work::imported(command) > 0 { commands } else { 0 };
            self.changed = (self.changed.0 + commands, self.changed.1 + bytes);
        }
        self.tables.finish_entry(effects)?;
        self.tables.cache = cache;
        self.advance(at, &replies, &effects[first_effect..]);
        Ok(replies)
    }

    /// Notes a log entry that carries no commands (a blank, or a membership with its opaque bytes).
    pub fn note(&mut self, at: LogPosition, membership: Option<Bytes>) {
        if let Some(membership) = membership {
            self.tables.position.membership = Some((at, membership));
        }
        self.advance(at, &[], &[]);
    }

    fn check_order(&self, at: LogPosition) -> Result<(), Error> {
        match self.tables.position.applied {
            Some(last) if at.index <= last.index => Err(Error::OutOfTurn { last: last.index, got: at.index }),
            _ => Ok(()),
        }
    }

    fn advance(&mut self, at: LogPosition, replies: &[Reply], effects: &[Effect]) {
        let position = &mut self.tables.position;
        position.applied = Some(at);
        let outcome = (replies, effects, self.tables.decisions.as_slice());
        position.digest = digest::chain(&mut self.digest_input, position.digest, at, outcome);
        self.tables.decisions.clear();
        self.digests.push(at.index, position.digest);
    }
}
