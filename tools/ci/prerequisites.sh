#!/bin/sh
# Installs what the build needs beside a Rust toolchain: a C++ compiler for RocksDB, and libclang, which
# reads its header. The integration tests also need nft, with which they cut members off from each other, InfluxDB,
# Python for agents of user-defined functions, receivers of alerts (mail, Kafka, MQTT, SNMP), amtool,
# collectd and Prometheus, which send points, Node.js for an OpenID provider, debootstrap for machines
# to install packages on, and rpm and Helm to build a release. Where these cannot be installed, the tests that
# need them are skipped.
#
# usage: prerequisites.sh                  for a release build
#        prerequisites.sh dev              also for `make run` and `make test`: Python and the prebuilt RocksDB
#        prerequisites.sh lint             also for the linters (tool.py pins their versions)
#        prerequisites.sh release          also for `make release`: rpmbuild, Helm and a portable compiler
#        prerequisites.sh test             also for `make test-integration`
#        prerequisites.sh test-all         also for `make test-all`: Docker, HAProxy, Kubernetes, Helm, Terraform and moto
#        prerequisites.sh missing [ROOT]   only prints the packages that a build misses; libraries are
#                                          looked for below ROOT
set -eu

# Whether one of the arguments is a file.
any() {
    for path in "$@"; do
        [ -e "$path" ] && return 0
    done
    return 1
}

# Whether a folder holds a libclang, under any name by which the crate clang-sys finds it. libclang-cpp is
# another library, with an interface for C++ only.
has_libclang() {
    for path in "$1"/libclang.so "$1"/libclang.so.* "$1"/libclang-*.so "$1"/libclang-*.so.*; do
        case "${path##*/}" in
            libclang-cpp.*) ;;
            *) [ -e "$path" ] && return 0 ;;
        esac
    done
    return 1
}

# The folders in which clang-sys looks. LIBCLANG_PATH is the only one when it is set.
find_libclang() {
    if [ -n "${LIBCLANG_PATH:-}" ]; then
        [ -f "$LIBCLANG_PATH" ] || has_libclang "$LIBCLANG_PATH"
        return
    fi
    for folder in "$1"/usr/local/llvm*/lib* "$1"/usr/local/lib*/*/* "$1"/usr/local/lib*/* "$1"/usr/local/lib* \
        "$1"/usr/lib*/*/* "$1"/usr/lib*/* "$1"/usr/lib*; do
        has_libclang "$folder" && return 0
    done
    return 1
}

# libclang brings headers of its own, which are a package by themselves: doxygen installs only the library.
find_headers() {
    [ -n "${LIBCLANG_PATH:-}" ] ||
        any "$1"/usr/lib*/clang/*/include/stddef.h "$1"/usr/lib*/llvm*/lib*/clang/*/include/stddef.h \
            "$1"/usr/local/lib*/clang/*/include/stddef.h "$1"/usr/local/llvm*/lib*/clang/*/include/stddef.h
}

missing() {
    # CXX may name a launcher before the compiler, and flags behind it.
    cxx="${CXX:-g++}"
    command -v "${cxx%% *}" >/dev/null 2>&1 || printf ' g++'
    find_libclang "$1" && find_headers "$1" || printf ' libclang-dev'
}

if [ "${1:-}" = missing ]; then
    missing "${2:-}"
    echo
    exit 0
fi

missing="$(missing "")"
if ! command -v cargo >/dev/null 2>&1; then
    echo "There is no cargo: install a Rust toolchain (1.100 or newer), for example with rustup, then try again." >&2
    exit 1
fi
mode="${1:-build}"
wanted=""
case "$mode" in
    build) ;;
    dev)
        # Without these, the build compiles RocksDB.
        command -v python3 >/dev/null 2>&1 || wanted=" python3"
        command -v micromamba >/dev/null 2>&1 || python3 -m pip --version >/dev/null 2>&1 || wanted="$wanted python3-pip"
        ;;
    lint | release | test | test-all)
        # The test runner and the linters' installer are written in Python.
        command -v python3 >/dev/null 2>&1 || missing="$missing python3"
        python3 -m pip --version >/dev/null 2>&1 || wanted=" python3-pip"
        command -v git >/dev/null 2>&1 || wanted="$wanted git"
        ;;
    *)
        echo "usage: $0 [dev | lint | release | test | test-all | missing [ROOT]]" >&2
        exit 2
        ;;
esac
if [ "$mode" = release ]; then
    # A release has no optional parts.
    command -v rpmbuild >/dev/null 2>&1 || wanted="$wanted rpm"
    command -v objdump >/dev/null 2>&1 || wanted="$wanted binutils"
    command -v dpkg-deb >/dev/null 2>&1 || wanted="$wanted dpkg"
    missing="$missing$wanted" wanted=""
fi
if [ "$mode" = test ] || [ "$mode" = test-all ]; then
    PATH="$PATH:/usr/sbin:/sbin" command -v nft >/dev/null 2>&1 || wanted="$wanted nftables"
    command -v "${FARAD_INFLUXD:-influxd}" >/dev/null 2>&1 || wanted="$wanted influxdb"
    command -v influx >/dev/null 2>&1 || wanted="$wanted influxdb-client"
    # For amtool.
    command -v amtool >/dev/null 2>&1 || wanted="$wanted prometheus-alertmanager"
    /usr/bin/python3 -c 'import aiosmtpd' 2>/dev/null || wanted="$wanted python3-aiosmtpd"
    /usr/bin/python3 -c 'import confluent_kafka' 2>/dev/null || wanted="$wanted python3-confluent-kafka"
    command -v mosquitto_sub >/dev/null 2>&1 || wanted="$wanted mosquitto-clients"
    for program in curl debootstrap mosquitto openssl rpm shellcheck snmptrapd; do
        PATH="$PATH:/usr/sbin:/sbin" command -v "$program" >/dev/null 2>&1 || wanted="$wanted $program"
    done
    [ -x /usr/sbin/collectd ] || wanted="$wanted collectd-core"
    command -v chromium >/dev/null 2>&1 || wanted="$wanted chromium"
    command -v chromedriver >/dev/null 2>&1 || wanted="$wanted chromium-driver"
    command -v prometheus >/dev/null 2>&1 || wanted="$wanted prometheus"
    command -v prometheus-node-exporter >/dev/null 2>&1 || wanted="$wanted prometheus-node-exporter"
fi
if [ "$mode" = test-all ]; then
    # A client that reaches an engine needs no daemon here. Otherwise deploy/docker/engine.sh starts one.
    if ! timeout 10 docker version >/dev/null 2>&1; then
        PATH="$PATH:/usr/sbin:/sbin" command -v dockerd >/dev/null 2>&1 || wanted="$wanted docker.io"
        PATH="$PATH:/usr/sbin:/sbin" command -v iptables >/dev/null 2>&1 || wanted="$wanted iptables"
    fi
    PATH="$PATH:/usr/sbin:/sbin" command -v ip >/dev/null 2>&1 || wanted="$wanted iproute2"
    PATH="$PATH:/usr/sbin:/sbin" command -v haproxy >/dev/null 2>&1 || wanted="$wanted haproxy"
    command -v aws >/dev/null 2>&1 || wanted="$wanted awscli"
    docker compose version >/dev/null 2>&1 || command -v docker-compose >/dev/null 2>&1 || wanted="$wanted docker-compose"
fi

# Installs what tests import: a parser for Terraform files, gRPC and OpenTelemetry's SDK, which send metrics to the server,
# schemathesis, which generates API requests, and pygls, a client for the language server.
install_python_packages() {
    folder="$HOME/.cache/farad/python"
    PYTHONPATH="$folder" python3 -c 'import hcl2, grpc, opentelemetry.exporter.otlp.proto.grpc, schemathesis, pygls' 2>/dev/null ||
        python3 -m pip install --quiet --root-user-action ignore --upgrade --target "$folder" \
            'python-hcl2>=8,<9' grpcio opentelemetry-exporter-otlp-proto-grpc 'schemathesis>=4,<5' 'pygls>=3,<4' ||
        echo "Tests that need the Python packages python-hcl2, grpcio, opentelemetry-exporter-otlp-proto-grpc, schemathesis and pygls are skipped." >&2
}

# Installs the OpenID provider of node/tests/console/login.rs, and a link to the Node.js that runs it. Debian's is too old.
install_oidc_provider() {
    version=9.17.0
    folder="$HOME/.cache/farad/oidc-provider-$version"
    nodejs="$(python3 -B "$tool" --install nodejs)" || return

    [ -f "$folder/node_modules/oidc-provider/package.json" ] ||
        PATH="$nodejs:$PATH" npm install --silent --ignore-scripts --no-audit --no-fund --prefix "$folder" "oidc-provider@$version" ||
        return
    ln -sf "$nodejs/node" "$folder/node"
}

# Ends the script when all packages of the system are there.
finish() {
    tool="$(dirname "$0")/tool.py"
    if [ "$mode" != build ] && [ "$mode" != release ]; then
        python3 -B "$(dirname "$0")/rocksdb.py" || echo "Without Python 3.10 or later, the first build compiles RocksDB." >&2
    fi
    case "$mode" in
        lint) python3 -B "$tool" --install ruff mypy biome actionlint >/dev/null ;;
        release) python3 -B "$tool" --install gcc kubernetes-helm >/dev/null ;;
        test)
            install_python_packages
            install_oidc_provider || echo "Tests that need npm's oidc-provider are skipped." >&2
            python3 -B "$tool" --install kubernetes-helm >/dev/null || echo "Tests that need Helm are skipped." >&2
            ;;
        test-all)
            install_python_packages
            install_oidc_provider || echo "Tests that need npm's oidc-provider are skipped." >&2
            for name in etcd kubernetes-client kubernetes-helm kubernetes-server moto terraform terraform-provider-aws; do
                python3 -B "$tool" --install "$name" >/dev/null || echo "Tests that need $name are skipped." >&2
            done
            ;;
    esac
    exit 0
}
[ -z "$missing$wanted" ] && finish

# Whether packages can be installed without asking anybody.
can_install() {
    command -v apt-get >/dev/null 2>&1 || return 1
    [ "$(id -u)" = 0 ] || { command -v sudo >/dev/null 2>&1 && sudo -n true 2>/dev/null; }
}
if [ -n "$wanted" ] && [ -z "$missing" ] && ! can_install; then
    echo "Continuing without optional packages. To have them: apt-get install$wanted" >&2
    finish
fi

if ! command -v apt-get >/dev/null 2>&1; then
    echo "The build needs$missing. Install them with your package manager, then try again." >&2
    exit 1
fi
sudo=""
if [ "$(id -u)" != 0 ]; then
    if ! command -v sudo >/dev/null 2>&1; then
        echo "The build needs$missing. Run as root: apt-get install$missing" >&2
        exit 1
    fi
    sudo="sudo"
fi
echo "Installing$missing$wanted with apt-get..."
if ! $sudo apt-get update -qq && [ -n "$missing" ]; then
    echo "apt-get cannot read the list of packages: install$missing by hand, then try again." >&2
    exit 1
fi
# shellcheck disable=SC2086 # A list of packages.
[ -z "$missing" ] || $sudo apt-get install -y -qq --no-install-recommends $missing
for package in $wanted; do
    $sudo apt-get install -y -qq --no-install-recommends "$package" ||
        echo "Continuing without the optional package $package." >&2
    # Debian starts these as services. The tests start their own.
    case "$package" in
        haproxy | influxdb | mosquitto | prometheus | prometheus-alertmanager | prometheus-node-exporter) $sudo systemctl disable --now "$package" 2>/dev/null || true ;;
        collectd-core) $sudo systemctl disable --now collectd 2>/dev/null || true ;;
        snmptrapd) $sudo systemctl disable --now snmptrapd.socket snmptrapd 2>/dev/null || true ;;
    esac
done
finish
