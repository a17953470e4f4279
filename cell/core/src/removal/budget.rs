//! A work limit that keeps background maintenance from stalling `apply`.

/// Bytes of bodies that take about as long to read as one more row.
const ROW_BYTES: usize = 32 << 10;

/// The number of rows that may still be touched.
pub(crate) struct Budget(pub(crate) u32);

impl Budget {
    /// Spends one row. Returns false if none was left.
    pub(crate) fn spend(&mut self) -> bool {
        let is_left = !self.is_spent();
        self.0 = self.0.saturating_sub(1);
        is_left
    }

    /// Charges for the body bytes of a row that was read, because one block can have a mebibyte. The charge may exceed
    /// the remainder.
    pub(crate) fn charge(&mut self, bytes: usize) {
        self.0 = self.0.saturating_sub(u32::try_from(bytes / ROW_BYTES).unwrap_or(u32::MAX));
    }

    /// Charges for rows that were read or changed. The charge may exceed the remainder.
    pub(crate) fn charge_rows(&mut self, rows: u32) {
        self.0 = self.0.saturating_sub(rows);
    }

    /// Charges for the bytes of the previous row, and spends one more row. Returns false if none was left.
    pub(crate) fn spend_after(&mut self, bytes: usize) -> bool {
        self.charge(bytes);
        self.spend()
    }

    pub(crate) fn is_spent(&self) -> bool {
        self.0 == 0
    }
}
