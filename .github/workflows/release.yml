# Runs CI, and then builds a release with the Makefile's targets. A tag such as v0.5.0 also pushes the image and drafts a
# GitHub release; a manual run only keeps the files as artifacts.
name: Release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash

env:
  RUSTUP_TOOLCHAIN: 1.100.1
  CARGO_INCREMENTAL: 0

jobs:
  version:
    runs-on: ubuntu-24.04
    outputs:
      version: ${{ steps.version.outputs.version }}
    steps:
      - uses: actions/checkout@v4
      - name: Check the tag against Cargo.toml
        id: version
        run: |
          version="$(python3 -c 'import tomllib; print(tomllib.load(open("Cargo.toml", "rb"))["workspace"]["package"]["version"])')"
          if [ "$GITHUB_REF_TYPE" = tag ] && [ "$GITHUB_REF_NAME" != "v$version" ]; then
            echo "The tag is $GITHUB_REF_NAME, but Cargo.toml has version $version." >&2
            exit 1
          fi
          echo "version=$version" >>"$GITHUB_OUTPUT"

  ci:
    needs: version
    uses: ./.github/workflows/ci.yml

  linux:
    needs: [version, ci]
    strategy:
      matrix:
        include:
          - { arch: amd64, runner: ubuntu-24.04 }
          - { arch: arm64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    steps:
      - uses: actions/checkout@v4
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - run: IMAGE="ghcr.io/${GITHUB_REPOSITORY,,}" make release
      - name: Install the RPM and start the server on glibc 2.28
        run: |
          docker run --rm --volume "$PWD/target/artifacts:/artifacts:ro" almalinux:8 bash -ec '
            dnf install -y /artifacts/*.rpm util-linux
            runuser -u kapacitor kapacitord &
            timeout 60 sh -c "until kapacitor list tasks; do sleep 1; done"
            kapacitorctl status'
      - uses: actions/upload-artifact@v4
        with:
          name: release-linux-${{ matrix.arch }}
          path: |
            target/artifacts/*.tar.gz
            target/artifacts/*.deb
            target/artifacts/*.rpm
      - if: matrix.arch == 'amd64'
        uses: actions/upload-artifact@v4
        with:
          name: release-common
          path: |
            target/artifacts/*.tgz
            target/artifacts/THIRD-PARTY-NOTICES.txt

  macos:
    needs: [version, ci]
    strategy:
      matrix:
        include:
          - { arch: amd64, runner: macos-15-intel }
          - { arch: arm64, runner: macos-15 }
    runs-on: ${{ matrix.runner }}
    steps:
      - uses: actions/checkout@v4
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - run: make release-cli
      - uses: actions/upload-artifact@v4
        with:
          name: release-macos-${{ matrix.arch }}
          path: target/artifacts/*.tar.gz

  image:
    needs: [version, ci]
    strategy:
      matrix:
        include:
          - { arch: amd64, runner: ubuntu-24.04 }
          - { arch: arm64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    env:
      IMAGE: farad:${{ needs.version.outputs.version }}-${{ matrix.arch }}
    steps:
      - uses: actions/checkout@v4
      - name: Build the image
        run: |
          docker build --file deploy/docker/Dockerfile --tag "$IMAGE" --build-arg "RUST=rust:$RUSTUP_TOOLCHAIN-bookworm" \
            --build-arg "FARAD_COMMIT=$(git rev-parse --short HEAD)" --build-arg "FARAD_BRANCH=$GITHUB_REF_NAME" .
          docker run --rm "$IMAGE" kapacitord version
          docker save --output image.tar "$IMAGE"
      - uses: actions/upload-artifact@v4
        with:
          name: image-${{ matrix.arch }}
          path: image.tar

  publish:
    if: github.event_name == 'push'
    needs: [version, ci, linux, macos, image]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
      VERSION: ${{ needs.version.outputs.version }}
    steps:
      - uses: actions/download-artifact@v4
        with:
          pattern: image-*
      - uses: actions/download-artifact@v4
        with:
          pattern: release-*
          merge-multiple: true
          path: release
      - name: Push the image
        run: |
          image="ghcr.io/${GITHUB_REPOSITORY,,}:$VERSION"
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          for arch in amd64 arm64; do
            docker load --input "image-$arch/image.tar"
            docker tag "farad:$VERSION-$arch" "$image-$arch"
            docker push "$image-$arch"
          done
          docker buildx imagetools create --tag "$image" "$image-amd64" "$image-arm64"
      - name: Draft the release
        working-directory: release
        run: |
          sha256sum -- * >../SHA256SUMS
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "Farad $VERSION" \
            --notes "See CHANGELOG.md." ./* ../SHA256SUMS
