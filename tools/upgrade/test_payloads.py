"""Every kind of receiver is sent exactly what its snapshot has.

Takes the binaries from the directory in FARAD_BIN; the default is the debug directory of Cargo.
"""

import re
import unittest
from concurrent.futures import ThreadPoolExecutor

from payload_scenarios import SCENARIOS, STEPS, Scenario
from payloads import MessageId, Payloads, differences, fields_of, observe, pins_of
from servers import REPOSITORY, current_binaries


def registered(file: str, name: str) -> str:
    """The entries of a list in the crate `handler`."""
    source = (REPOSITORY / "crates/alerts/handler/src" / file).read_text()
    (entries,) = re.findall(rf"(?s) {name}: [^=]*= &\[(.*?)\];", source)
    return entries


def handler_kinds() -> set[str]:
    entries = re.findall(r"&(\w+)::(\w+)", registered("kapacitor.rs", "KINDS"))
    return {module if constant == "KIND" else constant.lower() for module, constant in entries}


def integrations() -> set[str]:
    return set(re.findall(r'\(\s*"(\w+)",', registered("alertmanager.rs", "INTEGRATIONS")))


def check(scenario: Scenario) -> list[str]:
    pinned = pins_of(scenario)
    return [*differences(scenario, pinned, observe(scenario, current_binaries(), pinned))]


class PinnedPayloads(unittest.TestCase):
    def test_receivers_get_what_the_snapshots_have(self) -> None:
        with ThreadPoolExecutor(len(SCENARIOS)) as pool:
            found = [line for lines in pool.map(check, SCENARIOS) for line in lines]

        if found:
            self.fail("\n".join(["If these changes are intended, run payloads.py, and update the changelog.", *found]))

    def test_every_registered_kind_is_pinned(self) -> None:
        for scenario in SCENARIOS:
            kinds = integrations() if scenario.routing_file else handler_kinds()
            self.assertIn("slack", kinds)
            # Some integrations send no recovery by default.
            for step in STEPS if scenario.is_customized else STEPS[:-1]:
                with self.subTest(scenario.name, step=step):
                    pinned = {key.kind for key in pins_of(scenario) if key.step == step}
                    self.assertEqual(kinds - pinned, set(), "see 'Payloads' in tools/upgrade/README.md")

    def test_any_difference_fails(self) -> None:
        def payloads(*messages: object) -> Payloads:
            return {MessageId("post", "warning", number): fields_of(message) for number, message in enumerate(messages)}

        def passes(*messages: object) -> bool:
            return not any(differences(SCENARIOS[0], payloads(pinned), payloads(*messages)))

        pinned = {"count": 1, "to": [{"name": "a"}], "tags": {}}
        self.assertTrue(passes(pinned))

        self.assertFalse(passes())
        self.assertFalse(passes(pinned, pinned))
        for change in ({"count": 2}, {"count": "1"}, {"new": 1}, {"to": [{}]}, {"to": 2 * [{"name": "a"}]}, {"tags": None}):
            self.assertFalse(passes(pinned | change), change)


if __name__ == "__main__":
    unittest.main()
