# Runs .ci/run for each push and pull request. For a tag, release.yml calls it.
name: CI

on:
  push:
    branches: ["**"]
  pull_request:
  workflow_call:

permissions:
  contents: read

# A new commit in a pull request cancels the run of the previous one.
concurrency:
  group: ci-${{ github.event.pull_request.number || github.run_id }}
  cancel-in-progress: true

jobs:
  ci:
    uses: ./.github/workflows/debian.yml
    with:
      name: ci
      command: .ci/run
