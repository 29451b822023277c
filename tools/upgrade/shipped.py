"""Records the examples, configuration files and rule tests that the last release shipped.

They are copied from git into an archive, so that the tests need no history.
"""

import subprocess
from fnmatch import fnmatch
from pathlib import Path

from releases import releases
from servers import REPOSITORY

ARCHIVE = Path(__file__).resolve().with_name("shipped.tar.gz")

# A star also matches slashes.
PATTERNS = (
    "README.md",
    "docs/manual/*.md",
    "docs/reference/nodes.md",
    "docs/examples/*",
    "crates/*offline/library/*",
    "deploy/*.tick",
    "tools/demo/*.tick",
    "deploy/*/kapacitor.conf*",
    # The output of `kapacitord config`, with which many users start their file.
    "crates/*config/tests/defaults.toml",
    # The rule tests in docs/examples refer to their scripts.
    "node/tests/guides/*.md",
)


def main() -> None:
    commit = releases()[-1].commit
    tree = subprocess.check_output(["git", "ls-tree", "-r", "--name-only", commit], cwd=REPOSITORY, text=True)
    paths = [path for path in tree.splitlines() if any(fnmatch(path, pattern) for pattern in PATTERNS)]
    subprocess.run(["git", "archive", f"--output={ARCHIVE}", commit, *paths], cwd=REPOSITORY, check=True)


if __name__ == "__main__":
    main()
