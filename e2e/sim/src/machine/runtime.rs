//! Executes one run on one thread, with paused time, a seeded scheduler, and a hook that assigns the server's tasks to
//! simulated processes.

use std::future::Future;
use std::rc::Rc;
use std::sync::Once;
use std::time::Duration;

use cell_raft::runtime::{Hook, install};
use futures_util::future::BoxFuture;

use super::getrandom::seed_this_thread;
use super::process::Process;
use super::seed::Seed;
use crate::trace;

/// A server's futures are large, especially in debug builds.
const STACK_BYTES: usize = 16 << 20;

struct Hooks;

impl Hook for Hooks {
    fn scope(&self, task: BoxFuture<'static, ()>) -> BoxFuture<'static, ()> {
        match Process::current() {
            Some(process) => process.scope(task),
            None => task,
        }
    }

    fn seed(&self) -> u64 {
        Process::current().expect("openraft runs in a process").random()
    }

    fn disk_delay(&self) -> Duration {
        Process::current().map_or(Duration::ZERO, |process| process.disk_delay())
    }
}

/// Sends panics of simulated processes to the trace. They become findings with a replay command, which the default
/// output would bury.
fn quiet_panics() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        let usual = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |panic| match Process::current() {
            Some(process) => trace::log(|| format!("{} panics: {panic}", process.name())),
            None => usual(panic),
        }));
    });
}

/// Executes a run on a new thread, so that the thread-local state of std and other libraries starts fresh.
///
/// # Panics
/// If the simulator's own code panics.
pub fn run<F, T>(seed: Seed, simulation: impl FnOnce() -> F + Send) -> T
where
    F: Future<Output = T>,
    T: Send,
{
    quiet_panics();
    std::thread::scope(|scope| {
        let thread = std::thread::Builder::new().stack_size(STACK_BYTES).spawn_scoped(scope, || {
            seed_this_thread(seed.fork("getrandom", 0).0);
            install(Some(Rc::new(Hooks)));
            let mut builder = tokio::runtime::Builder::new_current_thread();
            builder.enable_time().start_paused(true);
            // Only lint builds lack this flag. They show that nothing else needs it.
            #[cfg(tokio_unstable)]
            builder.rng_seed(tokio::runtime::RngSeed::from_bytes(&seed.fork("tokio", 0).0.to_le_bytes()));
            let runtime = builder.build().expect("a runtime without I/O needs nothing that can be missing");
            runtime.block_on(simulation())
        });
        let ended = thread.expect("the system gives a thread").join();
        ended.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}
