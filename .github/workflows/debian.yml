# Runs a command as root in a privileged Debian container, because the tests install Debian's packages, and create
# namespaces, mounts and firewall rules.
#
# This does not use a job's `container`, which gets the runner's Docker socket. The Docker tests need an engine that shares
# their files and their loopback interface, so they start their own.
name: Run on Debian

on:
  workflow_call:
    inputs:
      name:
        description: Names the job, its cache and its logs.
        type: string
        required: true
      command:
        description: A bash command, which runs in the root of the repository.
        type: string
        required: true

permissions:
  contents: read

defaults:
  run:
    shell: bash

env:
  IMAGE: rust:1.100.1-bookworm

jobs:
  run:
    name: ${{ inputs.name }}
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    steps:
      - name: Free disk space
        run: sudo rm -rf /usr/local/lib/android /usr/local/.ghcup /usr/share/dotnet /usr/share/swift /opt/hostedtoolcache/CodeQL

      - uses: actions/checkout@v4
        with:
          # The upgrade tests read released commits.
          fetch-depth: 0
          persist-credentials: false

      # No restore-keys: nothing removes old dependencies and tools, so an inherited cache would only grow.
      - uses: actions/cache/restore@v4
        id: cache
        with:
          path: ${{ runner.temp }}/cache
          key: ${{ inputs.name }}-${{ env.IMAGE }}-${{ hashFiles('Cargo.*', 'crates/server/store/build*', 'tools/ci/tool.py', 'tools/upgrade/releases.txt') }}

      - name: Start the container
        run: |
          docker run --detach --name debian --init --privileged --cgroupns host --shm-size 2g \
            --volume "$PWD:/farad" --workdir /farad \
            --volume "$RUNNER_TEMP/cache/farad:/root/.cache/farad" \
            --volume "$RUNNER_TEMP/cache/registry:/usr/local/cargo/registry" \
            --env CARGO_INCREMENTAL=0 --env DEBIAN_FRONTEND=noninteractive \
            "$IMAGE" sleep infinity
          docker exec debian git config --system safe.directory /farad
          docker exec debian rustup component add clippy rustfmt

      - name: Run the command
        env:
          COMMAND: ${{ inputs.command }}
        run: docker exec debian bash -exc "$COMMAND"

      - name: Keep the logs
        if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs-${{ inputs.name }}-${{ github.run_attempt }}
          path: |
            target/test-logs
            ${{ runner.temp }}/cache/farad/target/test-logs
          if-no-files-found: ignore

      # A repository has 10 GB for caches, and all branches can read those of the default branch. .ci/run builds inside the
      # cache. Only its dependencies are worth keeping, because a new checkout rebuilds the workspace's own crates.
      - name: Trim the cache
        id: trim
        if: steps.cache.outputs.cache-hit != 'true' && (github.event_name == 'schedule' || github.ref_name == github.event.repository.default_branch)
        run: |
          docker exec --env CARGO_TARGET_DIR=/root/.cache/farad/target debian cargo clean --workspace
          docker rm --force debian
          sudo rm -rf "$RUNNER_TEMP"/cache/farad/{docker,target/test-logs}
          sudo chown -R "$USER" "$RUNNER_TEMP/cache"

      - uses: actions/cache/save@v4
        if: steps.trim.outcome == 'success'
        with:
          path: ${{ runner.temp }}/cache
          key: ${{ steps.cache.outputs.cache-primary-key }}
