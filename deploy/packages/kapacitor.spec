# build.sh stages the files and defines the farad_ macros. The scriptlets are those of the Debian package.

# The binaries are packaged as they are.
%global debug_package %{nil}
%global __os_install_post %{nil}
%global _build_id_links none

Name: kapacitor
# The epoch puts Farad above all versions of Kapacitor's own package, which it replaces.
Epoch: 1
Version: %{farad_version}
Release: 1
Summary: Stream processing and alerting with TICKscript (Farad)
License: MIT
Requires: ca-certificates
Requires(pre): /usr/sbin/useradd
Provides: user(kapacitor), group(kapacitor)

%description
A server that runs the tasks, clients and configurations of Kapacitor 1.x, alone
or as a cluster. This package takes the place of Kapacitor's own.

%install
cp -a "%{farad_root}/." "%{buildroot}"
mkdir -p "%{buildroot}/var/lib/kapacitor" "%{buildroot}/var/log/kapacitor"
touch "%{buildroot}/etc/kapacitor/kapacitor.conf"

%pre
# The user owns files of the package, so it must exist before they are unpacked.
getent passwd kapacitor >/dev/null ||
    useradd --system --user-group --home-dir /var/lib/kapacitor --shell /usr/sbin/nologin kapacitor

%post
if [ "$1" = 1 ]; then set -- configure ""; else set -- configure old; fi
%include %{farad_scripts}/postinst

%preun
[ "$1" != 0 ] || set -- remove
%include %{farad_scripts}/prerm

%postun
[ "$1" != 0 ] || set -- remove
%include %{farad_scripts}/postrm

%files
%defattr(-, root, root)
/usr/bin/*
/usr/lib/systemd/system/*
/usr/share/bash-completion/completions/*
/usr/share/fish/vendor_completions.d/*
/usr/share/kapacitor
/usr/share/zsh/site-functions/*
%dir /usr/share/doc/kapacitor
%license /usr/share/doc/kapacitor/*
%dir /etc/kapacitor
# The scriptlet creates it. As a ghost, it is neither replaced by an upgrade nor removed with the package that had it before.
%ghost %config(noreplace) %attr(640, root, kapacitor) /etc/kapacitor/kapacitor.conf
%config(noreplace) /etc/kapacitor/kapacitor.conf.template
# Kapacitor's own package owns these. If this one did not, replacing that package would delete them when they are empty.
%dir %attr(755, kapacitor, kapacitor) /var/lib/kapacitor
%dir %attr(755, kapacitor, kapacitor) /var/log/kapacitor
