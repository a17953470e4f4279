#!/usr/bin/env bash
# Measures one cell, alone and against NATS JetStream, as docs/dev/benchmarking.md describes. Only a lost, duplicated or reordered
# message fails it: the figures depend on the machine. BENCH_OUT=/absolute/prefix keeps the table, the JSON and the plot.
# shellcheck source=e2e/release/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

(cd "$CHECKOUT" && cargo build --release --locked --package chatctl --package e2e-bench)
PATH=${CARGO_TARGET_DIR:-$CHECKOUT/target}/release:$PATH
start_cluster
load chat --data .chatcells --pairs 100 --inflight 8 --seconds 10
load chat --data .chatcells --pairs 100 --rate 1000 --seconds 12
stop_cluster
load compare --rounds 3 --out "${BENCH_OUT:-comparison}"
