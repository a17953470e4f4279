//! Packs the rows that a file had before format 4, in place and in steps. Each step is part of a checkpoint, which also
//! saves the progress. A converted row reads the same as any other, so every replica can have its own pace.

use std::ops::Bound::Excluded;

use super::{Disk, Writer};
use crate::Error;
use crate::stub::Stub;

/// Every commit saves the allocator's state, which is about this part of the file. A step converts at least as much.
const STEPS_MAX: u64 = 8_192;

impl Disk {
    /// Whether some rows may still be stored as an earlier format did.
    pub fn is_converting(&self) -> bool {
        self.converted_upto.is_some()
    }

    /// Converts the rows in the next part of this view, which `writer` must not have changed yet. Calls `between` from row to row.
    pub fn convert(&self, writer: &mut Writer<'_>, between: impl Fn()) -> Result<(), Error> {
        let Some(after) = &self.converted_upto else { return Ok(()) };
        let (bytes, mut bytes_read) =
            (self.file.schema.limits.conversion_bytes_min.max(self.total_bytes() / STEPS_MAX), 0);
        for row in self.rows.from(Excluded(after))? {
            between();
            let (key, stored) = row?;
            let (key, stored) = (key.value(), stored.value());
            bytes_read += key.len() + stored.len();
            if let None | Some((Stub::Parts { .. }, _)) = Stub::read(key, stored)? {
                let row = self.canonical(key, stored)?;
                bytes_read += row.len() - stored.len();
                writer.pack_row(key, &row)?;
            }
            if bytes_read as u64 >= bytes {
                return writer.set_converted_upto(Some(key));
            }
        }
        writer.set_converted_upto(None)
    }
}
