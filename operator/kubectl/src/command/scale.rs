//! `kubectl chat scale`: changes the number of cells.

use std::process::ExitCode;

use anyhow::{Context, ensure};
use crds::autoscaling::SCALE_REFUSAL;
use operator_commands::args::ScaleArgs;
use serde_json::json;

use super::waiting::wait_until_scaled;
use crate::cluster_handle::ClusterHandle;

pub(crate) async fn run(handle: &ClusterHandle, args: &ScaleArgs) -> anyhow::Result<ExitCode> {
    // Untyped, so that a spec with fields of a newer release can still be scaled.
    ensure!(handle.raw_cluster().await?.data["spec"]["autoscaling"].is_null(), SCALE_REFUSAL);
    handle.patch_cluster(json!({ "spec": { "cells": args.cells } })).await.context("failed to update spec.cells")?;
    if args.no_wait {
        return super::waiting::WAITER.accepted("scaling requested");
    }
    wait_until_scaled(handle, args.cells).await
}
