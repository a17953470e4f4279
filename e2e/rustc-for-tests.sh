#!/bin/sh
# Stands between cargo and rustc in `./test`: the code of a test is not optimised, the libraries that it calls are. A profile cannot
# say that, and would optimise each of our crates a second time for unit tests that end within seconds (ADR 0021).
case "$CARGO_PKG_NAME $* " in
    # The operator's reconcilers become code only in their tests.
    e2e-operator\ *) exec "$@" ;;
    *" --test "*) exec "$@" -Copt-level=0 -Cdebug-assertions=on ;;
    *) exec "$@" ;;
esac
