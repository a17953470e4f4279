//! What keeps housekeeping from stalling `apply`.

/// Rows that may still be touched.
pub(super) struct Budget(pub(super) u32);

impl Budget {
    /// False if there is none left.
    pub(super) fn spend(&mut self) -> bool {
        let is_left = self.0 > 0;
        self.0 = self.0.saturating_sub(1);
        is_left
    }
}
