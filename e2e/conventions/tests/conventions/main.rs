//! Repository conventions that no lint can express, as ordinary tests: `cargo test -p e2e-conventions`.
//!
//! Each rule is a pure function from text to violations, and is tested with a planted violation to prove that it can
//! fail.

mod alerts;
mod budgets;
mod dependencies;
mod documents;
mod files;
mod generated;
mod imports;
mod layers;
mod levels;
mod manifests;
mod packages;
mod references;
mod seams;
mod tree;
mod unsafe_code;
