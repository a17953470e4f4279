//! Delegates any command with `-n` or `--context` to `kubectl-chat`, which replaces this process (ADR 0014).

use std::ffi::OsString;
use std::io;
use std::os::unix::process::CommandExt;
use std::process::{Command, ExitCode};

use anyhow::{Context, bail};

const PLUGIN: &str = "kubectl-chat";

/// Whether these arguments name a namespace or a context.
pub(crate) fn is_requested(arguments: &[OsString]) -> bool {
    arguments.iter().filter_map(|argument| argument.to_str()).take_while(|argument| *argument != "--").any(|argument| {
        let option = argument.split_once('=').map_or(argument, |(option, _)| option);
        option.starts_with("-n") || option == "--namespace" || option == "--context"
    })
}

/// Returns only if the plugin cannot be executed. A plugin next to this executable takes precedence over one in `PATH`.
pub(crate) fn run(arguments: &[OsString]) -> anyhow::Result<ExitCode> {
    let sibling = std::env::current_exe().context("failed to locate the chatctl executable")?.with_file_name(PLUGIN);
    let plugin = if sibling.exists() { sibling } else { PLUGIN.into() };
    let error = Command::new(&plugin).args(arguments).exec();
    if error.kind() == io::ErrorKind::NotFound {
        bail!(
            "a cluster on Kubernetes needs `{PLUGIN}`: install it with `cargo install --path operator/kubectl --locked`"
        );
    }
    Err(error).with_context(|| format!("failed to run {}", plugin.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn means_kubernetes(line: &str) -> bool {
        is_requested(&line.split(' ').map(OsString::from).collect::<Vec<_>>())
    }

    #[test]
    fn a_namespace_or_a_context_means_kubernetes_in_any_spelling() {
        for line in ["status -n chat", "-nchat top", "scale 3 --namespace=chat", "--context prod bundle"] {
            assert!(means_kubernetes(line), "{line}");
        }
    }

    #[test]
    fn other_arguments_mean_a_local_command() {
        for line in ["scale --no-wait", "status --contexts prod", "token -- -n"] {
            assert!(!means_kubernetes(line), "{line}");
        }
    }
}
