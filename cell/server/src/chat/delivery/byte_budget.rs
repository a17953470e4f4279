//! Divides the bytes of one command among its keys. It performs no I/O.

use cell_types::sim_limits::Limit;

/// The size of one command, which its last delivery record may exceed. Several commands fit into one append message.
const COMMAND_BYTES: usize = 256 << 10;

/// One user and conversation gets `1 / PARTS` of a command, so that a single large backlog does not fill it.
const PARTS: usize = 4;

/// In a command for at most this many keys, a direct conversation may use all remaining bytes. A conversation has one
/// delivery record in flight per member, and a quarter of a command holds about 160 short messages. That falls behind a
/// busy conversation when the round trip into a saturated cell takes 0.7 s; a whole command carries about 900
/// messages/s (computed). More workers did not help. With more keys, as after an outage, the quarter applies because
/// new messages wait behind the backlog.
const FEW_KEYS: usize = 128;

/// The remaining bytes of one command.
#[derive(Debug)]
pub(super) struct ByteBudget {
    bytes_left: usize,
    part: usize,
    has_few_keys: bool,
}

impl ByteBudget {
    /// The budget of a command for this many keys.
    pub(super) fn new(keys: usize) -> Self {
        let bytes = Limit::DeliveryBytes.or(COMMAND_BYTES);
        Self { bytes_left: bytes, part: bytes / PARTS, has_few_keys: keys <= FEW_KEYS }
    }

    /// The most bytes for the next delivery record, or `None` if the command is full. Members of a group never get more
    /// than their part, because an event for several of them is in a command only once.
    pub(super) fn for_record(&self, is_direct: impl FnOnce() -> bool) -> Option<usize> {
        let rest = || if self.has_few_keys && is_direct() { self.bytes_left } else { 0 };
        (self.bytes_left > 0).then(|| rest().max(self.part))
    }

    pub(super) fn take(&mut self, bytes: usize) {
        self.bytes_left = self.bytes_left.saturating_sub(bytes);
    }

    /// Marks the command as full.
    pub(super) fn close(&mut self) {
        self.bytes_left = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The KiB of each record in one command for `keys` keys. The first keys have a backlog of `first_kib`, and all
    /// others an unlimited one.
    fn record_sizes(keys: usize, is_direct: bool, first_kib: &[usize]) -> Vec<usize> {
        let mut budget = ByteBudget::new(keys);
        let pack = |key| {
            let bytes = budget.for_record(|| is_direct)?.min(first_kib.get(key).map_or(usize::MAX, |kib| kib << 10));
            budget.take(bytes);
            Some(bytes >> 10)
        };
        (0..keys).map_while(pack).collect()
    }

    #[test]
    fn a_busy_conversation_among_few_has_the_rest_of_a_command() {
        assert_eq!(record_sizes(70, true, &[1, 5]), [1, 5, 250]);
        assert_eq!(record_sizes(70, true, &[250]), [250, 64], "and never less than its part");
    }

    #[test]
    fn many_conversations_and_the_members_of_a_group_share_it() {
        assert_eq!(record_sizes(512, true, &[]), [64; 4]);
        assert_eq!(record_sizes(70, false, &[]), [64; 4]);
    }
}
