//! A durable checkpoint as a stream of rows, for a replica that is new or too far behind.

pub(crate) mod chunk;
pub(crate) mod reader;
pub(crate) mod writer;
