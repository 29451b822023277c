#!/bin/sh
# Installs the archive, or upgrades to it. Run it as root, in any folder. The configuration, if there is one, stays.
set -eu

cd "$(dirname "$0")"
umask 022
[ "$(id -u)" = 0 ] || { echo "install.sh: run this as root" >&2; exit 1; }
old=""
[ ! -e /etc/kapacitor/kapacitor.conf ] || old=old

# The umask of whoever unpacked the archive must not lock out the service's user.
chmod -R a+rX usr
cp -R --remove-destination usr /
mkdir -p /etc/kapacitor
for file in etc/kapacitor/*; do
    [ -e "/$file" ] || install -m 640 "$file" "/$file"
done
sh ./postinst configure "$old"
