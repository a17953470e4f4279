//! Formats tables, amounts and progress for a terminal or a pipe.

pub mod amount;
pub mod duration;
pub mod output;
pub mod progress;
pub mod screen;
pub mod table;
pub mod terminal;
pub mod time;
