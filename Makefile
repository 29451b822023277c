# make run    start the demonstration: a server, a task, this machine's own CPU and memory, alerts
# make test   all tests, of which those with real clusters take some ten minutes
# make deb    a package for Debian and Ubuntu; make dist an archive for other systems
# make soak   faults drawn by a seed on a real cluster: FARAD_SEED=7 FARAD_MINUTES=60 make soak
#             then many simulated clusters, each with faults of its own: FARAD_SEEDS=5000 make soak
# make api-fuzz  ten minutes of requests of all kinds, made from the API's own description
# make bench  all benchmarks (release build); BENCH=crate for one crate, make load for the server
# make check  format, lints and tests
# make deny   licences, sources and known faults of the crates that Farad uses
# make fresh  the README's first commands on a fresh Debian; FRESH=run, FRESH=test or FRESH=ci for one
# make proto  the code of the protocols, after a change in proto/proto

CARGO ?= cargo
# The load script for any Kapacitor-compatible server.
LOADBENCH ?= ../shared/bench/loadbench.py

PYTHON_TESTS := cluster-tests/compare/test_compare.py deploy/run-kapacitor/test_run_kapacitor.py \
	deploy/terraform/tests/test_terraform.py deploy/packages/test_packages.py deploy/kubernetes/test_kubernetes.py

# Where cargo puts what it builds.
TARGET = $(shell $(CARGO) metadata --format-version 1 --no-deps | sed 's/.*"target_directory":"\([^"]*\)".*/\1/')

# RocksDB's build takes minutes and tells how far it is. Cargo hides that, unless it has a file to write to.
export FARAD_PROGRESS := /proc/$(shell echo $$PPID)/fd/2

.PHONY: run test deb dist soak api-fuzz bench load load-cluster check fmt lint deny fresh proto prerequisites prerequisites-test

prerequisites:
	@./tools/ci/prerequisites.sh

prerequisites-test:
	@./tools/ci/prerequisites.sh test

run: prerequisites
	@echo "Building Farad. The first time takes some 16 minutes on two cores."
	$(CARGO) build --release -p farad-node -p farad-cli -p farad-demo
	@exec "$(TARGET)/release/farad-demo"

test: prerequisites-test
	$(CARGO) test --workspace --no-fail-fast
	@command -v python3 >/dev/null || { echo "There is no python3: the tests written in it are skipped."; exit 0; }; \
		for test in $(PYTHON_TESTS); do echo "$$test"; python3 -B "$$test" || exit 1; done

deb dist: prerequisites
	FARAD_COMMIT="$$(git rev-parse --short HEAD)" FARAD_BRANCH="$$(git branch --show-current)" \
		$(CARGO) build --profile dist --locked -p farad-node -p farad-cli
	@./deploy/packages/build.sh $@ "$(TARGET)/dist" "$(TARGET)/packages"

soak: prerequisites-test
	$(CARGO) build -p farad-node
	$(CARGO) test -p farad-cluster-tests --test scenarios -- --ignored --exact soak
	FARAD_SEED= FARAD_SEEDS=$(or $(FARAD_SEEDS),500) $(CARGO) test -p farad-engine --test simulation

api-fuzz: prerequisites-test
	FARAD_FUZZ_SECONDS=$(or $(FARAD_FUZZ_SECONDS),600) $(CARGO) test -p farad-node --test api_fuzz

bench: prerequisites
	$(CARGO) bench $(foreach crate,$(if $(BENCH),$(BENCH),line lambda template pipeline store influx),-p farad-$(crate)) --bench '*'

load: prerequisites
	$(CARGO) build --profile dist -p farad-node
	./tools/bench/load.sh "$(LOADBENCH)" "$(TARGET)/dist/kapacitord"

load-cluster: prerequisites
	$(CARGO) build --profile dist -p farad-node
	./tools/bench/load_cluster.sh "$(LOADBENCH)" "$(TARGET)/dist/kapacitord"

fmt:
	$(CARGO) fmt --all --check

lint: prerequisites
	$(CARGO) clippy --workspace --all-targets -- -D warnings

deny:
	@./tools/ci/deny.sh

fresh:
	@./tools/ci/fresh.sh $(FRESH)

proto:
	$(CARGO) run --manifest-path proto/generate/Cargo.toml

check: fmt lint test
