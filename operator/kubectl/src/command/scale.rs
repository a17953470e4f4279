//! `kubectl chat scale`: changes the number of cells.

use std::process::ExitCode;

use anyhow::{Context, ensure};
use crds::autoscaling::SCALE_REFUSAL;
use operator_show::output::say;
use serde_json::json;

use super::waiting::until_as_wished;
use crate::cli::ScaleArgs;
use crate::place::Place;

pub(crate) async fn run(place: &Place, args: &ScaleArgs) -> anyhow::Result<ExitCode> {
    // Untyped, so that a spec with fields of a newer release can still be scaled.
    ensure!(place.whole_cluster().await?.data["spec"]["autoscaling"].is_null(), SCALE_REFUSAL);
    place.change_cluster(json!({ "spec": { "cells": args.cells } })).await.context("failed to update spec.cells")?;
    if args.no_wait {
        say("scaling requested; follow the progress with `kubectl chat status --watch`")?;
        return Ok(ExitCode::SUCCESS);
    }
    until_as_wished(place, args.cells).await
}
