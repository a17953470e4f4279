//! Submits a request to the `up` process of a data directory, and reports failures.

use anyhow::{Context, bail};

use crate::cli::DataArgs;
use crate::local::control::{self, Request, Response, call};
use crate::local::data_dir::DataDir;

/// Returns descriptions of the actions that start immediately. If no cluster is running, prints an error that ends with
/// `hint` and returns `None`.
pub(super) async fn submit(data: &DataArgs, request: &Request, hint: &str) -> anyhow::Result<Option<Vec<String>>> {
    let response = match DataDir::open(&data.data)? {
        None => Err(control::Error::NotRunning),
        Some(dir) => call(&dir, request).await,
    };
    match response {
        Ok(Response::Accepted { actions }) => Ok(Some(actions)),
        Ok(Response::Refused { why }) => bail!("{why}"),
        Err(control::Error::NotRunning) => {
            eprintln!("chatctl: {}{hint}", super::not_running_message(data));
            Ok(None)
        }
        Err(error) => {
            Err(error).with_context(|| format!("the cluster in {} did not confirm the request", data.data.display()))
        }
    }
}
