//! The operator's process. It waits for the lease, reconciles while it holds it, and releases it when it is asked to
//! terminate.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use clap::Args;
use futures_util::StreamExt;
use k8s_openapi::jiff::Timestamp;
use kube::client::ClientBuilder;
use kube::runtime::controller::{Action, Config};
use kube::runtime::reflector::ObjectRef;
use kube::{Client, ResourceExt};
use rand::TryRng;
use rand::rngs::SysRng;
use tokio::runtime::Handle;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::{Semaphore, oneshot};
use tokio::task::spawn_blocking;
use tokio::time::Instant;
use tracing::Instrument;
use tracing_subscriber::EnvFilter;

use crate::api_calls::{self, MetricsLayer};
use crate::backoff::Backoff;
use crate::clock::Clock;
use crate::cluster::{self, Context, Error, Guarded};
use crate::lease::{Candidate, HeldLease};
use crate::listen::listen;
use crate::ops::{self, Meters, Outcome};
use crate::replicas::OverNetwork;
use crate::traces;
use crate::watches::Watches;

/// The most clusters that are reconciled concurrently.
const CONCURRENCY: usize = 32;

/// The requeue interval after a write conflict.
const REQUEUE_CONFLICT: Duration = Duration::from_millis(100);

/// Command-line options of the operator.
#[derive(Debug, Clone, Args)]
pub struct Options {
    /// Namespace whose ChatClusters the operator manages. Default: all namespaces.
    #[arg(long)]
    pub watch_namespace: Option<String>,
    /// Namespace of the leader election Lease, normally that of the operator's pod.
    #[arg(long, env = "POD_NAMESPACE", default_value = "default")]
    pub namespace: String,
    /// Name of the leader election Lease.
    #[arg(long, default_value = "chatcells-operator")]
    pub lease: String,
    /// Name of the operator's pod, used in the Lease's holder identity.
    #[arg(long, env = "HOSTNAME", default_value = "operator")]
    pub pod: String,
    /// Container image for ChatClusters that do not set spec.image.
    #[arg(long)]
    pub cell_image: String,
    /// Address on which to serve /livez, /readyz and /metrics over HTTP.
    #[arg(long, default_value = "0.0.0.0:9090")]
    pub metrics: SocketAddr,
    /// Log filter, for example info or operator_controller=debug.
    #[arg(long, default_value = "info")]
    pub log: String,
}

/// Runs until the process is asked to terminate.
///
/// # Errors
/// If it cannot start.
pub fn run(options: Options) -> anyhow::Result<()> {
    let filter = EnvFilter::try_new(&options.log).with_context(|| format!("invalid log filter `{}`", options.log))?;
    tracing_subscriber::fmt().json().with_env_filter(filter).log_internal_errors(false).init();
    let _traces = traces::start(&options.pod);
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()
        .context("failed to start the async runtime")?;
    runtime.block_on(serve(options))
}

async fn serve(options: Options) -> anyhow::Result<()> {
    let meters = Arc::new(Meters::default());
    let config = kube::Config::infer().await.context("failed to load the Kubernetes client configuration")?;
    let client =
        ClientBuilder::try_from(api_calls::with_timeouts(config)).context("failed to create the Kubernetes client")?;
    let clock = Arc::new(Clock::starting_at(Timestamp::now()));
    let client = client.with_layer(&MetricsLayer(meters.clone(), clock.clone())).build();
    let listener = listen(options.metrics).await;
    let listener = listener.with_context(|| format!("failed to listen on {}", options.metrics))?;
    let served = ops::serve(listener, meters.clone());
    let (mut terminated, mut interrupted) = (signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?);
    let shutdown = async {
        tokio::select! {
            _ = terminated.recv() => {}
            _ = interrupted.recv() => {}
        }
    };
    tokio::select! {
        served = served => served.context("failed to serve health and metrics"),
        () = run_election(&options, &client, &meters, &clock, shutdown) => Ok(()),
    }
}

/// Reconciles whenever this process holds the lease.
async fn run_election(
    options: &Options,
    client: &Client,
    meters: &Arc<Meters>,
    clock: &Arc<Clock>,
    shutdown: impl Future<Output = ()>,
) {
    // The pod name shows administrators who leads, and the suffix distinguishes the pod's processes.
    let identity = format!("{}.{}", options.pod, &secret()[..8]);
    let candidate = Candidate::new(client.clone(), &options.namespace, &options.lease, identity);
    tokio::pin!(shutdown);
    if let Err(error) = client.apiserver_version().await {
        tracing::warn!(%error, "the API server is not reachable yet");
    }
    meters.ready();
    loop {
        let mut held = tokio::select! {
            held = candidate.acquire() => held,
            () = &mut shutdown => return,
        };
        let leadership = run_controller(options, client.clone(), meters.clone(), clock.clone(), &held);
        let is_shutdown = tokio::select! {
            // The lease is checked first, so that a deposed process takes no further step.
            biased;
            () = candidate.keep_renewing(&mut held) => false,
            () = &mut shutdown => true,
            () = leadership => false,
        };
        meters.leads(None);
        if is_shutdown {
            return candidate.release(held).await;
        }
    }
}

fn run_controller(
    options: &Options,
    client: Client,
    meters: Arc<Meters>,
    clock: Arc<Clock>,
    held: &HeldLease,
) -> impl Future<Output = ()> + use<> {
    let context = Context {
        client: client.clone(),
        replicas: Arc::new(OverNetwork),
        lease: Some(format!("{}/{}", options.namespace, options.lease)),
        leadership: held.transitions(),
        may_act: held.validity_check(),
        now: Box::new(move || clock.now()),
        secret,
        cell_image: options.cell_image.clone(),
        meters: meters.clone(),
        terms: Default::default(),
        cache: Arc::default(),
        erasures: Default::default(),
    };
    let watches = Watches { client, namespace: options.watch_namespace.clone(), cache: context.cache.clone() };
    // Concurrency is limited by our own semaphore, so that the waiting clusters can be counted.
    let controller = watches.controller().with_config(Config::default().concurrency(0));
    meters.leads(Some(controller.store()));
    let leadership =
        Leadership { context: Arc::new(context), backoff: Backoff::default(), permits: Semaphore::new(CONCURRENCY) };
    controller.run(reconcile, retry, Arc::new(leadership)).for_each(async |_| {})
}

/// The state of one period of leadership.
struct Leadership {
    context: Arc<Context>,
    backoff: Backoff,
    permits: Semaphore,
}

async fn reconcile(cluster: Arc<Guarded>, leadership: Arc<Leadership>) -> Result<Action, Error> {
    let waiting = leadership.context.meters.start_waiting();
    let _permit = leadership.permits.acquire().await.expect("nobody closes it");
    drop(waiting);
    let (started, name) = (Instant::now(), ObjectRef::from_obj(&*cluster));
    let work = Box::pin(cluster::reconcile(cluster.clone(), leadership.context.clone()));
    let result = on_own_thread(async move { traces::reconciliation(&*cluster, work).await }.in_current_span()).await;
    let outcome = if result.is_ok() { Outcome::Done } else { Outcome::Failed };
    leadership.context.meters.reconciled(outcome, started.elapsed());
    if result.is_ok() {
        leadership.backoff.reset(&name);
    }
    result
}

/// Runs the work on its own thread, because planning for thousands of cells takes a processor for seconds, and the
/// lease must be renewed meanwhile. If the future is dropped because the lease is lost, the work takes no further step.
async fn on_own_thread<T: Send + 'static>(work: impl Future<Output = T> + Send + 'static) -> T {
    let (cancel_on_drop, cancelled) = oneshot::channel::<()>();
    let runtime = Handle::current();
    let work = spawn_blocking(move || {
        runtime.block_on(async {
            tokio::select! {
                biased;
                _ = cancelled => None,
                done = work => Some(done),
            }
        })
    });
    let done = work.await.expect("a look does not panic").expect("somebody waits");
    drop(cancel_on_drop);
    done
}

fn retry(cluster: Arc<Guarded>, error: &Error, leadership: Arc<Leadership>) -> Action {
    match error {
        // Another write came first, often by this very process. The next reconciliation reads it.
        Error::Api(kube::Error::Api(status)) if status.is_conflict() || status.is_already_exists() => {
            tracing::debug!(cluster = %cluster.name_any(), "write conflict; reconciling again");
            Action::requeue(REQUEUE_CONFLICT)
        }
        error => {
            let after = leadership.backoff.failed(ObjectRef::from_obj(&*cluster));
            tracing::warn!(cluster = %cluster.name_any(), %error, ?after, "failed to reconcile the cluster; retrying");
            Action::requeue(after)
        }
    }
}

/// 256 random bits as text.
fn secret() -> String {
    let mut bytes = [0; 32];
    SysRng.try_fill_bytes(&mut bytes).expect("the operating system gives random bytes");
    data_encoding::HEXLOWER.encode(&bytes)
}
