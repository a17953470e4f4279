//! Tests of the public interface of `cell-backup`.

mod cells;
mod chain;
mod code;
mod merge;
mod objects;
mod retention;
mod s3;
mod seaweed;
mod stores;
mod support;
mod versioned;
mod whole_cluster;
