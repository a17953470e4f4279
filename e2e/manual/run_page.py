#!/usr/bin/env python3
"""Runs the `sh` code blocks of a page in one shell, as a reader would type them.

A `text` block directly after an `sh` block lists lines that its output must contain; `...` in them matches anything.
A command that runs until Ctrl-C is started in the background, and the page continues once it has printed its first result.
"""

import argparse
import os
import re
import shlex
import signal
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

# They compile the project or start a Kubernetes. Without --build, the caller has already done so.
BUILDS = ("cargo build", "cargo install", "cargo run", "./release", 'eval "$(e2e/kube/sandbox', "e2e/kube/sandbox")
# Would recurse.
NEVER = ("./test",)
# Commands that run until Ctrl-C, each with a pattern for the line that says it is ready.
SERVERS = {"chatctl up": "ready$", "cargo run -- up": "ready$", "kubectl chat open": "^http"}
# Commands that run until Ctrl-D. A reader looks at their output first.
INTERACTIVE = ("chatctl chat",)
TIMEOUT_S, BUILD_TIMEOUT_S = 300, 3600

PRELUDE = r"""
set -euo pipefail
trap 'kill $(jobs -p) 2>/dev/null || true; wait' EXIT
serve() {
    local output=$1 pattern=$2 deadline=$((SECONDS + 60))
    if [ "$3" = cargo ]; then deadline=$((SECONDS + 3000)); fi
    : >"$output"
    "${@:3}" >>"$output" 2>&1 &
    until grep -qE "$pattern" "$output"; do
        if ! kill -0 $! || [ $SECONDS -gt $deadline ]; then cat "$output"; return 1; fi
        sleep 0.1
    done
    cat "$output"
}
"""


@dataclass
class Block:
    commands: str
    expected: list[str]


def blocks(page: str) -> list[Block]:
    found = re.findall(r"^( *)```sh\n(.*?)^ *```\n(?:\s*```text\n(.*?)^ *```$)?", page, re.M | re.S)
    return [
        Block(re.sub(f"(?m)^{indent}", "", commands), [line.strip() for line in output.splitlines() if line.strip()])
        for indent, commands, output in found
    ]


def translate(line: str, with_builds: bool, server_log: Path) -> str:
    if line.startswith(NEVER) or (line.startswith(BUILDS) and not with_builds):
        return ":"
    for command, pattern in SERVERS.items():
        if line.startswith(command):
            return f"serve {shlex.quote(str(server_log))} {shlex.quote(pattern)} {line}"
    return f"sleep 3 | {line}" if line.startswith(INTERACTIVE) else line


def script(page: list[Block], with_builds: bool, outputs: Path) -> str:
    parts = [PRELUDE]
    for index, block in enumerate(page):
        lines = enumerate(block.commands.splitlines())
        body = "\n".join(translate(line, with_builds, outputs / f"server-{index}-{number}") for number, line in lines)
        parts.append(f"{{\n{body}\n}} >{shlex.quote(str(outputs / str(index)))} 2>&1")
    return "\n".join(parts)


def execute(text: str, directory: Path, timeout_s: int) -> int:
    with subprocess.Popen(["bash", "-c", text], cwd=directory, stdin=subprocess.DEVNULL, process_group=0) as shell:
        try:
            return shell.wait(timeout_s)
        except subprocess.TimeoutExpired:
            print(f"the page did not finish within {timeout_s} s")
            return 1
        finally:
            if shell.poll() is None:
                os.killpg(shell.pid, signal.SIGKILL)


def failures(block: Block, output: Path) -> list[str]:
    if not output.exists():
        return [f"did not run: {block.commands.splitlines()[0]}"]
    printed = output.read_text()
    print(re.sub(r"(?m)^(?=.)", "$ ", block.commands) + printed)
    patterns = {line: r"\s+".join(map(re.escape, line.split())).replace(re.escape("..."), ".*") for line in block.expected}
    return [f"did not print: {line}" for line, pattern in patterns.items() if not re.search(pattern, printed)]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("page", type=Path)
    parser.add_argument("--section", help="run only the blocks below this heading")
    parser.add_argument("--build", action="store_true", help="also run the commands that compile or start a Kubernetes")
    parser.add_argument("--namespace", default="chat", help="use this namespace in place of `chat`")
    parser.add_argument("--in-empty-directory", action="store_true")
    options = parser.parse_args()

    text = re.sub(r"(?<=-n )chat\b|(?<=namespace )chat\b", options.namespace, options.page.read_text())
    if options.section:
        text = text.split(f"## {options.section}\n")[1].split("\n## ")[0]
    page = blocks(text)
    with tempfile.TemporaryDirectory() as outputs, tempfile.TemporaryDirectory() as empty:
        directory = Path(empty) if options.in_empty_directory else Path.cwd()
        code = execute(script(page, options.build, Path(outputs)), directory, BUILD_TIMEOUT_S if options.build else TIMEOUT_S)
        problems = [problem for index, block in enumerate(page) for problem in failures(block, Path(outputs) / str(index))]
    if code != 0:
        problems.insert(0, f"a command failed with exit code {code}")
    if not page:
        problems.append("has no `sh` block")
    for problem in problems:
        print(f"{options.page}: {problem}")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
