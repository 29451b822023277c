"""Every kind of receiver is still sent what the releases sent it.

Takes the binaries from the directory in FARAD_BIN; the default is the debug directory of Cargo.
"""

import re
import unittest
from concurrent.futures import ThreadPoolExecutor

from payload_scenarios import SCENARIOS, STEPS, Scenario
from payloads import INTENDED_CHANGES, MessageId, Payloads, differences, fields_of, observe, pins_of
from servers import REPOSITORY, current_binaries


def registered(file: str, name: str) -> str:
    """The entries of a list in the crate `handler`."""
    source = (REPOSITORY / "crates/alerts/handler/src" / file).read_text()
    (entries,) = re.findall(rf"(?s) {name}: [^=]*= &\[(.*?)\];", source)
    return entries


def handler_kinds() -> set[str]:
    entries = re.findall(r"&(\w+)::(\w+)", registered("handlers.rs", "KINDS"))
    return {module if constant == "KIND" else constant.lower() for module, constant in entries}


def integrations() -> set[str]:
    return set(re.findall(r'\(\s*"(\w+)",', registered("receivers.rs", "INTEGRATIONS")))


def check(scenario: Scenario) -> list[str]:
    pinned = pins_of(scenario)
    return [*differences(scenario, pinned, observe(scenario, current_binaries(), pinned))]


class PinnedPayloads(unittest.TestCase):
    def test_receivers_get_what_the_releases_sent(self) -> None:
        with ThreadPoolExecutor(len(SCENARIOS)) as pool:
            found = [line for lines in pool.map(check, SCENARIOS) for line in lines]

        unintended = [line for line in found if not any(re.match(change.pattern, line) for change in INTENDED_CHANGES)]
        if unintended:
            self.fail("\n".join(["Restore these payloads, or add to INTENDED_CHANGES. Do not edit the pins.", *unintended]))
        for change in INTENDED_CHANGES:
            self.assertTrue(any(re.match(change.pattern, line) for line in found), f"{change} no longer applies")

    def test_every_registered_kind_is_pinned(self) -> None:
        for scenario in SCENARIOS:
            kinds = integrations() if scenario.routing_file else handler_kinds()
            self.assertIn("slack", kinds)
            # Some integrations send no recovery by default.
            for step in STEPS if scenario.is_customized else STEPS[:-1]:
                with self.subTest(scenario.name, step=step):
                    pinned = {key.kind for key in pins_of(scenario) if key.step == step}
                    self.assertEqual(kinds - pinned, set(), "see 'Payloads' in tools/upgrade/README.md")

    def test_only_added_fields_pass(self) -> None:
        def payloads(*messages: object) -> Payloads:
            return {MessageId("post", "warning", number): fields_of(message) for number, message in enumerate(messages)}

        def passes(*messages: object) -> bool:
            return not any(differences(SCENARIOS[0], payloads(released), payloads(*messages)))

        released = {"count": 1, "to": [{"name": "a"}], "tags": {}}
        self.assertTrue(passes({"count": 1, "to": [{"name": "a", "new": 1}], "tags": {"new": 1}, "new": 1}))

        self.assertFalse(passes())
        self.assertFalse(passes(released, released))
        for change in ({"count": 2}, {"count": "1"}, {"count": True}, {"to": [{}]}, {"to": 2 * [{"name": "a"}]}, {"tags": None}):
            self.assertFalse(passes(released | change), change)


if __name__ == "__main__":
    unittest.main()
