"""The test runner must never report a test as passed that failed, was skipped or did not run."""

import io
import sys
import tempfile
import textwrap
import time
import unittest
from contextlib import redirect_stdout
from pathlib import Path

from testrun import build, discover, execute, report, schedule, stress, suite, targets
from testrun.model import Job, Program
from testrun.suite import Suite


class Runner(unittest.TestCase):
    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def shell(self, script, tests=("a", "b"), name="fake", exclusive=False):
        return Job(Program(name, ["sh", "-c", script, "sh"], self.directory), list(tests), exclusive=exclusive)

    def run_jobs(self, *jobs, seconds=120):
        return list(execute.run(list(jobs), execute.Limits(2, 1, seconds), self.directory))

    def test_verdicts_and_reasons(self):
        script = """echo 'test a ... ok'; echo 'test b - should panic ... FAILED'; echo 'test c ... ignored, slow'
                    echo 'test m::d ... ok'; echo 'SKIPPED m::d: no influxd: install it' >&2; echo boom; exit 101"""
        [result] = self.run_jobs(self.shell(script, ["a", "b", "c", "m::d"]))
        self.assertEqual((result.passed, result.failed), (["a"], {"b": "failed"}))
        self.assertEqual(result.skipped, {"c": "slow", "m::d": "no influxd: install it"})
        self.assertIn("boom", report.failures([result]))
        summary = report.summary([result], 61)
        self.assertIn("Skipped (1): no influxd: install it\n    fake::m::d", summary)
        self.assertTrue(summary.endswith("1 passed, 1 failed, 2 skipped in 1 min 1 s"), summary)

    def test_a_program_that_ends_badly_fails(self):
        for ending, failed in [
            ("exit 0", {"b": "no result: the program exited early"}),
            ("kill -KILL $$", {"b": "no result: the program was killed by signal 9"}),
            ("echo 'test b ... ok'; exit 3", {"(program)": "exited with status 3"}),
            ("echo 'test result: ok. 1 passed; 0 failed; 0 ignored'", {"b": "no result: the program exited early"}),
            ("echo 'test b ... noise'; echo 'test result: ok. 2 passed; 0 failed; 0 ignored'", {}),
        ]:
            with self.subTest(ending):
                [result] = self.run_jobs(self.shell(f"echo 'test a ... ok'; {ending}"))
                self.assertEqual(result.failed, failed)

    def test_the_time_limit(self):
        [result] = self.run_jobs(self.shell("sleep 600", ["a"]), seconds=0.2)
        self.assertEqual(result.failed, {"a": "no result: the program exceeded the time limit of 0.2 s"})

    def test_processes_that_are_left_behind_are_ended(self):
        self.run_jobs(self.shell("sleep 600 & echo $! >pid"))
        stat = Path("/proc", (self.directory / "pid").read_text().strip(), "stat")

        def is_running():
            try:
                return stat.read_text().split()[2] != "Z"
            except OSError:
                return False

        deadline = time.monotonic() + 60
        while is_running():
            self.assertLess(time.monotonic(), deadline)
            time.sleep(0.01)

    def test_jobs_overlap_unless_one_is_exclusive(self):
        meet = "touch {0}; until [ -e {1} ]; do sleep 0.01; done; echo 'test a ... ok'; touch {0}.done"
        alone = "[ -e x.done ] && [ -e y.done ] && echo 'test a ... ok'"
        results = self.run_jobs(
            self.shell(meet.format("x", "y"), "a", "x"),
            self.shell(meet.format("y", "x") + ".not; sleep 0.3; touch y.done", "a", "y"),
            self.shell(alone, "a", "z", exclusive=True),
        )
        self.assertEqual(report.counts(results), "3 passed, 0 failed, 0 skipped")

    def test_python_tests(self):
        path = self.directory / "test_sample.py"
        path.write_text(textwrap.dedent("""
            import unittest
            class A(unittest.TestCase):
                def test_good(self): pass
                def test_bad(self):
                    with self.subTest(1): self.assertEqual("left", "right")
                @unittest.skip("no tool")
                def test_skipped(self): pass
            class B(unittest.TestCase):
                @classmethod
                def setUpClass(cls): raise unittest.SkipTest("no root")
                def test_one(self): pass
            class C(unittest.TestCase):
                @classmethod
                def setUpClass(cls): raise OSError("broken fixture")
                def test_one(self): pass
        """))
        command = [sys.executable, str(targets.CI / "unittest_harness.py"), str(path)]
        program = discover.with_tests(Program("sample", command, self.directory))
        [result] = self.run_jobs(Job(program, program.tests))
        self.assertEqual((result.passed, set(result.failed)), (["A.test_good"], {"A.test_bad", "C.test_one"}))
        self.assertEqual(result.skipped, {"A.test_skipped": "no tool", "B.test_one": "no root"})
        self.assertIn("broken fixture", report.failures([result]))

    def test_selection(self):
        programs = [
            Program("cluster-tests/scenarios", [], self.directory, tests=["kill_shard_leader", "partition_leader", "witness"]),
            Program("cluster-tests/docker", [], self.directory, tests=["image"]),
        ]
        jobs, others = suite.select(programs, [], {Suite.BASIC})
        self.assertEqual([job.tests for job in jobs], [["kill_shard_leader"]])
        self.assertEqual(others, {Suite.INTEGRATION: 1, Suite.LONG: 2})

        jobs, _ = suite.select(programs, [], {Suite.INTEGRATION})
        self.assertEqual([job.tests for job in jobs], [["partition_leader"]])

        jobs, _ = suite.select(programs, ["s::wit", "image"], set(Suite))
        self.assertEqual([(job.tests, job.exclusive) for job in jobs], [(["witness"], False), (["image"], True)])

        with self.assertRaisesRegex(SystemExit, "matches no test"):
            suite.check_names(programs)

    def test_a_filter_builds_only_the_programs_that_can_match(self):
        source = self.directory / "main.rs"
        source.write_text('// wipe\nmod clock { #[test] fn ticks() { read("api/api") } }')
        target = targets.Target("engine/lib", "lib", source, "farad-engine", "engine")
        for pattern in ("engine/", "gine/lib::clo", "clock::ticks", "::tick", "engine"):
            self.assertTrue(target.may_match(pattern), pattern)
        for pattern in ("api/", "engine/engine", "wipe", "engine/lib::wipe"):
            self.assertFalse(target.may_match(pattern), pattern)

        self.assertLessEqual({"--package=farad-engine", "--lib"}, set(build.cargo_test([target])))
        with self.assertRaisesRegex(SystemExit, "would not find"):
            suite.check_filters([target], [Program("engine/lib", [], self.directory, tests=["generated"])])

    def test_the_longest_job_of_the_previous_run_is_first(self):
        path = self.directory / "durations.json"
        path.write_text('{"short": 1, "long": 9, "docker": 99}')
        jobs = [self.shell("", name=name, exclusive=name == "docker") for name in ("docker", "short", "long")]
        ordered = schedule.Durations(path).longest_first(jobs)
        self.assertEqual([job.program.name for job in ordered], ["long", "short", "docker"])

    def repeat(self, job):
        with redirect_stdout(io.StringIO()) as output:
            passed = stress.repeat([job], 3, execute.Limits(1, 1, 120), self.directory / "stress")
        return passed, output.getvalue()

    def test_stress_counts_a_failure_that_later_rounds_do_not_repeat(self):
        script = """echo 'test a ... ok'; echo 'test c ... ignored'
                    if [ -e ran ]; then echo 'test b ... ok'; else touch ran; echo 'test b ... FAILED'; fi"""
        passed, output = self.repeat(self.shell(script, "abc"))
        self.assertFalse(passed)
        self.assertIn("FAILED 1 of 3 runs: fake::b\n2 tests ran 3 times\n6 runs, 1 failed", output)
        logs = self.directory / "stress"
        self.assertEqual((logs / "counts.tsv").read_text().splitlines()[1:], ["3\t0\tfake::a", "3\t1\tfake::b"])
        self.assertIn("FAILED", (logs / "round-1/fake.stdout").read_text())
        self.assertTrue(self.repeat(self.shell(script, "abc"))[0])
        self.assertFalse(self.repeat(self.shell(script, "c"))[0], "no test ran")

    def test_the_cpu_load_ends_with_the_run(self):
        with stress.cpu_load(2) as processes:
            self.assertEqual([process.poll() for process in processes], [None, None])
        self.assertEqual([process.returncode for process in processes], [0, 0])

    def test_stress_selects_packages_that_depend_on_timing(self):
        (self.directory / "tests").mkdir()
        for code, expected in [("1 + 1", False), ("Instant::now()", True), ("#[tokio::test]", True)]:
            (self.directory / "tests/main.rs").write_text(code)
            self.assertEqual(stress.depends_on_timing(Program("a/lib", [], self.directory)), expected, code)

    def test_doctests_are_found(self):
        self.assertTrue(targets.has_doctest("//! ```text\n//! ```\n    /// ```\n    /// f();\n    /// ```\n"))
        self.assertFalse(targets.has_doctest("//! ```text\n//! a diagram\n//! ```\n"))


if __name__ == "__main__":
    unittest.main()
