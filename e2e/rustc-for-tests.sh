#!/bin/sh
# Stands between cargo and rustc in `./test` (ADR 0021). A crate's test build contains all of its code, so Clippy compiles that one,
# which saves a separate pass. Test code is not optimized, the libraries that it calls are. A profile cannot say either.
case "$CARGO_PKG_NAME $* " in
    # The in-memory Kubernetes is part of these tests, and the long ones need its speed.
    "e2e-operator "*" --test "*) exec clippy-driver "$@" ;;
    *" --test "*) exec clippy-driver "$@" -Copt-level=0 -Cdebug-assertions=on ;;
    *) exec "$@" ;;
esac
