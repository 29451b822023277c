"""Moves the test process into a network namespace without a route out, which everything that it starts inherits."""

import ctypes
import os
import unittest
from functools import cache
from pathlib import Path

from .processes import run
from .programs import system_program

CLONE_NEWUSER = 0x10000000
CLONE_NEWNET = 0x40000000


def ip(*commands: str) -> None:
    run([system_program("ip"), "-batch", "-"], input="\n".join(commands) + "\n")


@cache
def isolate() -> None:
    """Call this before starting any thread. A user other than root becomes root of a user namespace."""
    system_program("ip")
    uid, gid = os.getuid(), os.getgid()
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNET | (CLONE_NEWUSER if uid else 0)):
        raise unittest.SkipTest(f"cannot create a network namespace: {os.strerror(ctypes.get_errno())}")
    if uid:
        try:
            for name, text in ("setgroups", "deny"), ("uid_map", f"0 {uid} 1"), ("gid_map", f"0 {gid} 1"):
                Path("/proc/self", name).write_text(text)
        except PermissionError as error:
            raise unittest.SkipTest(f"cannot use a user namespace: {error}") from error
    for name in [name for name in os.environ if name.lower().endswith("_proxy")]:
        del os.environ[name]
    ip("link set lo up")


def can_switch_users() -> bool:
    """False in a user namespace that maps only root."""
    return Path("/proc/self/uid_map").read_text().split()[2] != "1"
