//! The fixture of these tests: Kubernetes, its nodes, and the cells on them.

use e2e_operator::{Api, Cells, controllers};

use crate::mounts::Mounts;

#[derive(Clone, Default)]
pub(crate) struct Kubernetes {
    pub(crate) api: Api,
    pub(crate) cells: Cells,
    pub(crate) mounts: Mounts,
    addresses: u32,
}

impl Kubernetes {
    /// Advances time by one tick, in which each controller runs once.
    pub(crate) fn tick(&mut self) {
        controllers::terminate_pods(&mut self.api);
        // Pods that are created in this tick start in the next one.
        controllers::start_pods(&mut self.api, || {
            self.addresses += 1;
            format!("10.0.{}.{}", self.addresses / 250, self.addresses % 250)
        });
        controllers::reconcile(&mut self.api);
        self.cells.violations.extend(self.mounts.refresh(&self.api));
        self.cells.tick(&self.api);
        self.cells.answer_probes(&mut self.api);
    }
}
