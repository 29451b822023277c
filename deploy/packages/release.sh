#!/bin/sh
# Makes the files of a release from binaries that are built already, and prints their paths. The version is that of
# the binaries, which is the workspace's.
#
#   release.sh BINARIES DIRECTORY          archive, Debian package, RPM, the exporter's archive, chart, licence notices and SHA256SUMS
#   release.sh --cli BINARIES DIRECTORY    only an archive of the command-line programs, on macOS or Linux
#
# IMAGE names the repository of the chart's image, whose tag is the version.
set -eu

kind=server
[ "${1:-}" != --cli ] || { kind=cli; shift; }
[ $# = 2 ] || { echo "usage: $0 [--cli] BINARIES DIRECTORY" >&2; exit 2; }
binaries="$(cd "$1" && pwd)"
mkdir -p "$2"
directory="$(cd "$2" && pwd)"
here="$(cd "$(dirname "$0")" && pwd)"
root="$here/../.."

VERSION="$("$binaries/kapacitor" version | awk '{ print $3 }')"
[ -n "$VERSION" ] || { echo "$binaries/kapacitor prints no version" >&2; exit 1; }

# A failure leaves nothing in the directory, and the checksums cover no files of earlier versions.
work="$(mktemp -d "$directory/build.XXXXXX")"
trap 'rm -rf "$work"' EXIT
cd "$work"
umask 022

server() {
    "$here/check-portable.sh" "$binaries/kapacitord" "$binaries/kapacitor" "$binaries/docker-stats-exporter"

    # The programs are built together and share their dependencies' features, so one file of notices covers all of them.
    python3 -B "$here/notices.py" farad-node farad-cli farad-exporter >THIRD-PARTY-NOTICES.txt
    for package in dist deb rpm; do
        # Ubuntu's default is zstd, which Debian cannot unpack before version 12.
        VERSION="$VERSION" NOTICES="$work/THIRD-PARTY-NOTICES.txt" COMPRESSION=xz \
            "$here/build.sh" "$package" "$binaries" . >/dev/null
    done
    exporter

    helm="$(python3 -B "$root/tools/ci/tool.py" --install kubernetes-helm)/helm"
    cp -R "$root/deploy/kubernetes/chart" chart
    sed -i "s|^  repository: farad\$|  repository: ${IMAGE:-farad}|; s|^  tag: latest\$|  tag: \"$VERSION\"|" chart/values.yaml
    "$helm" package chart --version "$VERSION" --app-version "$VERSION" >/dev/null
    rm -r chart

    sums="$(sha256sum -- *)"
    echo "$sums" >SHA256SUMS
}

exporter() {
    name="docker-stats-exporter-$VERSION"
    mkdir "$name"
    install --strip "$binaries/docker-stats-exporter" "$name"
    cp THIRD-PARTY-NOTICES.txt "$name"
    archive "$name"
}

cli() {
    name="kapacitor-cli-$VERSION"
    mkdir "$name"
    cp -R "$binaries/kapacitor" "$here/completion" "$name"
    ln -s kapacitor "$name/kapacitorctl"
    ln -s kapacitor "$name/tickfmt"
    python3 -B "$here/notices.py" farad-cli >"$name/THIRD-PARTY-NOTICES.txt"
    archive "$name"
}

# archive DIRECTORY: adds Farad's licence to the directory, and replaces it with an archive.
archive() {
    cp "$root/LICENSE" "$1"
    platform="$(uname -sm | tr '[:upper:] ' '[:lower:]_' | sed 's/x86_64/amd64/; s/aarch64/arm64/')"
    tar -czf "${1}_$platform.tar.gz" "$1"
    rm -r "$1"
}

"$kind"
for file in *; do
    mv "$file" "$directory/"
    echo "$directory/$file"
done
