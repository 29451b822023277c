"""Decides which tests `make test` runs and which it leaves to `make test-all`."""

import sys
from dataclasses import dataclass
from fnmatch import fnmatchcase

from .model import Job, Program

# One scenario on real processes for each kind of fault.
QUICK_SCENARIOS = {
    "kill -9 of a single server": "alone_killed_and_stopped",
    "memory limit": "alone_short_of_memory",
    "kill -9 of a member": "kill_shard_leader",
    "kill -9 of all members": "kill_all_at_once",
    "SIGTERM": "rolling_restart",
    "SIGSTOP": "pause_leader",
    "loss of quorum": "quorum_lost_by_leader",
    "operation without quorum": "apart_two_of_three_die",
    "network partition": "partition_leader",
    "one-way partition": "partition_one_way",
    "clock jump": "clock_jumps",
    "full disk": "disk_full",
    "lost disk": "wipe",
    "membership change": "grow_and_shrink",
}


@dataclass(frozen=True)
class Deferral:
    """Tests that only `make test-all` runs. The pattern is a glob on PROGRAM::TEST."""

    pattern: str
    reason: str
    exclusive: bool = False


DEFERRALS = [
    Deferral("cluster-tests/scenarios::*", "a further cluster scenario"),
    # These start a Docker engine, which changes the network devices and firewall rules of the machine.
    Deferral("cluster-tests/docker::*", "needs Docker", exclusive=True),
    Deferral("exporter/*::containers::*", "needs Docker", exclusive=True),
    Deferral("cluster-tests/alertmanager/*", "needs a current Alertmanager"),
    Deferral("deploy/tests/test_aws.py::*", "needs Terraform and moto"),
    Deferral("deploy/tests/test_terraform.py::*", "needs Terraform and moto"),
    Deferral("deploy/tests/test_chart_templates.py::*", "needs Kubernetes"),
    Deferral("deploy/tests/test_helm.py::*", "needs Kubernetes"),
    Deferral("deploy/tests/test_tutorial.py::Tutorial.*", "needs Kubernetes"),
]
NEVER_DEFERRED = {f"cluster-tests/scenarios::{name}" for name in [*QUICK_SCENARIOS.values(), "soak"]}


def deferral(name: str) -> Deferral | None:
    if name in NEVER_DEFERRED:
        return None
    return next((each for each in DEFERRALS if fnmatchcase(name, each.pattern)), None)


def check_names(programs: list[Program]) -> None:
    """Exits if a name in this file matches no test, so that a renamed test cannot drop out of `make test`."""
    names = {f"{program.name}::{test}" for program in programs for test in program.tests}
    # A Python file whose imports are missing lists no tests of its own.
    unavailable = tuple(f"{program.name}::" for program in programs if program.tests == ["import"])
    for pattern in [*sorted(NEVER_DEFERRED), *(each.pattern for each in DEFERRALS)]:
        if not pattern.startswith(unavailable) and not any(fnmatchcase(name, pattern) for name in names):
            sys.exit(f"{pattern} matches no test: update tools/ci/testrun/suite.py")


def select(programs: list[Program], filters: list[str], everything: bool) -> list[Job]:
    jobs = []
    for program in programs:
        tests, deferred, exclusive = [], {}, False
        for test in program.tests:
            name = f"{program.name}::{test}"
            if filters and not any(part in name for part in filters):
                continue
            rule = deferral(name)
            if rule and not everything:
                deferred[test] = f"{rule.reason}; `make test-all` runs it"
            else:
                tests.append(test)
                exclusive |= bool(rule and rule.exclusive)
        if tests or deferred:
            jobs.append(Job(program, tests, deferred, exclusive))
    return jobs
