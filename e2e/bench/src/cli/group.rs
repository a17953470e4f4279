//! `group`: one writer in a large group.

use e2e_load::chat::config::check_run_name;
use e2e_load::modes::group;

use super::arguments::GroupArguments;
use super::cluster::Cluster;
use super::{Verdict, print};

/// `load group`.
pub(super) async fn group(arguments: &GroupArguments) -> anyhow::Result<Verdict> {
    let GroupArguments { common, members, rate, seconds } = arguments;
    let Cluster { target, .. } = Cluster::find(common).await?;
    let run = common.run_name();
    check_run_name(&run)?;
    let answer_limit_ms = common.answer_limit_ms();
    let config =
        group::Config { target, run, members: *members, rate_per_s: *rate, seconds: *seconds, answer_limit_ms };
    let report = Box::pin(group::run(&config)).await?;
    print(&report, common.json)?;
    Ok(Verdict::of(&report.violations))
}
