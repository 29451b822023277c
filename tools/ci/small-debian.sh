#!/bin/sh
# Makes a small Debian of this machine's release with debootstrap, for images and tests, and prints the path of its tar
# file. It is kept in ~/.cache/farad/debian.
#
# usage: small-debian.sh [PACKAGE...]    more than the smallest system has
# Status 69: not possible on this machine, for the reason on stderr.
set -eu

home="$HOME/.cache/farad/debian"
codename="$(. /etc/os-release && echo "${VERSION_CODENAME:-}")"
packages="$(echo "$*" | tr ' ' ,)"
archive="$home/$codename${packages:+-$packages}.tar"

impossible() {
    echo "$*" >&2
    exit 69
}

mkdir -p "$home"
# Two tests may want it at a time.
exec 9>"$home/lock"
flock 9
if [ ! -f "$archive" ]; then
    # Debian has it where an ordinary user does not look.
    PATH="$PATH:/usr/sbin"
    command -v debootstrap >/dev/null || impossible "there is no debootstrap: apt-get install debootstrap"
    [ "$(id -u)" = 0 ] || impossible "only root can make a small Debian with debootstrap"
    # The mirror that this machine's own packages come from.
    site="$(apt-get indextargets --format '$(SITE) $(CODENAME) $(COMPONENT)' 'Created-By: Packages' 2>/dev/null |
        awk -v codename="$codename" '$2 == codename && $3 == "main" { print $1; exit }')"
    [ -n "$site" ] || impossible "apt knows no mirror of $codename"
    root="$(mktemp -d "$home/new.XXXXXX")"
    trap 'rm -rf "$root"' EXIT
    log="$home/debootstrap.log"
    debootstrap --variant=minbase ${packages:+--include="$packages"} "$codename" "$root" "$site" >"$log" 2>&1 ||
        impossible "debootstrap failed: $(tail -n 1 "$log") (whole log: $log)"
    chmod 755 "$root"
    # Neither an image nor a test has a use for these.
    tar -C "$root" --numeric-owner --exclude='./var/cache/apt/*' --exclude='./var/lib/apt/lists/*' \
        --exclude='./usr/share/doc/*' --exclude='./usr/share/man/*' --exclude='./usr/share/locale/*' \
        --exclude='./dev/*' -cf "$archive.new" .
    mv "$archive.new" "$archive"
fi
echo "$archive"
