#!/usr/bin/env bash
# Lints the shell, TypeScript, JavaScript and Python files that are not in lint-exempt.txt, and the GitHub workflows.
# Python that is not a test is also type-checked. `./test check` runs this.
# It needs Node.js, Python, ShellCheck (which root gets from Debian), and micromamba or Go for actionlint.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
# shellcheck source=tools/programs.sh
. tools/programs.sh

shell=() script=() python=() python_source=()
while IFS= read -r file; do
    case $file in
        *.sh) shell+=("$file") ;;
        *.ts | *.tsx | *.mts | *.js | *.mjs) script+=("$file") ;;
        *.py)
            python+=("$file")
            if [[ $file != e2e/* && $file != */tests/* ]]; then python_source+=("$file"); fi
            ;;
        *) if [ -x "$file" ] && head -n 1 "$file" | grep -qE '^#!.*sh$'; then shell+=("$file"); fi ;;
    esac
done < <(find . \( -name .git -o -name target -o -name node_modules -o -name dist -o -name .chatcells -o -name .venv \) -prune -o -type f -printf '%P\n' |
    grep -vxFf tools/lint-exempt.txt | sort)

readonly BIOME_VERSION=2.6.13

need_biome() {
    local prefix=$CHATCELLS_CACHE/programs/biome-$BIOME_VERSION
    need_node || return
    if [ ! -e "$prefix/complete" ]; then
        mkdir -p "$prefix"
        npm install --prefix "$prefix" --ignore-scripts --no-audit --no-fund --loglevel=error "@biomejs/biome@$BIOME_VERSION" >&2 ||
            fail_with "failed to install Biome from npm" || return
        touch "$prefix/complete"
    fi
    PATH=$prefix/node_modules/.bin:$PATH
}

need_python_linters() {
    from_pypi python-linters tools/lint-requirements.txt || return
    PATH=$CHATCELLS_CACHE/programs/python-linters/bin:$PATH
}

# conda-forge's build comes first, because Go has to compile it.
need_actionlint() {
    local version=${CONDA_VERSIONS[actionlint]}
    local prefix=$CHATCELLS_CACHE/programs/actionlint-go-$version
    if [ ! -x "$prefix/actionlint" ]; then
        if from_conda actionlint; then return; fi
        need_go || fail_with "actionlint needs micromamba (https://mamba.readthedocs.io) or Go 1.27 (https://go.dev)" || return
        GOBIN=$prefix CGO_ENABLED=0 go install "github.com/rhysd/actionlint/cmd/actionlint@v$version" >&2 ||
            fail_with "failed to build actionlint" || return
    fi
    PATH=$prefix:$PATH
}

if ! { from_debian shellcheck=shellcheck && need_biome && need_python && need_python_linters && need_actionlint; }; then
    echo "lint: $missing" >&2
    exit 1
fi

# lint NAME COUNT COMMAND...: runs the command if there are files for it.
lint() {
    if [ "$2" -eq 0 ]; then return; fi
    echo "$1: $2 files"
    "${@:3}"
}

workflows=(.github/workflows/*.yml)
lint shellcheck ${#shell[@]} shellcheck --external-sources "${shell[@]}"
lint biome ${#script[@]} biome lint --diagnostic-level=warn --error-on-warnings "${script[@]}"
lint ruff ${#python[@]} ruff check --no-cache --target-version py315 --select E,F,W,B,I,UP --line-length 140 "${python[@]}"
lint mypy ${#python_source[@]} mypy --strict --python-version 3.15 \
    --python-executable "$PYTHON" --cache-dir "$CHATCELLS_CACHE/mypy" "${python_source[@]}"
lint actionlint ${#workflows[@]} actionlint "${workflows[@]}"
