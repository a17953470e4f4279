//! Tests a database as the log uses it, with transactions of all kinds that are acknowledged one by one.

use std::io;

use cell_raft::open_database;
use rand::RngExt;
use redb::{Database, Durability};

use super::Report;
use super::contents::Contents;
use super::expected::Expected;
use super::trial::{Activity, Failure, Machine, Store};

/// Small enough that redb writes pages before it commits.
const CACHE_BYTES: usize = 64 << 10;

/// The expected contents of the database.
#[derive(Default)]
pub(super) struct Tables(Expected<Contents>);

impl Store for Tables {
    fn process(&mut self, machine: &mut Machine, report: &mut Report) -> Result<(), Failure> {
        machine.activity = if self.0.is_acknowledged() { Activity::Opening } else { Activity::Creating };
        let database = self.open(machine).map_err(|error| machine.classify("does not open", error))?;
        let mut now = Contents::read(&database).map_err(|error| machine.classify("is not readable", error))?;
        self.0.verify(now.clone()).map_err(Failure::Violation)?;
        machine.activity = Activity::Writing;
        for _ in 0..machine.random.random_range(1..12) {
            let done = self.transact(&database, &mut now, machine, report);
            done.map_err(|error| machine.classify("does not write", error))?;
        }
        if machine.random.random() {
            machine.disk.unmount();
            return Ok(());
        }
        machine.activity = Activity::Closing;
        // Closing also persists the non-durable commits.
        self.0.attempt(now);
        database.close().map_err(|error| machine.classify("does not close", error))?;
        self.0.acknowledge();
        Ok(())
    }
}

impl Tables {
    fn open(&mut self, machine: &mut Machine) -> io::Result<Database> {
        open_database(&*machine.volume(), "tables.redb", CACHE_BYTES, |database| {
            let fresh = Contents::fresh(machine.random.random());
            self.0.create(fresh.clone());
            fill(database, &fresh).map_err(io::Error::other)
        })
    }

    fn transact(
        &mut self,
        database: &Database,
        now: &mut Contents,
        machine: &mut Machine,
        report: &mut Report,
    ) -> Result<(), redb::Error> {
        let mut transaction = database.begin_write()?;
        let is_durable = machine.random.random_bool(0.7);
        transaction.set_durability(if is_durable { Durability::Immediate } else { Durability::None })?;
        // Checkpoints use quick repair, and the log does not.
        transaction.set_quick_repair(is_durable && machine.random.random());
        now.change(&transaction, &mut machine.random)?;
        if is_durable {
            self.0.attempt(now.clone());
        }
        transaction.commit()?;
        if is_durable {
            self.0.acknowledge();
            report.commits += 1;
        }
        Ok(())
    }
}

fn fill(database: &Database, contents: &Contents) -> Result<(), redb::Error> {
    let transaction = database.begin_write()?;
    contents.write_all(&transaction)?;
    Ok(transaction.commit()?)
}
