//! A plan that is saved in a file, because it once violated a guarantee or does so with a planted bug.

use serde::{Deserialize, Serialize};

use super::Plan;

/// A plan and the reason for saving it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct SavedPlan {
    /// One sentence that describes the bug that the plan exposed.
    pub why: String,
    pub plan: Plan,
}

impl SavedPlan {
    /// Parses the contents of a file.
    ///
    /// # Errors
    /// If the text is not a valid plan for this version.
    pub fn read(text: &str) -> Result<Self, serde_json::Error> {
        serde_json::from_str(text)
    }

    /// Serializes the plan as the contents of a file.
    pub fn write(&self) -> String {
        let mut text = serde_json::to_string_pretty(self).expect("a plan is plain data");
        text.push('\n');
        text
    }
}
