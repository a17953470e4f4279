//! Tests of the decisions with symbolic certificates, and of the files with real ones.

mod certificates;
mod interleavings;
