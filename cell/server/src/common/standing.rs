//! Whether this process may reach the outside world.

use std::sync::Arc;

use cell_types::custody::Standing;
use tokio::sync::watch;

pub(crate) const IS_GUEST: &str = "this cluster is a guest, and calls nothing outside until it is promoted";

/// It changes only from a guest to an owner. The default is an owner.
#[derive(Debug, Clone, Default)]
pub struct SharedStanding(watch::Sender<Standing>);

impl SharedStanding {
    pub fn new(standing: Standing) -> Self {
        Self(watch::Sender::new(standing))
    }

    pub(crate) fn get(&self) -> Standing {
        *self.0.borrow()
    }

    pub(crate) fn is_guest(&self) -> bool {
        self.get().is_guest()
    }

    pub(crate) fn promote(&self) {
        if self.is_guest() {
            tracing::info!("this cluster is no guest any more");
            self.0.send_replace(Standing::Promoted);
        }
    }
}

/// Something outside the cluster, which a guest does not call.
pub(crate) struct Outside<T: ?Sized>(pub(crate) SharedStanding, pub(crate) Arc<T>);
