//! Submits a request to the `up` process of a data directory, and reports failures.

use anyhow::{Context, bail};

use crate::cli::Data;
use crate::local::control::{self, Answer, Request, call};
use crate::local::data_dir::DataDir;

/// Returns descriptions of the actions that start immediately. If no cluster is running, prints an error that ends with
/// `hint` and returns `None`.
pub(super) async fn ask(data: &Data, request: &Request, instead: &str) -> anyhow::Result<Option<Vec<String>>> {
    let answer = match DataDir::open(&data.data)? {
        None => Err(control::Error::NothingRuns),
        Some(dir) => call(&dir, request).await,
    };
    match answer {
        Ok(Answer::Accepted { actions }) => Ok(Some(actions)),
        Ok(Answer::Refused { why }) => bail!("{why}"),
        Err(control::Error::NothingRuns) => {
            eprintln!("chatctl: {}{instead}", super::nothing_runs(data));
            Ok(None)
        }
        Err(error) => {
            Err(error).with_context(|| format!("the cluster in {} did not confirm the request", data.data.display()))
        }
    }
}
