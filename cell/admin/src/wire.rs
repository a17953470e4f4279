//! The generated wire types. They are private, so that other crates never see an unvalidated value.
#![allow(clippy::all, unreachable_pub, rust_2018_idioms, reason = "generated code")]

include!("generated/chatcells.admin.v1.rs");
