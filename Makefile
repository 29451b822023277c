# make run           start the demo: a server, a task, this machine's CPU and memory, alerts
# make test          the tests that need no other programs; TESTS="alerting/ wipe" builds and runs tests by name
# make test-integration   the tests that need InfluxDB, Prometheus, Chromium and others, which it installs; seeds and more scenarios
# make test-all      both, and all cluster scenarios and the Docker, HAProxy, Kubernetes and AWS tests
# make stress        repeat the tests that use sockets, threads or clocks beside a CPU load: ROUNDS=20 TESTS=api/
# make upgrade-test  a rolling upgrade from the last release, under load
# make soak          seeded faults on a real cluster: FARAD_SEED=7 FARAD_MINUTES=60 make soak,
#                    then `make simulate`
# make simulate      simulated clusters with seeded faults: FARAD_SEEDS=5000 make simulate
# make api-fuzz      ten minutes of requests generated from the API's description
# make fuzz          five minutes of cargo-fuzz for each parser; TARGETS="tickscript influxql" and FARAD_FUZZ_SECONDS=10 select less
# make check         format, lints (Rust, Python, JavaScript, workflows) and tests
# make deny          licences, sources and advisories of the dependencies
# make fresh         the README's first commands on a fresh Debian; FRESH=run, FRESH=test or FRESH=ci for one
# make deb           a package for this machine's Debian or Ubuntu; make dist: an archive of the same files
# make release       portable archive, Debian package and RPM, the chart, licence notices and checksums
# make release-cli   an archive of the command-line programs alone, for macOS
# make load          benchmark large writes; also load-cluster, load-fleet, load-growth, load-protocols, load-routes, load-rules, load-storm, load-idle. ARGS=--help for options
# make load-compare  compare with another release or Kapacitor: BASELINE=old/kapacitord ARGS="fleet --members 3"
# make bench         microbenchmarks; BENCH=crate for one crate
# make proto         regenerate the protocol code after a change in proto/proto

CARGO ?= cargo
PYTHON := python3 -B

# Cargo's target directory.
TARGET = $(shell $(CARGO) metadata --format-version 1 --no-deps | sed 's/.*"target_directory":"\([^"]*\)".*/\1/')

# Cargo hides the output of build scripts, so RocksDB's build reports its progress to this file.
export FARAD_PROGRESS := /proc/$(shell echo $$PPID)/fd/2

.PHONY: prerequisites prerequisites-dev prerequisites-lint prerequisites-release prerequisites-test prerequisites-test-all \
	run demo demo-client test test-integration test-all stress upgrade-test deb dist release release-cli \
	soak simulate api-fuzz fuzz bench release-server load load-cluster load-fleet load-growth load-protocols \
	load-routes load-rules load-storm load-idle load-compare fmt lint deny fresh proto check

prerequisites:
	@./tools/ci/prerequisites.sh

prerequisites-dev prerequisites-lint prerequisites-release prerequisites-test prerequisites-test-all:
	@./tools/ci/prerequisites.sh $(@:prerequisites-%=%)

# Selecting the workspace gives dependencies the same features as in `make test`, which therefore reuses them.
DEMO_BUILD = $(CARGO) build --workspace --no-default-features

# This server lacks jemalloc, so it is moved out of the way of tests. The first alert does not need the client, which is
# built while the demo runs.
run: prerequisites-dev
	@echo "Building Farad. The first build takes several minutes."
	$(DEMO_BUILD) --bin kapacitord --bin farad-demo
	@cd "$(TARGET)" && rm -rf demo && mkdir demo && mv debug/kapacitord debug/farad-demo demo/
	@$(MAKE) --no-print-directory --jobs=2 demo demo-client

demo:
	@exec "$(TARGET)/demo/farad-demo"

demo-client:
	@MAKEFLAGS= MFLAGS= $(DEMO_BUILD) --quiet --bin kapacitor --bin kapacitorctl --bin tickfmt
	@echo "The client is built. Try: $(TARGET)/debug/kapacitor show demo"

test: prerequisites-dev
	@command -v python3 >/dev/null || { echo "The test runner needs python3. Install it, or use cargo test." >&2; exit 1; }
	@CARGO="$(CARGO)" $(PYTHON) tools/ci/run_tests.py $(TESTS)

test-integration: prerequisites-test
	@CARGO="$(CARGO)" $(PYTHON) tools/ci/run_tests.py --integration $(TESTS)

test-all: prerequisites-test-all
	@CARGO="$(CARGO)" $(PYTHON) tools/ci/run_tests.py --all $(TESTS)

stress: prerequisites-test
	@CARGO="$(CARGO)" $(PYTHON) tools/ci/run_tests.py --stress $(or $(ROUNDS),3) $(ARGS) $(TESTS)

upgrade-test: prerequisites-dev
	$(CARGO) build --workspace --bins
	FARAD_BIN="$(TARGET)/debug" $(PYTHON) tools/upgrade/upgrade_test.py $(ARGS)
	FARAD_BIN="$(TARGET)/debug" $(PYTHON) tools/upgrade/default_policy_test.py
	FARAD_BIN="$(TARGET)/debug" $(PYTHON) tools/upgrade/old_cluster_test.py
	FARAD_BIN="$(TARGET)/debug" $(PYTHON) tools/upgrade/isolated_member_test.py
	FARAD_BIN="$(TARGET)/debug" $(PYTHON) tools/upgrade/encryption_test.py

# What `kapacitord version` shows.
BUILD_INFO = FARAD_COMMIT="$$(git rev-parse --short HEAD)" FARAD_BRANCH="$$(git branch --show-current)"

# Packages have kapacitorctl and tickfmt as links to kapacitor.
SHIPPED = -p farad-node -p farad-cli --bin kapacitord --bin kapacitor

deb dist: prerequisites
	$(BUILD_INFO) $(CARGO) build --release --locked $(SHIPPED)
	@./deploy/packages/build.sh $@ "$(TARGET)/release" "$(TARGET)/packages"

release: prerequisites-release
	$(BUILD_INFO) ./deploy/packages/portable.sh \
		$(CARGO) build --release --locked $(SHIPPED) -p farad-exporter --bin docker-stats-exporter \
		--target-dir "$(TARGET)/portable" $(ARGS)
	@CARGO="$(CARGO)" ./deploy/packages/release.sh "$(TARGET)/portable/release" "$(TARGET)/artifacts"

# The command-line programs do not use RocksDB, so they need no prerequisites.
release-cli:
	$(BUILD_INFO) $(CARGO) build --release --locked -p farad-cli --bin kapacitor $(ARGS)
	@CARGO="$(CARGO)" ./deploy/packages/release.sh --cli "$(TARGET)/release" "$(TARGET)/artifacts"

soak: prerequisites-test
	$(CARGO) build --workspace --bins
	$(CARGO) test --workspace --test scenarios -- --ignored --exact soak
	$(MAKE) simulate FARAD_SEED=0

simulate: prerequisites-dev
	FARAD_SEEDS=$(or $(FARAD_SEEDS),500) $(CARGO) test --workspace --profile simulation --test simulation -- \
		--nocapture with_faults

api-fuzz: prerequisites-test
	FARAD_FUZZ_SECONDS=$(or $(FARAD_FUZZ_SECONDS),600) $(CARGO) test --workspace --test node api_fuzz::

fuzz: prerequisites
	./fuzz/run.sh $(or $(FARAD_FUZZ_SECONDS),300) $(TARGETS)

bench: prerequisites
	$(CARGO) bench $(foreach crate,$(if $(BENCH),$(BENCH),line lambda template pipeline routing store influx),-p farad-$(crate)) --bench '*'

# The server that the load generators start. Another one, such as Kapacitor: make load KAPACITORD=/usr/bin/kapacitord
SERVER = $(or $(KAPACITORD),$(TARGET)/release/kapacitord)

release-server: prerequisites
	$(if $(KAPACITORD),,$(CARGO) build --release -p farad-node -p farad-cli)

load: release-server
	$(PYTHON) tools/bench/writes.py "$(SERVER)" $(ARGS)

load-cluster: release-server
	$(PYTHON) tools/bench/writes.py "$(SERVER)" --members 3 $(or $(ARGS),--workloads window)

load-fleet: release-server
	$(PYTHON) tools/bench/fleet.py "$(SERVER)" $(ARGS)

load-growth: release-server
	$(PYTHON) tools/bench/growth.py "$(SERVER)" $(ARGS)

load-protocols: release-server
	$(PYTHON) tools/bench/protocols.py "$(SERVER)" $(ARGS)

load-routes: release-server
	$(PYTHON) tools/bench/routed_storm.py "$(SERVER)" $(ARGS)

load-rules: release-server
	$(PYTHON) tools/bench/rule_groups.py "$(SERVER)" $(ARGS)

load-idle: release-server
	$(PYTHON) tools/bench/idle.py "$(SERVER)" $(ARGS)

load-storm: release-server
	$(PYTHON) tools/bench/webhook_storm.py "$(SERVER)" $(ARGS)

load-compare: release-server
	$(PYTHON) tools/bench/compare.py "$(SERVER)" "$(or $(BASELINE),$(error BASELINE must name a kapacitord))" $(or $(ARGS),fleet)

fmt:
	$(CARGO) fmt --all --check

lint: prerequisites-lint
	$(PYTHON) tools/ci/lint.py
	$(CARGO) clippy --workspace --all-targets -- -D warnings

deny: prerequisites-lint
	@./tools/ci/deny.sh

fresh:
	@./tools/ci/fresh.sh $(FRESH)

proto:
	$(CARGO) run --manifest-path proto/generate/Cargo.toml

check: fmt lint test test-integration
