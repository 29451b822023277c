"""Orders jobs longest first, so that no long one is left to run alone at the end."""

import json
from pathlib import Path

from .model import Job, Result

# Seconds for one test, by the start of its program's name, until a run has been timed.
ESTIMATES = {
    "cluster-tests/scenarios": 60.0,
    "deploy/tests/test_helm.py": 60.0,
    "deploy/": 5.0,
    "tools/upgrade/": 20.0,
    "node/": 2.0,
    "engine/simulation": 15.0,
    "engine/memory": 30.0,
    "engine/": 1.0,
    "pipeline-cases/": 3.0,
    "tools/bench/": 5.0,
    "pipeline/": 0.5,
    "alerting/": 0.5,
    "cluster/": 0.5,
    "handler/": 0.2,
    "api/": 0.2,
    "console-routes/": 0.2,
    "jobs/": 1.0,
}
DEFAULT_ESTIMATE = 0.05


class Durations:
    """The time that each program took in the previous run."""

    def __init__(self, path: Path) -> None:
        self.path = path
        try:
            self.seconds: dict[str, float] = json.loads(path.read_text())
        except (FileNotFoundError, ValueError):
            self.seconds = {}

    def expected(self, job: Job) -> float:
        name = job.program.name
        per_test = next((each for prefix, each in ESTIMATES.items() if name.startswith(prefix)), DEFAULT_ESTIMATE)
        return self.seconds.get(name, per_test * len(job.tests))

    def longest_first(self, jobs: list[Job]) -> list[Job]:
        """Exclusive jobs come last, where they hold up no others."""
        return sorted(jobs, key=lambda job: (job.exclusive, -self.expected(job)))

    def save(self, results: list[Result]) -> None:
        self.path.write_text(json.dumps({result.job.program.name: round(result.seconds, 1) for result in results}))
