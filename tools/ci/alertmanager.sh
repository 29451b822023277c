#!/bin/sh
# Unpacks the Alertmanager of Debian unstable, and prints its root directory. It is kept in ~/.cache/farad/alertmanager, and
# nothing is installed. Debian's stable releases have versions without several integrations.
#
# usage: alertmanager.sh
# Status 69: not possible on this machine, for the reason on stderr.
set -eu

home="$HOME/.cache/farad/alertmanager"
package=prometheus-alertmanager

impossible() {
    echo "$*" >&2
    exit 69
}

mkdir -p "$home"
exec 9>"$home/lock"
flock 9
if [ ! -d "$home/root" ]; then
    codename="$(. /etc/os-release && echo "${VERSION_CODENAME:-}")"
    # The mirror that this machine's own packages come from.
    site="$(apt-get indextargets --format '$(SITE) $(CODENAME) $(COMPONENT)' 'Created-By: Packages' 2>/dev/null |
        awk -v codename="$codename" '$2 == codename && $3 == "main" { print $1; exit }')"
    [ -n "$site" ] || impossible "apt knows no mirror of Debian"
    work="$(mktemp -d "$home/new.XXXXXX")"
    trap 'rm -rf "$work"' EXIT
    cd "$work"
    mkdir -p lists/partial cache empty
    echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $site unstable main" >sources.list
    apt() {
        apt-get -qq -o "Dir::Etc::SourceList=$work/sources.list" -o "Dir::Etc::SourceParts=$work/empty" \
            -o "Dir::State::Lists=$work/lists" -o "Dir::Cache=$work/cache" -o "APT::Sandbox::User=$(id -un)" "$@" >&2
    }
    { apt update && apt download "$package/unstable"; } || impossible "apt cannot download $package"
    dpkg-deb --extract ./*.deb root
    mv root "$home/root"
fi
echo "$home/root"
