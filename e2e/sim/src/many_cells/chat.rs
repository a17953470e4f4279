//! Measures the CPU time of a delivered direct message, with the same load on every cell.

use std::time::Duration;

use cell_types::UserId;
use rand::RngExt;
use rand::rngs::SmallRng;
use tokio::task::LocalSet;
use tokio::time::interval;

use super::fleet::Fleet;
use super::keys;
use super::user::Users;
use crate::machine::{self, Seed};
use crate::network::Window;
use crate::trace;

/// Each is connected to a random cell's replica.
const USERS_PER_CELL: usize = 20;

/// Each user writes to this many others, chosen at random from the whole cluster.
const CONTACTS: usize = 3;

/// Each cell's users send one message per tick: 100 per second.
const TICK: Duration = Duration::from_millis(10);

/// The result of [`chat`].
#[derive(Debug, Clone)]
pub struct Chat {
    pub cells: u32,
    pub delivered: u64,
    /// The CPU time of all processes, the clients, and the simulated network and disks.
    pub cpu: Duration,
    pub traffic: Window,
}

/// Creates every conversation, and then measures for `duration` of simulated time. `cpu` reads the calling thread's CPU time.
///
/// # Errors
/// If a process or session fails, or a message is not delivered.
pub fn chat(cells: u32, duration: Duration, seed: Seed, cpu: fn() -> Duration) -> anyhow::Result<Chat> {
    machine::run(seed, || async move { LocalSet::new().run_until(Box::pin(measure(cells, duration, seed, cpu))).await })
}

async fn measure(cells: u32, duration: Duration, seed: Seed, cpu: fn() -> Duration) -> anyhow::Result<Chat> {
    trace::begin(false);
    let fleet = Fleet::start(cells, seed).await?;
    let mut random = seed.fork("users", 0).rng();
    let mut load = Load::connect(Users::new(fleet.network.clone()), cells, &mut random);
    load.users.settle().await?;
    load.send(USERS_PER_CELL * CONTACTS).await?;

    let (delivered, began) = (load.users.delivered(), cpu());
    let ticks = usize::try_from(duration.as_millis() / TICK.as_millis())?;
    let (traffic, sent) = fleet.network.measure(load.send(ticks)).await;
    let cpu = cpu() - began;
    sent?;
    fleet.check()?;
    Ok(Chat { cells, delivered: load.users.delivered() - delivered, cpu, traffic })
}

struct Load {
    users: Users,
    /// Each user's contacts, by user index. The users of one cell are adjacent.
    contacts: Vec<[UserId; CONTACTS]>,
}

impl Load {
    fn connect(mut users: Users, cells: u32, random: &mut SmallRng) -> Self {
        let all = keys::users(cells, USERS_PER_CELL).concat();
        let mut connect = |user: &UserId| {
            let index = users.connect(user.clone(), random.random_range(0..cells));
            std::array::from_fn(|_| all[(index + random.random_range(1..all.len())) % all.len()].clone())
        };
        let contacts = all.iter().map(&mut connect).collect();
        Self { users, contacts }
    }

    /// Users and their contacts take turns. Returns when everything is delivered.
    async fn send(&mut self, ticks: usize) -> anyhow::Result<()> {
        let mut interval = interval(TICK);
        for tick in 0..ticks {
            interval.tick().await;
            for sender in (tick % USERS_PER_CELL..self.contacts.len()).step_by(USERS_PER_CELL) {
                self.users.send(sender, &self.contacts[sender][tick / USERS_PER_CELL % CONTACTS])?;
            }
        }
        self.users.settle().await
    }
}
