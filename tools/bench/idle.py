#!/usr/bin/env python3
"""What servers consume with the twelve tasks of fleet.py and no writes.

Prints one JSON object, with the percent of a core for each member, disk writes, fsyncs and Raft entries.
"""

import argparse
import asyncio

from fleet import scripts
from harness.command import add_settle_option, emit, new_parser, positive, run
from harness.cost import Meter
from harness.servers import deployed
from harness.wire import listening_webhook


async def main(options: argparse.Namespace) -> None:
    async with listening_webhook() as webhook, deployed(options) as deployment:
        await deployment.define(scripts(webhook.url))
        await asyncio.sleep(options.settle)
        meter = await Meter.start(deployment)
        before = deployment.cpu_seconds()
        await asyncio.sleep(options.seconds)
        used = [after - earlier for earlier, after in zip(before, deployment.cpu_seconds(), strict=True)]
        cost = await meter.read()
    emit({"members": options.members, "percent_of_core": [round(100 * one / options.seconds, 2) for one in used]} | cost)


if __name__ == "__main__":
    parser = new_parser(__doc__)
    parser.add_argument("--seconds", type=positive, default=30, help="default: %(default)s")
    add_settle_option(parser)
    run(main(parser.parse_args()))
