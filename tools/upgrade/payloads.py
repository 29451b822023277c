"""Records what receivers are sent.

    payloads.py [--bin DIR]

Rewrites the snapshots in payloads/SCENARIO.txt. Each message is a section
`[KIND STEP NUMBER]`, with a line `FIELD = JSON` for each value.
"""

import argparse
import contextlib
import json
import re
import sys
import time
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

from payload_scenarios import FILES, SCENARIOS, STEPS, Mocks, Scenario, running, take_step
from servers import Failure, current_binaries, wait_until

# Recording does not know how many messages to wait for.
RECORDING_STEP_SECONDS = 5
STEP_TIMEOUT_SECONDS = 60

# What differs between two runs of one build, with its placeholder. The patterns apply to `FIELD = JSON`.
VOLATILE = {
    r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}": "<uuid>",
    # The times of the scenarios' alerts, and the zero time, stay.
    r"(?!2024|0001)\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z": "<wall clock>",
    r"(?<=body\.timestamp = )(?!1709)\d{10}": "<wall clock>",
    r'(?<=x-amz-date = ")\d{8}T\d{6}Z': "<wall clock>",
    r"(?<=Credential=id/)\d{8}": "<date>",
    r"(?<=Signature=)[0-9a-f]{64}": "<signature>",
}


class MessageId(NamedTuple):
    kind: str
    step: str
    number: int

    def __str__(self) -> str:
        return f"[{self.kind} {self.step} {self.number}]"


Fields = dict[str, str]
Payloads = dict[MessageId, Fields]


def lines_of(value: Any, path: str = "") -> Iterator[str]:
    if isinstance(value, dict) and value:
        for key, item in sorted(value.items()):
            yield from lines_of(item, f"{path}.{key}" if path else key)
    elif isinstance(value, list) and any(isinstance(item, dict) for item in value):
        yield f"len({path}) = {len(value)}"
        for index, item in enumerate(value):
            yield from lines_of(item, f"{path}[{index}]")
    else:
        yield f"{path} = {json.dumps(value, ensure_ascii=False)}"


def parse_fields(lines: str) -> Fields:
    return dict(line.split(" = ", 1) for line in lines.strip().split("\n"))


def fields_of(message: Any) -> Fields:
    lines = "\n".join(lines_of(message))
    for pattern, placeholder in VOLATILE.items():
        lines = re.sub(pattern, placeholder, lines)
    return parse_fields(lines)


def file_of(scenario: Scenario) -> Path:
    return FILES / f"{scenario.name}.txt"


def pins_of(scenario: Scenario) -> Payloads:
    sections = re.findall(r"(?m)^\[(\S+) (\w+) (\d+)\]\n((?:.+\n)+)", file_of(scenario).read_text())
    return {MessageId(kind, step, int(number)): parse_fields(lines) for kind, step, number, lines in sections}


def wait_for_messages(mocks: Mocks, counts: Counter[str]) -> None:
    def have_arrived() -> bool:
        return Counter({kind: len(messages) for kind, messages in mocks.received().items()}) >= counts

    # The comparison names the messages that are missing.
    with contextlib.suppress(Failure):
        wait_until("the pinned messages arrive", have_arrived, STEP_TIMEOUT_SECONDS)


def observe(scenario: Scenario, binaries: Path, awaited: Payloads | None = None) -> Payloads:
    sent: Payloads = {}
    with running(scenario, binaries) as (server, mocks):
        for step in STEPS:
            earlier = Counter(key.kind for key in sent)
            take_step(server, scenario, step)
            if awaited is None:
                time.sleep(RECORDING_STEP_SECONDS)
            else:
                wait_for_messages(mocks, earlier + Counter(key.kind for key in awaited if key.step == step))

            if step == STEPS[-1]:
                # A stopping server finishes its deliveries, which reveals any surplus ones.
                server.stop()
            for kind, messages in mocks.received().items():
                for number, message in enumerate(messages[earlier[kind] :], start=1):
                    sent[MessageId(kind, step, number)] = fields_of(message)

        for error in re.findall(r".*lvl=error.*", server.log.read_text()):
            print(f"{scenario.name}: {error}", file=sys.stderr)
    return sent


def field_differences(pinned: Fields, sent: Fields) -> Iterator[str]:
    for field in pinned | sent:
        if sent.get(field) != pinned.get(field):
            yield f"{field}: {sent.get(field, 'missing')}, pinned {pinned.get(field, 'without it')}"


def differences(scenario: Scenario, pinned: Payloads, sent: Payloads) -> Iterator[str]:
    for key in pinned | sent:
        if key not in sent:
            yield f"{scenario.name} {key} was not sent"
        elif key not in pinned:
            yield f"{scenario.name} {key} is not pinned"
        else:
            yield from (f"{scenario.name} {key} {line}" for line in field_differences(pinned[key], sent[key]))


def record(scenario: Scenario, binaries: Path) -> None:
    sent = observe(scenario, binaries)
    if unstable := [*differences(scenario, sent, observe(scenario, binaries, sent))]:
        raise Failure("\n".join(["two runs differ; see VOLATILE:", *unstable]))

    with file_of(scenario).open("w") as file:
        file.write("# Recorded by payloads.py.\n")
        for key in sorted(sent, key=lambda key: key.kind):
            file.write(f"\n{key}\n")
            file.writelines(f"{field} = {value}\n" for field, value in sent[key].items())


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", type=Path, default=current_binaries(), help="directory with kapacitord and kapacitor")
    binaries = parser.parse_args().bin.resolve()
    for scenario in SCENARIOS:
        record(scenario, binaries)


if __name__ == "__main__":
    main()
