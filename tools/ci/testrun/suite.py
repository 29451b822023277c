"""Decides which make target runs each test."""

import sys
from collections import Counter
from dataclasses import dataclass
from enum import Enum
from fnmatch import fnmatchcase

from .model import Job, Program
from .targets import Target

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
    "kill -9 of the member that notifies": "kill_topic_owner",
    "kill -9 while routed alerts fire": "routing_across_kills",
    "writers on both sides of a partition": "apart_data_on_both_sides",
}
# `make test` runs these, and `make test-integration` the other quick ones.
BASIC_SCENARIOS = ["alone_killed_and_stopped", "kill_shard_leader", "apart_two_of_three_die"]


class Suite(Enum):
    """The value is the make target that installs what the suite needs, and runs it."""

    BASIC = "test"
    INTEGRATION = "test-integration"
    LONG = "test-all"


@dataclass(frozen=True)
class Rule:
    """Assigns tests to a suite. The pattern is a glob on PROGRAM::TEST."""

    pattern: str
    suite: Suite
    exclusive: bool = False


# The tests that need programs which the build does not.
INTEGRATION_TESTS = {
    "Alertmanager": ["api/api::alertmanager::amtool_*", "node/node::routing::alertmanager::*"],
    "Chromium": ["node/node::console::*"],
    "collectd": ["node/node::inputs::collectd_itself"],
    "curl": [
        "node/node::guides::manual::flux",
        "node/node::guides::manual::guarantees",
        "node/node::guides::manual::on_call",
        "node/node::guides::manual::recipes",
        "node/node::guides::manual::sizing",
        "node/node::guides::manual::the_recommended_routing_file_*",
        "node/node::guides::manual::tickscript",
        "node/node::guides::manual::tutorials",
        "node/node::guides::manual::why_no_alert",
        "node/node::inputs::opentsdb_over_tls",
    ],
    "debootstrap, rpm and Helm": ["*/test_packages.py::Packages.*", "*/test_packages.py::Release.test_files"],
    "InfluxDB": [
        "engine/engine::influxdb::*",
        "influx/influx::real::*",
        "jobs/jobs::flux::*_a_real_influxdb",
        "jobs/jobs::recordings_influxd::*",
        "listeners/subscriptions::*",
        "node/node::guides::batch::*",
        "node/node::guides::continuous_queries::*",
        "node/node::guides::migration::the_commands_*",
        "node/node::subscriptions::*",
        "offline/offline::data::a_time_range_of_an_influxdb",
    ],
    "mail, Kafka, MQTT and SNMP servers": [
        "handler/handler::email::*",
        "handler/handler::kafka::*",
        "handler/handler::mqtt::*",
        "handler/handler::services::traps_are_understood",
    ],
    "nft": [
        "cluster-tests/scenarios::apart_data_on_both_sides",
        "cluster-tests/scenarios::partition_leader",
        "cluster-tests/scenarios::partition_one_way",
    ],
    "Prometheus": [
        "node/node::guides::migration::the_switch_from_prometheus_*",
        "node/node::inputs::prometheus_itself",
        "node/node::library::*_on_the_real_exporter",
        "node/node::monitoring::*",
        "node/node::rule_files::prometheus::*",
    ],
    "Python packages": [
        "cli/cli::lsp::a_session_of_an_editor",
        "deploy/tests/test_terraform_files.py::*",
        "node/node::api_fuzz::no_request_harms_the_server",
        "node/node::inputs::opentelemetry_itself",
    ],
    "ShellCheck": ["*.test_shellcheck"],
}
# These match a pattern above, but need no other program.
SELF_CONTAINED_TESTS = [
    "engine/engine::influxdb::queries_may_take_minutes_*",
    "engine/engine::influxdb::writes_that_queue_up_*",
    "handler/handler::*::undeliverable_messages",
    "node/node::console::login::single_sign_on_that_cannot_work_*",
    "node/node::monitoring::*_query_only_current_metrics",
]

# The first rule that matches applies.
RULES = [
    *(Rule(pattern, Suite.BASIC) for pattern in SELF_CONTAINED_TESTS),
    *(Rule(pattern, Suite.INTEGRATION) for patterns in INTEGRATION_TESTS.values() for pattern in patterns),
    # Their members and writers run on real timers. Beside other programs, that load leaves little CPU for progress.
    *(Rule(f"cluster-tests/scenarios::{name}", Suite.BASIC, exclusive=True) for name in BASIC_SCENARIOS),
    *(Rule(f"cluster-tests/scenarios::{name}", Suite.INTEGRATION, exclusive=True) for name in QUICK_SCENARIOS.values()),
    # The simulation keeps every core busy, and would starve the programs that run on real timers. Its seeds take longest.
    Rule("engine/simulation::*::a_cluster_with_faults_*", Suite.INTEGRATION, exclusive=True),
    Rule("engine/simulation::*", Suite.BASIC, exclusive=True),
    Rule("cluster-tests/scenarios::*", Suite.LONG),
    # These start a Docker engine, which changes the network devices and firewall rules of the machine.
    Rule("cluster-tests/docker::*", Suite.LONG, exclusive=True),
    Rule("exporter/*::containers::*", Suite.LONG, exclusive=True),
    # HAProxy's checks and the soak's rules run on real timers, which other tests must not starve.
    Rule("deploy/tests/test_proxy.py::*", Suite.LONG, exclusive=True),
    Rule("deploy/tests/test_proxy_soak.py::*", Suite.LONG, exclusive=True),
    # These need large downloads: a current Alertmanager, Terraform, moto and Kubernetes.
    Rule("cluster-tests/alertmanager/*", Suite.LONG),
    Rule("deploy/tests/test_aws.py::*", Suite.LONG),
    Rule("deploy/tests/test_terraform.py::*", Suite.LONG),
    Rule("deploy/tests/test_chart_templates.py::*", Suite.LONG),
    Rule("deploy/tests/test_helm.py::*", Suite.LONG),
    Rule("deploy/tests/test_tutorial.py::Tutorial.*", Suite.LONG),
    Rule("*", Suite.BASIC),
]


def rule_of(name: str) -> Rule:
    return next(rule for rule in RULES if fnmatchcase(name, rule.pattern))


def check_names(programs: list[Program]) -> None:
    """Exits if a rule matches no test, so that a renamed test cannot change its suite unnoticed."""
    names = {f"{program.name}::{test}" for program in programs for test in program.tests}
    # A Python file whose imports are missing lists no tests of its own.
    unavailable = tuple(f"{program.name}::" for program in programs if program.tests == ["import"])
    for rule in RULES:
        if not rule.pattern.startswith(unavailable) and not any(fnmatchcase(name, rule.pattern) for name in names):
            sys.exit(f"{rule.pattern} matches no test: update tools/ci/testrun/suite.py")


def check_filters(targets: list[Target], programs: list[Program]) -> None:
    """Exits if a filter with the name of a test would not build that test."""
    for target, program in zip(targets, programs, strict=True):
        for test in program.tests:
            if not target.may_match(test):
                sys.exit(f"TESTS={test} would not find {program.name}: update tools/ci/testrun/targets.py")


def select(programs: list[Program], filters: list[str], suites: set[Suite]) -> tuple[list[Job], Counter[Suite]]:
    """Returns the jobs, and the number of tests that match the filters but belong to other suites."""
    jobs = []
    others: Counter[Suite] = Counter()
    for program in programs:
        tests = []
        exclusive = False
        for test in program.tests:
            name = f"{program.name}::{test}"
            if filters and not any(part in name for part in filters):
                continue

            rule = rule_of(name)
            if rule.suite in suites:
                tests.append(test)
                exclusive |= rule.exclusive
            else:
                others[rule.suite] += 1
        if tests:
            jobs.append(Job(program, tests, exclusive))
    return jobs, others
