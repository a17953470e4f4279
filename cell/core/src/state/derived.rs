//! A value in a decoded row that follows from its other fields.

use std::sync::OnceLock;

/// Computed at most once. It is not stored, and does not affect the equality of rows.
#[derive(Debug, Clone)]
pub(crate) struct Derived<T>(OnceLock<T>);

impl<T> Derived<T> {
    pub(crate) fn get_or_init(&self, derive: impl FnOnce() -> T) -> &T {
        self.0.get_or_init(derive)
    }

    /// Follows a change of the row, if the value has been computed.
    pub(crate) fn update(&mut self, follow: impl FnOnce(&mut T)) {
        if let Some(value) = self.0.get_mut() {
            follow(value);
        }
    }
}

impl<T> Default for Derived<T> {
    fn default() -> Self {
        Self(OnceLock::new())
    }
}

impl<T> PartialEq for Derived<T> {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl<T> Eq for Derived<T> {}
