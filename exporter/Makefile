# The commands of the original's README. There is no Python any more: cargo fetches and builds everything.

CARGO ?= cargo

.PHONY: venv requirements docker

venv:
	@echo "docker-stats-exporter needs no Python environment; make requirements fetches what it is built from"

requirements:
	$(CARGO) fetch --locked

docker:
	DOCKER_BUILDKIT=1 docker build -f Dockerfile -t farad-docker-stats-exporter -t cdewitt/docker-stats-exporter ..
