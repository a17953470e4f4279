//! Leader election among the operator's processes, with a Lease.
//!
//! Every change is a PUT with the resource version that was read, so only one of two competing processes succeeds. The
//! holder measures with its own clock how long it may trust the Lease, and steps down before another process may take
//! it. `leaseTransitions` increases with each new holder.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use k8s_openapi::api::coordination::v1::{Lease, LeaseSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{MicroTime, ObjectMeta};
use k8s_openapi::jiff::Timestamp;
use kube::api::{Api, PostParams};
use tokio::time::{Instant, sleep, timeout};

/// Another process may take the Lease this long after its last renewal.
const DURATION: Duration = Duration::from_secs(4);

/// A holder that has failed to renew the Lease for this long stops acting.
const RENEW_DEADLINE: Duration = Duration::from_secs(3);

const RENEW_INTERVAL: Duration = Duration::from_secs(1);

/// How often waiting processes read the Lease. One of them takes over at most this long after [`DURATION`] has passed
/// since the holder failed.
const POLL_INTERVAL: Duration = Duration::from_millis(400);

/// A request that gets no response within this time is retried.
const CALL_TIMEOUT: Duration = Duration::from_secs(2);

/// Competes for one Lease, under an identity that no other process has.
#[derive(Clone)]
pub struct Candidate {
    api: Api<Lease>,
    name: String,
    identity: String,
}

/// A Lease that this process holds.
#[derive(Debug)]
pub struct HeldLease {
    lease: Lease,
    /// When the last successful renewal was sent.
    renewed: Arc<Mutex<Instant>>,
}

impl HeldLease {
    /// A number above that of every earlier holder.
    pub fn transitions(&self) -> i64 {
        transitions(&self.lease).into()
    }

    /// Returns a check of whether the Lease is still valid. The check also works in a process that was suspended for a
    /// while.
    pub fn validity_check(&self) -> Arc<dyn Fn() -> bool + Send + Sync> {
        let renewed = self.renewed.clone();
        Arc::new(move || since(&renewed) < RENEW_DEADLINE)
    }
}

fn since(renewed: &Mutex<Instant>) -> Duration {
    renewed.lock().expect("no panic happens under this lock").elapsed()
}

impl Candidate {
    /// `identity` is random for each process, so a restarted process is a different holder.
    pub fn new(client: kube::Client, namespace: &str, name: &str, identity: String) -> Self {
        Self { api: Api::namespaced(client, namespace), name: name.to_owned(), identity }
    }

    /// Returns when this process holds the Lease.
    pub async fn acquire(&self) -> HeldLease {
        // The last observed version, and since when it is unchanged by the local clock.
        let mut observed: Option<(Option<String>, Instant)> = None;
        loop {
            match self.try_to_acquire(&mut observed).await {
                Ok(Some(held)) => return held,
                Ok(None) => {}
                Err(error) => tracing::warn!(%error, "failed to acquire the leader lease"),
            }
            let left = observed.as_ref().and_then(|(_, since)| DURATION.checked_sub(since.elapsed()));
            sleep(left.filter(|left| !left.is_zero()).map_or(POLL_INTERVAL, |left| left.min(POLL_INTERVAL))).await;
        }
    }

    async fn try_to_acquire(
        &self,
        observed: &mut Option<(Option<String>, Instant)>,
    ) -> Result<Option<HeldLease>, Error> {
        let sent = Instant::now();
        let Some(lease) = with_timeout(self.api.get_opt(&self.name)).await? else {
            let metadata = ObjectMeta { name: Some(self.name.clone()), ..ObjectMeta::default() };
            let lease = Lease { metadata, spec: Some(self.spec(1, None)) };
            return self.acquired(sent, with_timeout(self.api.create(&PostParams::default(), &lease)).await);
        };
        let version = lease.metadata.resource_version.clone();
        if observed.as_ref().is_none_or(|(before, _)| *before != version) {
            // The time of the response counts, because a slow response may show a renewal from after the request.
            *observed = Some((version, Instant::now()));
        }
        let holder = lease.spec.as_ref().and_then(|spec| spec.holder_identity.as_deref()).unwrap_or_default();
        let since = observed.as_ref().map_or(sent, |(_, since)| *since);
        if !holder.is_empty() && holder != self.identity && since.elapsed() < DURATION {
            return Ok(None);
        }
        let next = Lease { spec: Some(self.spec(transitions(&lease) + 1, None)), ..lease };
        let sent = Instant::now();
        self.acquired(sent, with_timeout(self.api.replace(&self.name, &PostParams::default(), &next)).await)
    }

    /// Losing the race to another process is not an error.
    fn acquired(&self, sent: Instant, outcome: Result<Lease, Error>) -> Result<Option<HeldLease>, Error> {
        match outcome {
            Ok(lease) => {
                tracing::info!(identity = %self.identity, transitions = transitions(&lease), "acquired the leader lease");
                Ok(Some(HeldLease { lease, renewed: Arc::new(Mutex::new(sent)) }))
            }
            Err(Error::Api(kube::Error::Api(status))) if status.is_conflict() || status.is_already_exists() => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Renews the Lease, and returns when this process must stop acting.
    pub async fn keep_renewing(&self, held: &mut HeldLease) {
        loop {
            sleep(RENEW_INTERVAL).await;
            let (sent, spec) = (Instant::now(), self.spec(transitions(&held.lease), held.lease.spec.as_ref()));
            let next = Lease { spec: Some(spec), ..held.lease.clone() };
            match with_timeout(self.api.replace(&self.name, &PostParams::default(), &next)).await {
                Ok(lease) => {
                    held.lease = lease;
                    *held.renewed.lock().expect("no panic happens under this lock") = sent;
                }
                Err(Error::Api(kube::Error::Api(status))) if status.is_conflict() => {
                    // The conflict is with this process's own renewal, whose response was lost, or with another holder.
                    match with_timeout(self.api.get(&self.name)).await {
                        Ok(lease) if self.is_holder(&lease) => held.lease = lease,
                        Ok(_) => return tracing::warn!("lost the leader lease to another process"),
                        Err(error) => tracing::warn!(%error, "failed to read the leader lease"),
                    }
                }
                Err(error) => tracing::warn!(%error, "failed to renew the leader lease"),
            }
            if since(&held.renewed) + RENEW_INTERVAL > RENEW_DEADLINE {
                return tracing::warn!("failed to renew the leader lease in time; stepping down");
            }
        }
    }

    /// Lets another process take over at once.
    pub async fn release(&self, held: HeldLease) {
        let mut next = held.lease;
        if let Some(spec) = &mut next.spec {
            spec.holder_identity = None;
        }
        if let Err(error) = with_timeout(self.api.replace(&self.name, &PostParams::default(), &next)).await {
            tracing::warn!(%error, "failed to release the leader lease; another process can acquire it in {DURATION:?}");
        }
    }

    fn is_holder(&self, lease: &Lease) -> bool {
        lease.spec.as_ref().and_then(|spec| spec.holder_identity.as_ref()) == Some(&self.identity)
    }

    fn spec(&self, transitions: i32, before: Option<&LeaseSpec>) -> LeaseSpec {
        let now = Some(MicroTime(Timestamp::now()));
        LeaseSpec {
            holder_identity: Some(self.identity.clone()),
            lease_duration_seconds: i32::try_from(DURATION.as_secs()).ok(),
            lease_transitions: Some(transitions),
            acquire_time: before.and_then(|spec| spec.acquire_time.clone()).or_else(|| now.clone()),
            renew_time: now,
            ..LeaseSpec::default()
        }
    }
}

fn transitions(lease: &Lease) -> i32 {
    lease.spec.as_ref().and_then(|spec| spec.lease_transitions).unwrap_or_default()
}

#[derive(Debug, thiserror::Error)]
enum Error {
    #[error(transparent)]
    Api(#[from] kube::Error),
    #[error("the API server did not respond in time")]
    TimedOut,
}

async fn with_timeout<T>(call: impl Future<Output = kube::Result<T>>) -> Result<T, Error> {
    timeout(CALL_TIMEOUT, call).await.map_err(|_| Error::TimedOut)?.map_err(Error::Api)
}
