//! The size of a run and the configuration of its machines.

use cell_core::cell::Setting;
use rand::RngExt;
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom;
use serde::{Deserialize, Serialize};

use super::{AdminAction, Behaviors, GatewayPlan, Rates, Scale};
use crate::network::LinkQuality;

/// All parameters of a run except its faults.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Sizes {
    /// The number of cells. The first cell initially owns the whole key space.
    #[serde(default = "one", skip_serializing_if = "is_one")]
    pub cells: u32,
    /// The desired number of cells over time, if a control plane manages them. `cells` is then the total that can ever
    /// be created.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub scales: Vec<Scale>,
    /// If set, the operator manages the cells on an in-memory Kubernetes, and these actions are performed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "errands")]
    pub admin_actions: Option<Vec<AdminAction>>,
    /// The number of replicas per cell.
    pub replicas: u32,
    /// How ranges change while users chat, if they do.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub moves: Option<Moves>,
    pub users: u32,
    /// The most devices per user.
    pub devices_max: u32,
    /// Whether two app instances share a device ID, and so replace each other's connections.
    pub twins: bool,
    /// The mean time between two messages of one device.
    pub sends_ms: u64,
    pub body_len_max: usize,
    /// Whether users create groups.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub groups: bool,
    /// Overrides the number of members above which a group is large. The default is 256.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub inline_members_max: Option<usize>,
    /// Overrides the number of changed rows missing from a copy at which a move is aborted. The default is 1,800,000.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub changed_rows_max: Option<usize>,
    /// Overrides the size of a frozen range's last changes above which its move is aborted. The default is 64 MiB.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_bytes_max: Option<usize>,
    /// Overrides the size of one cross-cell delivery command. The default is 256 KiB.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pack_bytes: Option<usize>,
    /// Overrides the number of bytes queued for a link at which its mailboxes wait. The default is 16 MiB.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "crowded_bytes")]
    pub congested_bytes: Option<usize>,
    /// If set, users chat briefly and then stay idle for this long before the faults begin, so that idle timeouts
    /// expire.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "lull_ms")]
    pub idle_ms: Option<u64>,
    /// The optional client behaviors.
    #[serde(default, skip_serializing_if = "Behaviors::are_none")]
    #[serde(rename = "customs")]
    pub behaviors: Behaviors,
    /// If set, every machine starts with a binary of feature level 1 and is upgraded within this time, and users pin
    /// messages.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rollout_ms: Option<u64>,
    /// The servers' rate limits, if there are any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rates: Option<Rates>,
    /// Whether every second device sends without `after`, as a simple client does.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub omits_after: bool,
    /// Whether an application's backend uses the server API, with a hook and two subscriptions.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub backend: bool,
    /// Gateways without storage. A third of the devices use only them, and another third use them and the replicas.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub gateways: Vec<GatewayPlan>,
    /// The length of the period in which faults occur.
    pub chaos_ms: u64,
    #[serde(rename = "weather")]
    pub link_quality: LinkQuality,
    /// The probability that a ready task yields to another one.
    pub yields: f64,
    /// The minimum and maximum duration of a blocking disk operation.
    pub disk_us: (u64, u64),
    pub checkpoint_kib: u64,
    pub log_tail_kib: u64,
    /// The number of mailbox entries that are retained, acknowledged or not. The run panics below
    /// [`Setting::KEEP_ENTRIES_MIN`].
    pub keep_entries: u64,
    /// How much later than the others the last replica of each cell starts.
    pub late_ms: u64,
}

/// The settings for random splits, merges and moves of ranges.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Moves {
    /// The mean time between two range operations.
    #[serde(rename = "wishes_ms")]
    pub interval_ms: u64,
    /// The copy rate in KiB per second. `None` uses a cell's default rate.
    pub rate_kib: Option<u64>,
}

impl Moves {
    /// Draws the settings for a run with messages up to this length. A slow copy of long messages would outlast the
    /// run.
    pub(super) fn draw(random: &mut SmallRng, body_len_max: usize) -> Self {
        let is_slow = random.random_bool(0.5) && body_len_max <= 2_000;
        let rate_kib = if is_slow { random.random_range(20..=500) } else { 20_000 };
        let interval_ms: u64 = random.random_range(200..=4_000);
        // Half of the fast runs get a fixed rate. An additional random draw would change the plan of every seed.
        let is_fixed = is_slow || interval_ms.is_multiple_of(2);
        Self { interval_ms, rate_kib: is_fixed.then_some(rate_kib) }
    }
}

impl Sizes {
    /// A typical run, which is also used to measure the simulator's speed.
    pub fn typical() -> Self {
        Self {
            cells: 1,
            scales: Vec::new(),
            admin_actions: None,
            moves: None,
            replicas: 3,
            users: 20,
            devices_max: 1,
            twins: false,
            sends_ms: 2_000,
            body_len_max: 100,
            groups: false,
            inline_members_max: None,
            changed_rows_max: None,
            last_bytes_max: None,
            pack_bytes: None,
            congested_bytes: None,
            idle_ms: None,
            rollout_ms: None,
            behaviors: Behaviors::default(),
            rates: None,
            omits_after: false,
            backend: false,
            gateways: Vec::new(),
            chaos_ms: 60_000,
            link_quality: LinkQuality { latency_us: (200, 2_000), loss: 0.0 },
            yields: 0.0,
            disk_us: (50, 500),
            checkpoint_kib: 256,
            log_tail_kib: 128,
            keep_entries: 100,
            late_ms: 0,
        }
    }

    pub(super) fn draw(random: &mut SmallRng) -> Self {
        let replicas = *[3, 3, 3, 3, 3, 3, 5, 1].choose(random).expect("there are some");
        let is_far = random.random_bool(0.2);
        let is_large = random.random_bool(0.15);
        Self {
            cells: 1,
            scales: Vec::new(),
            admin_actions: None,
            moves: None,
            replicas,
            users: random.random_range(2..=12),
            devices_max: random.random_range(1..=3),
            twins: random.random_bool(0.2),
            sends_ms: random.random_range(300..=4_000),
            body_len_max: if is_large { 60_000 } else { random.random_range(10..=2_000) },
            groups: false,
            inline_members_max: None,
            changed_rows_max: None,
            last_bytes_max: None,
            pack_bytes: None,
            congested_bytes: None,
            idle_ms: None,
            rollout_ms: None,
            behaviors: Behaviors::default(),
            rates: None,
            omits_after: false,
            backend: false,
            gateways: Vec::new(),
            chaos_ms: random.random_range(15_000..=60_000),
            link_quality: LinkQuality {
                latency_us: if is_far { (2_000, 20_000) } else { (100, random.random_range(300..=3_000)) },
                loss: if random.random_bool(0.3) { random.random_range(0.0..0.03) } else { 0.0 },
            },
            yields: if random.random_bool(0.3) { random.random_range(0.0..0.1) } else { 0.0 },
            disk_us: (20, random.random_range(100..=3_000)),
            checkpoint_kib: random.random_range(4..=512),
            log_tail_kib: random.random_range(1..=256),
            keep_entries: random.random_range(5..=200).max(Setting::KEEP_ENTRIES_MIN),
            late_ms: if random.random_bool(0.2) { random.random_range(0..=5_000) } else { 0 },
        }
    }
}

fn one() -> u32 {
    1
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde hands over a reference")]
fn is_one(number: &u32) -> bool {
    *number == 1
}
