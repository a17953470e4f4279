//! Liveness and readiness of this replica.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use cell_gateway::Gateway;
use cell_raft::Replica;

pub(crate) const STOPPING: &str = "stopping: shutdown requested";
pub(crate) const NO_SIGNING_KEY: &str = "waiting for the signing key for resume tokens";

/// The checks behind the liveness and readiness probes.
pub trait Health: Send + Sync + 'static {
    /// `Err` explains why this process must be restarted.
    fn live(&self) -> Result<(), String>;

    /// `Err` explains why this process cannot serve clients now.
    fn ready(&self) -> Result<(), String>;

    /// Records that the process was asked to exit. It is never ready again.
    fn set_stopping(&self);
}

/// A replica is ready once it is a voter and can serve as a gateway. Readiness does not require a leader, because an
/// election must not empty the Service in front of a cell.
pub struct ReplicaHealth {
    replica: Replica,
    gateway: OnceLock<Arc<Gateway>>,
    stopping: AtomicBool,
    halted: OnceLock<String>,
}

impl ReplicaHealth {
    pub fn new(replica: Replica) -> Arc<Self> {
        Arc::new(Self { replica, gateway: OnceLock::new(), stopping: AtomicBool::new(false), halted: OnceLock::new() })
    }

    /// Registers the gateway, which then accepts clients and serves `/readyz` as the metrics port does.
    pub fn attach_gateway(self: &Arc<Self>, gateway: &Arc<Gateway>) {
        assert!(self.gateway.set(gateway.clone()).is_ok(), "a process has one gateway");
        let health = Arc::downgrade(self);
        gateway.set_readiness(move || health.upgrade().ok_or("the replica has stopped")?.ready());
    }

    /// Records that the process is fenced or rolled back. It stays live, and is never ready again.
    pub(crate) fn set_halted(&self, why: String) {
        self.halted.get_or_init(|| why);
    }

    pub fn connections(&self) -> u32 {
        let open = self.gateway.get().map_or(0, |gateway| gateway.counters().connections);
        u32::try_from(open).unwrap_or(u32::MAX)
    }

    /// The reason, or `None` if clients can be served.
    pub fn why_not_ready(&self) -> Option<String> {
        if self.stopping.load(Ordering::Relaxed) {
            return Some(STOPPING.into());
        }
        let status = self.replica.status().borrow().clone();
        if let Some(fatal) = status.fatal {
            return Some(fatal);
        }
        if let Some(why) = self.halted.get() {
            return Some(why.clone());
        }
        if !status.is_ready() {
            let why = status.messages.join("; ");
            return Some(if why.is_empty() { "not a voter of its cell yet".into() } else { why });
        }
        match self.gateway.get() {
            Some(gateway) if gateway.is_ready() => None,
            _ => Some(NO_SIGNING_KEY.into()),
        }
    }
}

impl Health for ReplicaHealth {
    fn live(&self) -> Result<(), String> {
        self.replica.status().borrow().fatal.clone().map_or(Ok(()), Err)
    }

    fn ready(&self) -> Result<(), String> {
        self.why_not_ready().map_or(Ok(()), Err)?;
        // A disruption budget allows the next eviction once this replica is ready. A new pod has a new address, which
        // its leader may need seconds to learn. Until then, the cell cannot spare another replica.
        if self.replica.status().borrow().has_caught_up {
            Ok(())
        } else {
            Err("this replica has not caught up with a leader since it started".into())
        }
    }

    fn set_stopping(&self) {
        self.stopping.store(true, Ordering::Relaxed);
    }
}
