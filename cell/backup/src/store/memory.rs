//! A store in memory with injectable faults, for tests and the simulator.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;

use super::{Call, Cause, Error, Listed, Store, check_put};

/// Clones share their objects and faults.
#[derive(Debug, Clone, Default)]
pub struct MemoryStore(Arc<Mutex<Inner>>);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    Unreachable,
    Denied,
    /// Only `put` fails.
    Full,
    /// The call takes effect, but reports that the store is unreachable.
    LostResponse,
}

#[derive(Debug, Default)]
struct Inner {
    objects: BTreeMap<String, Bytes>,
    fault: Option<Fault>,
    latency: Duration,
}

impl MemoryStore {
    /// Applies to all calls until it is set to `None`.
    pub fn set_fault(&self, fault: Option<Fault>) {
        self.lock().fault = fault;
    }

    /// Every call waits this long before it takes effect.
    pub fn set_latency(&self, latency: Duration) {
        self.lock().latency = latency;
    }

    /// Inverts the byte at `offset` modulo the object's length. Returns whether there was such a byte.
    pub fn flip_byte(&self, name: &str, offset: usize) -> bool {
        let mut inner = self.lock();
        let Some(object) = inner.objects.get_mut(name).filter(|object| !object.is_empty()) else { return false };
        let mut bytes = object.to_vec();
        bytes[offset % object.len()] ^= 0xff;
        *object = bytes.into();
        true
    }

    /// Removes an object regardless of faults.
    pub fn remove(&self, name: &str) -> Option<Bytes> {
        self.lock().objects.remove(name)
    }

    /// All objects, regardless of faults.
    pub fn objects(&self) -> BTreeMap<String, Bytes> {
        self.lock().objects.clone()
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn call<T>(
        &self,
        call: Call,
        name: &str,
        effect: impl FnOnce(&mut BTreeMap<String, Bytes>) -> T,
    ) -> Result<T, Error> {
        call.check(name)?;
        let latency = self.lock().latency;
        if !latency.is_zero() {
            tokio::time::sleep(latency).await;
        }
        let mut inner = self.lock();
        let detail = || "injected fault".to_owned();
        let cause = match inner.fault {
            Some(Fault::Unreachable) => Cause::Unreachable(detail()),
            Some(Fault::Denied) => Cause::Denied(detail()),
            Some(Fault::Full) if call == Call::Put => Cause::Full(detail()),
            Some(Fault::LostResponse) => {
                effect(&mut inner.objects);
                Cause::Unreachable(detail())
            }
            Some(Fault::Full) | None => return Ok(effect(&mut inner.objects)),
        };
        Err(call.failed(name, cause))
    }
}

#[async_trait]
impl Store for MemoryStore {
    async fn put(&self, name: &str, bytes: Bytes) -> Result<(), Error> {
        check_put(name, &bytes)?;
        self.call(Call::Put, name, |objects| drop(objects.insert(name.to_owned(), bytes))).await
    }

    async fn get(&self, name: &str) -> Result<Bytes, Error> {
        let object = self.call(Call::Get, name, |objects| objects.get(name).cloned()).await?;
        object.ok_or_else(|| Call::Get.failed(name, Cause::NotFound))
    }

    async fn list(&self, prefix: &str) -> Result<Vec<Listed>, Error> {
        self.call(Call::List, prefix, |objects| {
            let matching = objects.range(prefix.to_owned()..).take_while(|(name, _)| name.starts_with(prefix));
            matching.map(|(name, bytes)| Listed { name: name.clone(), len: bytes.len() as u64 }).collect()
        })
        .await
    }

    async fn delete(&self, name: &str) -> Result<(), Error> {
        self.call(Call::Delete, name, |objects| drop(objects.remove(name))).await
    }
}
