#!/bin/sh
# Stands in for rustdoc in `cargo test --workspace --doc`, and runs it for $FARAD_DOCTEST_PACKAGE only.
# rustdoc needs seconds for each crate to find that it has no doctests.
[ "${CARGO_PKG_NAME:-$FARAD_DOCTEST_PACKAGE}" = "$FARAD_DOCTEST_PACKAGE" ] || exit 0
exec rustdoc "$@"
