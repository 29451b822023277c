#!/usr/bin/env python3
"""Installs the prebuilt RocksDB that development builds link (crates/server/store/build), or says that they will compile it."""

import os
import sys

import tool

ATTEMPTS = 2


def main() -> None:
    has_chosen_another = (
        os.environ.get("FARAD_ROCKSDB") == "compiled"
        or os.environ.get("ROCKSDB_COMPILE", "").lower() in ("1", "true")
        or os.environ.get("ROCKSDB_LIB_DIR")
    )
    if has_chosen_another:
        return

    # Once the fallback is compiled, an offline machine must not wait for the network before every build.
    failure = tool.CACHE / f"{tool.prefix_of('rocksdb').name}.failed"
    compiled = tool.CACHE.parent.glob(f"librocksdb-sys-*+{tool.FROM_CONDA_FORGE['rocksdb']}-*/librocksdb.a")
    if failure.exists() and any(compiled):
        retry = f"rm {failure}; cargo clean -p farad-store"
        print(f"Using the compiled RocksDB. To try the prebuilt one again: {retry}", file=sys.stderr)
        return

    if try_to_install():
        failure.unlink(missing_ok=True)
    else:
        print("No prebuilt RocksDB is available, so the first build compiles it. That takes longer.", file=sys.stderr)
        if os.access(tool.CACHE, os.W_OK):
            failure.touch()


def try_to_install() -> bool:
    for _ in range(ATTEMPTS):
        try:
            tool.install("rocksdb")
            return True
        except Exception as error:  # The errors of conda's client library have no common base class.
            print(f"Cannot install RocksDB: {error}", file=sys.stderr)
    return False


if __name__ == "__main__":
    main()
