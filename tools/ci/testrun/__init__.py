"""The parts of run_tests.py."""
