//! The gateways without storage of a run, and the faults that hit them.

use rand::RngExt;
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom;
use serde::{Deserialize, Serialize};

/// Far more than tokens and sessions tolerate, so a gateway that used its own clock would be noticed.
const CLOCK_OFF_MS_MAX: i64 = 30 * 24 * 3_600_000;

/// One gateway.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GatewayPlan {
    /// How far its machine's clock is ahead, for the whole run.
    pub clock_off_ms: i64,
    /// Its faults, which happen one after the other.
    pub faults: Vec<GatewayFault>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct GatewayFault {
    /// The delay after the end of the previous fault.
    pub after_ms: u64,
    pub for_ms: u64,
    pub what: GatewayFaultKind,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum GatewayFaultKind {
    Kill,
    Terminate,
    /// Its connections stay open at the other end.
    PowerLoss,
    Pause,
    /// The gateway reaches its clients, but no replica.
    CutOff,
}

impl GatewayFaultKind {
    pub const ALL: [Self; 5] = [Self::Kill, Self::Terminate, Self::PowerLoss, Self::Pause, Self::CutOff];

    /// Its name among the faults of an outcome.
    pub fn kind(self) -> &'static str {
        match self {
            Self::Kill => "gateway killed",
            Self::Terminate => "gateway terminated",
            Self::PowerLoss => "gateway without power",
            Self::Pause => "gateway paused",
            Self::CutOff => "gateway cut off",
        }
    }
}

impl GatewayPlan {
    pub(super) fn draw(random: &mut SmallRng, chaos_ms: u64) -> Self {
        let count = random.random_range(1..=3);
        let fault = |_| GatewayFault {
            after_ms: random.random_range(0..=chaos_ms / count / 2),
            for_ms: random.random_range(0..=chaos_ms / count / 2),
            what: *GatewayFaultKind::ALL.choose(random).expect("there are some"),
        };
        let faults = (0..count).map(fault).collect();
        Self { faults, clock_off_ms: random.random_range(-CLOCK_OFF_MS_MAX..=CLOCK_OFF_MS_MAX) }
    }
}
