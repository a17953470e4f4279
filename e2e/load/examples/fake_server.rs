//! Runs the tests' in-memory server as a process, to measure the generator alone. It prints its addresses.

#![allow(clippy::unwrap_used, reason = "it runs the server of the tests, which panics where they would fail")]

#[path = "../tests/fake/mod.rs"]
#[allow(dead_code, reason = "the tests use all of it")]
mod fake;

use fake::{Behavior, FakeServer, KEY};

#[tokio::main(flavor = "current_thread")]
async fn main() {
    let server = FakeServer::start(Behavior::default(), 2).await;
    println!("key {KEY}");
    server.addresses.iter().for_each(|address| println!("url {address}"));
    std::future::pending::<()>().await;
}
