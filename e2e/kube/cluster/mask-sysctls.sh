#!/bin/bash
# Runs in a node's mount namespace. The kubelet writes these machine-wide settings unless they already have its values,
# so it is shown files with those values.
set -euo pipefail
for setting in vm/overcommit_memory=1 kernel/panic=10 kernel/panic_on_oops=1; do
  file=/run/sysctl/${setting%=*}
  mkdir -p "${file%/*}"
  echo "${setting#*=}" >"$file"
  mount --bind "$file" "/proc/sys/${setting%=*}"
done
