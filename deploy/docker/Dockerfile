# Farad's image. It behaves as Kapacitor's own: same paths, same user, same entrypoint.
#
#   docker build -f deploy/docker/Dockerfile -t farad .          from source; needs BuildKit
#   docker build -f deploy/docker/Dockerfile --target runtime .  all but the binaries;
#                                                                prebuilt.Dockerfile adds them
#
# `--build-arg BASE=IMAGE` selects another Debian-based image for the runtime stage.
#
# The stages stand in this order because the classic builder makes all that stand before its target.

ARG BASE=debian:bookworm-slim
ARG RUST=rust:1-bookworm

FROM ${BASE} AS runtime

# Certificates for handlers that speak TLS, time zones for cron and lambda functions, bash for the
# health check. A base that has them all needs no network.
RUN set -eu; \
    missing=""; \
    for package in bash ca-certificates libstdc++6 tzdata; do \
        dpkg -s "$package" >/dev/null 2>&1 || missing="$missing $package"; \
    done; \
    if [ -n "$missing" ]; then \
        apt-get update; \
        apt-get install -y --no-install-recommends $missing; \
        rm -rf /var/lib/apt/lists/*; \
    fi; \
    groupadd --system --gid 1000 kapacitor; \
    useradd --uid 1000 --gid kapacitor --no-create-home \
        --home-dir /var/lib/kapacitor --shell /usr/sbin/nologin kapacitor; \
    install -d -o kapacitor -g kapacitor /etc/kapacitor; \
    # OpenShift runs containers as an arbitrary user in group 0.
    install -d -o kapacitor -g root -m 775 /var/lib/kapacitor; \
    # The server may run as the owner of a folder of the host.
    install -d -m 1777 /var/log/kapacitor; \
    echo '[ -z "$BASH_VERSION" ] || . /usr/share/bash-completion/completions/kapacitor' >/etc/profile.d/kapacitor.sh

COPY deploy/docker/kapacitor.conf /etc/kapacitor/kapacitor.conf
COPY deploy/docker/entrypoint.sh /entrypoint.sh
COPY deploy/docker/healthcheck.sh /healthcheck.sh
COPY deploy/packages/completion/kapacitor.bash /usr/share/bash-completion/completions/kapacitor

# API; members' calls (TCP) and gossip (UDP), which only a member of a cluster opens.
EXPOSE 9092 9091 9090/udp
VOLUME /var/lib/kapacitor
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=10s --timeout=5s --start-period=60s --retries=3 CMD ["/healthcheck.sh"]
ENTRYPOINT ["/entrypoint.sh"]
CMD ["kapacitord"]

FROM ${RUST} AS builder

# RocksDB's bindings are made with libclang, and the licence notices with Python.
RUN apt-get update && apt-get install -y --no-install-recommends libclang-dev python3
WORKDIR /farad
COPY . .

# What `kapacitord version` shows.
ARG FARAD_COMMIT=unknown
ARG FARAD_BRANCH=unknown

# The name farad-demo selects the unoptimized build, which compiles faster.
ARG IMAGE_NAME=farad

# The caches keep crates, RocksDB and cargo's results for the next build. They are not part of the image.
RUN --mount=type=cache,target=/usr/local/cargo/registry \
    --mount=type=cache,target=/root/.cache/farad \
    --mount=type=cache,target=/farad/target \
    FARAD_PROGRESS=/proc/$$/fd/2 deploy/docker/build.sh "$IMAGE_NAME" /binaries \
    && python3 -B deploy/packages/notices.py farad-node farad-cli farad-demo >/THIRD-PARTY-NOTICES.txt

FROM runtime

COPY --from=builder /binaries/ /usr/bin/
COPY --from=builder /farad/LICENSE /THIRD-PARTY-NOTICES.txt /usr/share/doc/kapacitor/
