//! The validated form of `spec.autoscaling`.

use serde::{Deserialize, Serialize};

use crate::capacity;
use crate::desired::CELLS_MAX;

/// Longer than a burst, and than the minute in which the measured load follows a change.
const SCALE_UP_AFTER_S: u32 = 300;

/// A whole day, so that the night removes no cell that the next day needs.
const SCALE_DOWN_AFTER_S: u32 = 86_400;

/// Thirty days, which covers a weekly and a monthly peak.
const AFTER_S_MAX: u32 = 2_592_000;

const TARGET_MIN: f64 = 0.01;

/// Why `spec.autoscaling` is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("spec.autoscaling.maxCells is required")]
    NoMaximum,
    #[error("spec.autoscaling.{field} is {value}, but must be from {min} to {max}")]
    OutOfRange { field: &'static str, value: u32, min: u32, max: u32 },
    #[error("spec.autoscaling.minCells ({min}) must not exceed spec.autoscaling.maxCells ({max})")]
    MinimumAboveMaximum { min: u32, max: u32 },
}

/// The fields of `spec.autoscaling`, before defaults and validation.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Fields {
    pub min_cells: Option<u32>,
    pub max_cells: Option<u32>,
    pub target: Option<Target>,
    pub scale_up_after_s: Option<u32>,
    pub scale_down_after_s: Option<u32>,
}

/// Valid settings of the autoscaler.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Autoscaling {
    pub(super) min_cells: u32,
    pub(super) max_cells: u32,
    pub(super) target: Target,
    pub(super) scale_up_after_s: u32,
    pub(super) scale_down_after_s: u32,
}

impl Autoscaling {
    pub(crate) fn target(self) -> f64 {
        self.target.get()
    }

    /// The nearest number of cells that the bounds allow.
    pub(crate) fn clamp(self, cells: u32) -> u32 {
        cells.clamp(self.min_cells, self.max_cells)
    }
}

impl TryFrom<Fields> for Autoscaling {
    type Error = Error;

    fn try_from(fields: Fields) -> Result<Self, Error> {
        let within = |field, value, min, max| {
            (min..=max).contains(&value).then_some(value).ok_or(Error::OutOfRange { field, value, min, max })
        };
        let seconds = |field, value: Option<u32>, default| within(field, value.unwrap_or(default), 0, AFTER_S_MAX);
        let min_cells = within("minCells", fields.min_cells.unwrap_or(1), 1, CELLS_MAX)?;
        let max_cells = within("maxCells", fields.max_cells.ok_or(Error::NoMaximum)?, 1, CELLS_MAX)?;
        if min_cells > max_cells {
            return Err(Error::MinimumAboveMaximum { min: min_cells, max: max_cells });
        }
        Ok(Self {
            min_cells,
            max_cells,
            target: fields.target.unwrap_or(Target(capacity::TARGET)),
            scale_up_after_s: seconds("scaleUpAfterS", fields.scale_up_after_s, SCALE_UP_AFTER_S)?,
            scale_down_after_s: seconds("scaleDownAfterS", fields.scale_down_after_s, SCALE_DOWN_AFTER_S)?,
        })
    }
}

impl From<Autoscaling> for Fields {
    fn from(settings: Autoscaling) -> Self {
        Self {
            min_cells: Some(settings.min_cells),
            max_cells: Some(settings.max_cells),
            target: Some(settings.target),
            scale_up_after_s: Some(settings.scale_up_after_s),
            scale_down_after_s: Some(settings.scale_down_after_s),
        }
    }
}

/// The fraction of the cells' capacity above which the autoscaler adds cells.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
#[serde(try_from = "f64")]
pub struct Target(f64);

// It is never NaN.
impl Eq for Target {}

impl Target {
    pub fn get(self) -> f64 {
        self.0
    }
}

impl TryFrom<f64> for Target {
    type Error = String;

    fn try_from(fraction: f64) -> Result<Self, String> {
        if (TARGET_MIN..=1.0).contains(&fraction) {
            Ok(Self(fraction))
        } else {
            Err(format!("the target must be a fraction from {TARGET_MIN} to 1, such as 0.8"))
        }
    }
}
