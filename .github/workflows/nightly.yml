# The tests that take too long for each push. They use the compiled RocksDB, which releases contain.
name: Nightly

on:
  schedule:
    - cron: "23 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test-all:
    uses: ./.github/workflows/debian.yml
    with:
      name: test-all
      command: FARAD_ROCKSDB=compiled FARAD_REQUIRE_FAULTS=1 FARAD_REQUIRE_DOCKER=1 make test-all

  upgrade-test:
    uses: ./.github/workflows/debian.yml
    with:
      name: upgrade-test
      command: FARAD_ROCKSDB=compiled make upgrade-test

  # Each run takes the next 500 seeds. Rerunning it repeats them.
  simulate:
    uses: ./.github/workflows/debian.yml
    with:
      name: simulate
      command: FARAD_ROCKSDB=compiled FARAD_SEED=$((100000 + 500 * ${{ github.run_number }})) FARAD_SEEDS=500 make simulate
