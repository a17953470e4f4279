//! Tests a database as the log uses it, with transactions of all kinds that are acknowledged one by one.

use std::io;

use cell_raft::open_database;
use rand::RngExt;
use redb::{Database, Durability};

use super::Report;
use super::contents::Contents;
use super::life::{Doing, End, Kept, Machine};
use super::past::Past;

/// Small enough that redb writes pages before it commits.
const CACHE_BYTES: usize = 64 << 10;

/// The expected contents of the database.
#[derive(Default)]
pub(super) struct Tables(Past<Contents>);

impl Kept for Tables {
    fn process(&mut self, machine: &mut Machine, report: &mut Report) -> Result<(), End> {
        machine.doing = if self.0.is_acknowledged() { Doing::Opening } else { Doing::Creating };
        let database = self.open(machine).map_err(|error| machine.end("does not open", error))?;
        let mut now = Contents::read(&database).map_err(|error| machine.end("is not readable", error))?;
        self.0.settle(now.clone()).map_err(End::Broken)?;
        machine.doing = Doing::Writing;
        for _ in 0..machine.random.random_range(1..12) {
            let done = self.transact(&database, &mut now, machine, report);
            done.map_err(|error| machine.end("does not write", error))?;
        }
        if machine.random.random() {
            machine.disk.unmount();
            return Ok(());
        }
        machine.doing = Doing::Closing;
        // Closing also persists the non-durable commits.
        self.0.attempt(now);
        database.close().map_err(|error| machine.end("does not close", error))?;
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
