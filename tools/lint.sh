#!/usr/bin/env bash
# Lints the shell, TypeScript, JavaScript and Python files that are not in lint-exempt.txt, and the GitHub workflows.
# Python that is not a test is also type-checked. `./test check` runs this.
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

# lint PACKAGE COUNT COMMAND...: runs the command if there are files for it.
lint() {
    if [ "$2" -eq 0 ]; then return; fi
    from_conda "$1" || { echo "$missing" >&2 && exit 1; }
    echo "$1: $2 files"
    "${@:3}"
}

workflows=(.github/workflows/*.yml)
lint shellcheck ${#shell[@]} shellcheck --external-sources "${shell[@]}"
lint biome ${#script[@]} biome lint --diagnostic-level=warn --error-on-warnings "${script[@]}"
lint ruff ${#python[@]} ruff check --no-cache --target-version py315 --select E,F,W,B,I,UP --line-length 140 "${python[@]}"
need_python || { echo "$missing" >&2 && exit 1; }
# conda-forge's mypy runs on an older Python, whose parser does not know the newer syntax.
lint mypy ${#python_source[@]} mypy --strict --native-parser --python-version 3.15 \
    --python-executable "$PYTHON" --cache-dir "$CHATCELLS_CACHE/mypy" "${python_source[@]}"
lint actionlint ${#workflows[@]} actionlint "${workflows[@]}"
