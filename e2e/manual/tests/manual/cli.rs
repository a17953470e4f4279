//! The command-line reference: the `--help` text of every command of every program.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, ensure};
use e2e_kit::chatctl::Chatctl;

const INTRODUCTION: &str = "# Command-line reference

This page contains the `--help` text of each command.

* [`chatctl`](#chatctl) runs and manages a cluster on one machine.
* [`kubectl chat`](#kubectl-chat) manages a cluster on Kubernetes.
* [`cell`](#cell) is one replica. `chatctl up` and the operator start it for you.
* [`operator`](#operator) is the Kubernetes operator. The Helm chart starts it for you.
";

/// Each binary, and the name that users type.
const PROGRAMS: [(&str, &str); 4] =
    [("chatctl", "chatctl"), ("kubectl-chat", "kubectl chat"), ("cell", "cell"), ("operator", "operator")];

#[test]
fn the_cli_reference_is_the_help_of_the_programs() -> anyhow::Result<()> {
    let chatctl = Chatctl::find()?;
    let mut page = INTRODUCTION.to_owned();
    for (binary, name) in PROGRAMS {
        page += &section(&chatctl.path().with_file_name(binary), name, &[])?;
    }
    crate::compare_page("cli.md", &page)
}

/// The help of one command, followed by that of its subcommands.
fn section(binary: &Path, name: &str, words: &[&str]) -> anyhow::Result<String> {
    let title = [&[name], words].concat().join(" ");
    let output = Command::new(binary).args(words).arg("--help").env_clear().output();
    let output = output.with_context(|| format!("failed to run {}", binary.display()))?;
    ensure!(output.status.success(), "`{title} --help` failed: {output:?}");
    let help = String::from_utf8(output.stdout)?;
    let level = if words.is_empty() { "##" } else { "###" };
    let lines: Vec<&str> = help.lines().map(str::trim_end).collect();
    let mut text = format!("\n{level} `{title}`\n\n```text\n{}\n```\n", lines.join("\n"));
    let listed = lines.iter().skip_while(|line| **line != "Commands:").skip(1).take_while(|line| !line.is_empty());
    for command in listed.filter_map(|line| line.split_whitespace().next()).filter(|command| *command != "help") {
        text += &section(binary, name, &[words, &[command]].concat())?;
    }
    Ok(text)
}
