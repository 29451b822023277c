#!/bin/sh
# Makes a package of binaries that are built already, and prints its path.
#
#   deploy/packages/build.sh deb BINARIES FOLDER    for Debian and Ubuntu: FOLDER/kapacitor_VERSION_ARCH.deb
#   deploy/packages/build.sh rpm BINARIES FOLDER    for RHEL and Amazon Linux: FOLDER/kapacitor-VERSION-1.MACHINE.rpm
#   deploy/packages/build.sh dist BINARIES FOLDER   for other systems: FOLDER/kapacitor-VERSION_linux_ARCH.tar.gz
#
# A release sets VERSION. Otherwise the version tells the commit, and each is higher than those before.
# NOTICES names a file of third-party licence notices to include. COMPRESSION=none compresses as little as possible.
set -eu

[ $# = 3 ] || { echo "usage: $0 deb|rpm|dist BINARIES FOLDER" >&2; exit 2; }
kind="$1" binaries="$(cd "$2" && pwd)"
mkdir -p "$3"
folder="$(cd "$3" && pwd)"
cd "$(dirname "$0")/../.."

version="$("$binaries/kapacitor" version | awk '{ print $3 }')"
commit="$(git log -1 --date=format:%Y%m%d%H%M --format='~%cd.%h' 2>/dev/null || true)"
version="${VERSION:-$version$commit}"
case "$(uname -m)" in
    x86_64) arch=amd64 ;;
    aarch64) arch=arm64 ;;
    *) arch="$(uname -m)" ;;
esac

work="$(mktemp -d "$folder/build.XXXXXX")"
trap 'rm -rf "$work"' EXIT
umask 022

# put MODE FOLDER FILE...: copies files into a folder of the package.
put() {
    mode="$1" to="$root/$2"
    shift 2
    install -D -m "$mode" -t "$to" "$@"
}

files() {
    put 755 usr/bin "$binaries/kapacitord" "$binaries/kapacitor"
    ln -s kapacitor "$to/kapacitorctl"
    ln -s kapacitor "$to/tickfmt"
    strip "$root"/usr/bin/kapacitor
    # The server's backtraces and CPU profiles need its symbol names.
    strip --strip-debug "$root"/usr/bin/kapacitord
    put 755 usr/bin deploy/run-kapacitor/run-kapacitor
    put 644 usr/lib/systemd/system deploy/systemd/*
    put 640 etc/kapacitor deploy/run-kapacitor/kapacitor.conf.template
    # postinst copies this at the first installation. As a file of the package in /etc, an upgrade would replace it unless it was edited.
    put 644 usr/share/kapacitor deploy/packages/kapacitor.conf
    put 755 usr/share/kapacitor deploy/packages/check-config.sh
    put 644 usr/share/bash-completion/completions deploy/packages/completion/kapacitor.bash
    mv "$to/kapacitor.bash" "$to/kapacitor"
    ln -s kapacitor "$to/kapacitorctl"
    put 644 usr/share/zsh/vendor-completions deploy/packages/completion/_kapacitor
    put 644 usr/share/fish/vendor_completions.d deploy/packages/completion/kapacitor.fish
    ln -s kapacitor.fish "$to/kapacitorctl.fish"
    put 644 usr/share/doc/kapacitor LICENSE
    mv "$to/LICENSE" "$to/copyright"
    [ -z "${NOTICES:-}" ] || install -m 644 "$NOTICES" "$to/THIRD-PARTY-NOTICES.txt"
}

# Unless the binaries are portable, they need the libraries of this machine, to which they were linked.
libraries() {
    if deploy/packages/check-portable.sh "$binaries/kapacitord" "$binaries/kapacitor" 2>/dev/null; then
        echo ", libc6 (>= 2.28), libgcc-s1 | libgcc1"
        return
    fi
    dpkg-query --show --showformat '${Package} ${Version}\n' libc6 libstdc++6 libgcc-s1 |
        awk '{ sub(/-[^-]*$/, "", $2); printf ", %s (>= %s)", $1, $2 }'
}

deb() {
    root="$work/root"
    files
    put 755 DEBIAN deploy/packages/scripts/*
    (cd "$root" && find etc -type f | sed 's|^|/|') >"$root/DEBIAN/conffiles"
    (cd "$root" && find usr -type f -exec md5sum {} +) >"$root/DEBIAN/md5sums"
    # The epoch puts Farad above all versions of Kapacitor's own package, which it replaces.
    cat >"$root/DEBIAN/control" <<CONTROL
Package: kapacitor
Version: 1:$version
Architecture: $arch
Maintainer: The Farad authors <farad@localhost>
Installed-Size: $(du -sk "$root" | cut -f 1)
Depends: ca-certificates, passwd$(libraries)
Suggests: awscli, curl
Section: net
Priority: optional
Description: stream processing and alerting with TICKscript (Farad)
 A server that runs the tasks, clients and configurations of Kapacitor 1.x, alone
 or as a cluster. This package takes the place of Kapacitor's own.
CONTROL
    package="$folder/kapacitor_${version}_$arch.deb"
    dpkg-deb --root-owner-group ${COMPRESSION:+-Z$COMPRESSION} --build "$root" "$package" >/dev/null
}

rpm() {
    root="$work/root"
    files
    mv "$root/usr/share/zsh/vendor-completions" "$root/usr/share/zsh/site-functions"
    # RPM allows no hyphen in a version. A tilde sorts a prerelease before its release.
    version="$(echo "$version" | tr - '~')"
    payload=w6.gzdio
    [ "${COMPRESSION:-}" != none ] || payload=w0.gzdio
    rpmbuild -bb --quiet --define "_topdir $work/rpm" --define "_tmppath $work" --define "_binary_payload $payload" \
        --define "farad_version $version" --define "farad_root $root" --define "farad_scripts $PWD/deploy/packages/scripts" \
        deploy/packages/kapacitor.spec >&2
    package="$folder/kapacitor-$version-1.$(uname -m).rpm"
    mv "$work"/rpm/RPMS/*/*.rpm "$package"
}

dist() {
    name="kapacitor-$version"
    root="$work/$name"
    files
    put 755 . deploy/packages/install.sh deploy/packages/scripts/postinst
    package="$folder/${name}_linux_$arch.tar.gz"
    level=6
    [ "${COMPRESSION:-}" != none ] || level=1
    tar -C "$work" --owner=0 --group=0 --use-compress-program "gzip -$level" -cf "$package" "$name"
}

case "$kind" in
    deb | rpm | dist) "$kind" ;;
    *) echo "$0 makes deb, rpm or dist, not $kind" >&2; exit 2 ;;
esac
echo "$package"
