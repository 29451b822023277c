"""Records the examples, configuration files and rule tests that a release shipped.

    shipped.py COMMIT

They are copied from git into an archive, so that the tests need no history. record.py does this too.
"""

import argparse
import subprocess
from fnmatch import fnmatch
from pathlib import Path

from releases import Release, releases
from servers import REPOSITORY

ARCHIVES = Path(__file__).resolve().parent / "shipped"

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


def archive_of(release: Release) -> Path:
    return ARCHIVES / f"{release.commit}.tar.gz"


def record(release: Release) -> Path:
    tree = subprocess.check_output(["git", "ls-tree", "-r", "--name-only", release.commit], cwd=REPOSITORY, text=True)
    paths = [path for path in tree.splitlines() if any(fnmatch(path, pattern) for pattern in PATTERNS)]
    archive = archive_of(release)
    subprocess.run(["git", "archive", f"--output={archive}", release.commit, *paths], cwd=REPOSITORY, check=True)
    return archive


def main() -> None:
    known = {release.commit: release for release in releases()}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("release", choices=known)
    print(record(known[parser.parse_args().release]))


if __name__ == "__main__":
    main()
