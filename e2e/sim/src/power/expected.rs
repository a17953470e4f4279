//! Tracks the contents that a database may have after a power loss, given the writes that it has acknowledged.

/// The complete contents of a store.
pub(super) trait Content: PartialEq {
    /// Describes how the actual contents differ from these.
    fn difference(&self, actual: &Self) -> String;
}

/// The possible contents: all acknowledged changes, with or without those in progress.
#[derive(Debug)]
pub(super) struct Expected<T> {
    /// The possible contents, oldest first.
    possible: Vec<T>,
    is_acknowledged: bool,
}

impl<T> Default for Expected<T> {
    fn default() -> Self {
        Self { possible: Vec::new(), is_acknowledged: false }
    }
}

impl<T: Content> Expected<T> {
    /// Whether the database's creation was acknowledged.
    pub(super) fn is_acknowledged(&self) -> bool {
        self.is_acknowledged
    }

    /// Records a creation attempt, which replaces any earlier failed one. An acknowledged database is never re-created.
    pub(super) fn create(&mut self, fresh: T) {
        if !self.is_acknowledged {
            self.possible = vec![fresh];
        }
    }

    /// Records a change in progress.
    pub(super) fn attempt(&mut self, next: T) {
        self.possible.push(next);
    }

    /// Records that the newest change is durable.
    pub(super) fn acknowledge(&mut self) {
        self.possible.drain(..self.possible.len().saturating_sub(1));
        self.is_acknowledged = true;
    }

    /// Verifies the actual contents, and makes them the new baseline. Fails if they are not among the possible
    /// contents.
    pub(super) fn verify(&mut self, actual: T) -> Result<(), String> {
        if !self.possible.contains(&actual) {
            let newest = self.possible.last().map(|newest| newest.difference(&actual));
            return Err(format!("holds what it never held: {}", newest.unwrap_or("nobody created it".into())));
        }
        self.possible = vec![actual];
        self.is_acknowledged = true;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OLD: u64 = 1;
    const NEW: u64 = 2;

    impl Content for u64 {
        fn difference(&self, actual: &Self) -> String {
            format!("{actual}, expected {self}")
        }
    }

    fn acknowledged() -> Expected<u64> {
        let mut expected = Expected::default();
        expected.create(OLD);
        expected.acknowledge();
        expected
    }

    #[test]
    fn a_change_in_progress_may_or_may_not_survive() {
        for actual in [OLD, NEW] {
            let mut expected = acknowledged();
            expected.attempt(NEW);
            assert_eq!(expected.verify(actual), Ok(()));
        }
    }

    #[test]
    fn an_acknowledged_change_survives() {
        let mut expected = acknowledged();
        expected.attempt(NEW);
        expected.acknowledge();
        assert!(expected.verify(OLD).is_err());
    }

    #[test]
    fn a_database_is_recreated_only_until_it_was_acknowledged() {
        let mut expected = Expected::default();
        expected.create(OLD);
        expected.create(NEW);
        assert_eq!(expected.verify(NEW), Ok(()));

        expected.create(OLD);
        assert!(expected.verify(OLD).is_err());
    }
}
