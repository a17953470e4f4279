//! Models of protocols with few but subtle interleavings, which a model checker explores exhaustively.
//!
//! Each model names the code that it follows and uses that code's names for its actions, so change both together. Its
//! tests show that it is safe, that the interesting states are reachable, and what fails without each safeguard.

pub mod bootstrap;
#[cfg(test)]
mod check;
pub mod joining;
pub mod moving;
pub mod restoring;
pub mod resyncing;
