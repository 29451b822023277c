#!/usr/bin/env python3
"""The CPU that servers use without tasks or writes. Prints one JSON object, with the percent of a core for each member."""

import argparse
import asyncio

from harness.command import emit, new_parser, positive, run
from harness.servers import deployed

WARM_UP_SECONDS = 3


async def main(options: argparse.Namespace) -> None:
    async with deployed(options) as deployment:
        await asyncio.sleep(WARM_UP_SECONDS)
        before = deployment.cpu_seconds()
        await asyncio.sleep(options.seconds)
        used = [after - earlier for earlier, after in zip(before, deployment.cpu_seconds(), strict=True)]
    emit({"members": options.members, "percent_of_core": [round(100 * one / options.seconds, 2) for one in used]})


if __name__ == "__main__":
    parser = new_parser(__doc__)
    parser.add_argument("--seconds", type=positive, default=30, help="default: %(default)s")
    run(main(parser.parse_args()))
