//! What keeps housekeeping from stalling `apply`.

/// Rows that may still be touched.
pub(super) struct Budget(pub(super) u32);

impl Budget {
    /// False if there is none left.
    pub(super) fn spend(&mut self) -> bool {
        self.overdraw(1)
    }

    /// For work that cannot be done in parts: it may take more than is left, unless nothing is.
    pub(super) fn overdraw(&mut self, rows: u64) -> bool {
        let is_left = self.0 > 0;
        self.0 = self.0.saturating_sub(u32::try_from(rows).unwrap_or(u32::MAX));
        is_left
    }
}
