# The image of docker-stats-exporter. `make docker` in this folder builds it; by hand, from the root:
#
#   docker build -f exporter/Dockerfile -t farad-docker-stats-exporter .     from source; needs BuildKit
#   docker build -f exporter/Dockerfile --target runtime .                   all but the binary;
#                                                                            deploy/docker/prebuilt.Dockerfile adds it
#
# `--build-arg BASE=IMAGE` selects another Debian-based image for the runtime stage.
#
# It runs as root, because Docker's socket belongs to root.

ARG BASE=debian:bookworm-slim
ARG RUST=rust:1-bookworm

FROM ${BASE} AS runtime

# For Docker or Farad behind TLS. A base that has them needs no network.
RUN dpkg -s ca-certificates >/dev/null 2>&1 \
    || { apt-get update && apt-get install -y --no-install-recommends ca-certificates && rm -rf /var/lib/apt/lists/*; }

EXPOSE 8081
STOPSIGNAL SIGTERM
ENTRYPOINT ["docker-stats-exporter"]

FROM ${RUST} AS builder

WORKDIR /farad
COPY . .
RUN --mount=type=cache,target=/usr/local/cargo/registry \
    --mount=type=cache,target=/farad/target \
    cargo build --release --locked -p farad-exporter \
    && strip -o /docker-stats-exporter target/release/docker-stats-exporter

FROM runtime

COPY --from=builder /docker-stats-exporter /usr/bin/
