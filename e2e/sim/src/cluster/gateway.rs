//! The machine of a gateway without storage, and the faults that hit it.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use cell_gateway::token::{JwtKey, JwtKeys, JwtRules};
use cell_server::cluster::peers::LocalIdentity;
use cell_server::common::health::Health;
use cell_server::process::assembly::{GatewayAssembly, GatewayMachine};
use tokio::time::{Instant, sleep, timeout};

use super::{CLUSTER, Cluster, PEER_TOKEN, TOKEN_KEY};
use crate::check::Checks;
use crate::machine::{Process, Seed, SeededEntropy, Timing, WallClock};
use crate::network::{Direction, Host, Network, Port, SimulatedWire, Slot, socket};
use crate::plan::{GatewayFault, GatewayFaultKind, Sizes};
use crate::trace;

/// A gateway must exit within this time after SIGTERM.
const STOPS_WITHIN: Duration = Duration::from_secs(5);

pub struct Gateway {
    pub host: Host,
    sizes: Sizes,
    faults: Vec<GatewayFault>,
    seed: Seed,
    clock: WallClock,
    network: Network,
    checks: Checks,
    inner: Mutex<Inner>,
}

#[derive(Default)]
struct Inner {
    running: Option<(Process, Arc<GatewayAssembly>)>,
    starts: u64,
    /// Sessions that its earlier processes have opened.
    sessions: u64,
}

impl Gateway {
    /// Creates the gateways of a run, without starting them.
    pub(super) fn all(sizes: &Sizes, seed: Seed, began: Instant, network: &Network, checks: &Checks) -> Vec<Arc<Self>> {
        let gateways = (0..).zip(&sizes.gateways).map(|(number, plan)| {
            let clock = WallClock::new(began);
            clock.set_offset(plan.clock_off_ms);
            Arc::new(Self {
                host: Host::Gateway(number),
                sizes: sizes.clone(),
                faults: plan.faults.clone(),
                seed: seed.fork("gateway", number.into()),
                clock,
                network: network.clone(),
                checks: checks.clone(),
                inner: Mutex::default(),
            })
        });
        gateways.collect()
    }

    /// Starts a process whose seeds are the replicas of the first cell.
    pub(super) fn start(&self) {
        let mut inner = self.inner();
        inner.starts += 1;
        let pace = Timing { yields: self.sizes.yields, disk_us: self.sizes.disk_us };
        let process = Process::new(self.host.to_string(), self.seed.fork("process", inner.starts), pace);
        trace::log(|| format!("{} starts", self.host));
        let machine = GatewayMachine {
            files: None,
            wire: Arc::new(SimulatedWire::new(self.network.clone(), self.host)),
            clock: Arc::new(self.clock.clone()),
            entropy: Arc::new(SeededEntropy::new(self.seed.fork("entropy", inner.starts))),
        };
        let cluster = CLUSTER.parse().expect("a cluster's name");
        let local_identity = LocalIdentity::of_gateway(cluster, &self.host.to_string(), PEER_TOKEN.into());
        let rules =
            JwtRules::new(JwtKeys::fixed(JwtKey::shared_secret(TOKEN_KEY).expect("the key is not empty")), None, None);
        let seeds = (0..self.sizes.replicas).map(|number| Slot { cell: 0, number }.name()).collect();
        let user_rate = self.sizes.rates.and_then(|rates| rates.user);
        let limits = cell_gateway::Options { user_rate, ..cell_gateway::Options::default() };
        let assembly = process.enter(|| GatewayAssembly::start(limits, local_identity, rules, seeds, machine));
        let (gateway, inside) = (assembly.gateway.clone(), process.clone());
        self.network.listen(self.host, Port::Clients, move |_, connection| {
            inside.enter(|| gateway.serve(socket(connection), SocketAddr::from(([127, 0, 0, 1], 1))));
        });
        inner.running = Some((process, assembly));
    }

    /// Kills the process, like SIGKILL.
    pub fn kill(&self) {
        let Some((process, assembly)) = self.inner().running.take() else { return };
        process.kill();
        self.network.close(self.host);
        let counters = assembly.gateway.counters();
        self.inner().sessions += counters.fresh + counters.resumed;
        if let Some(panic) = process.take_panic() {
            self.checks.report("no panics", panic);
        }
    }

    pub fn assembly(&self) -> Option<Arc<GatewayAssembly>> {
        self.inner().running.as_ref().map(|(_, assembly)| assembly.clone())
    }

    pub fn why_not_ready(&self) -> Option<String> {
        self.assembly().map_or_else(|| Some("it does not run".into()), |assembly| assembly.ready().err())
    }

    /// The number of sessions that its exited processes have opened.
    pub fn sessions(&self) -> u64 {
        self.inner().sessions
    }

    /// Injects each of its faults in turn. Returns their kinds.
    pub async fn inject_faults(self: Arc<Self>, cluster: Cluster) -> Vec<&'static str> {
        for fault in &self.faults {
            sleep(Duration::from_millis(fault.after_ms)).await;
            trace::record("fault", fault.what.kind().as_bytes());
            trace::log(|| format!("FAULT  {}: {} for {} ms", fault.what.kind(), self.host, fault.for_ms));
            self.inject_fault(fault.what, Duration::from_millis(fault.for_ms), &cluster).await;
        }
        self.faults.iter().map(|fault| fault.what.kind()).collect()
    }

    async fn inject_fault(&self, what: GatewayFaultKind, lasts: Duration, cluster: &Cluster) {
        let (process, assembly) = self.inner().running.clone().expect("it runs between two faults");
        match what {
            GatewayFaultKind::Pause => {
                process.pause();
                sleep(lasts).await;
                return process.resume();
            }
            GatewayFaultKind::CutOff => return self.cut_off(lasts, cluster).await,
            GatewayFaultKind::Kill => {}
            GatewayFaultKind::PowerLoss => self.network.silence(self.host),
            GatewayFaultKind::Terminate => {
                self.network.close(self.host);
                let stopping = process.scope(Box::pin(async move { assembly.stop().await }));
                if timeout(STOPS_WITHIN, stopping).await.is_err() {
                    self.checks.report("gateways go on", format!("{} did not exit within {STOPS_WITHIN:?}", self.host));
                }
            }
        }
        self.kill();
        sleep(lasts).await;
        self.start();
    }

    /// The end of a replica's fault repairs all links of that replica, so the cut is applied repeatedly.
    async fn cut_off(&self, lasts: Duration, cluster: &Cluster) {
        let began = Instant::now();
        while began.elapsed() < lasts {
            let replicas = cluster.replicas().map(|replica| replica.host());
            self.network.change(|links| links.cut(self.host, replicas, Direction::Both));
            sleep(super::POLL_INTERVAL).await;
        }
        trace::log(|| format!("{} is reconnected; it was unready: {:?}", self.host, self.why_not_ready()));
        self.network.change(|links| links.repair(self.host));
    }

    fn inner(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().expect("no panic happens under this lock")
    }
}
