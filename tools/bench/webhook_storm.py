#!/usr/bin/env python3
"""A storm from a task: every host crosses the threshold of the fleet's `load` task, which posts each alert to a webhook.

Prints one JSON object. `us_cpu_per_alert` and `work_s` end when the webhook has every alert. `cpu_s`, disk writes,
fsyncs and Raft entries include --settle.
"""

import argparse
import asyncio

from fleet import WARM_UP_SECONDS, host_name, scripts
from harness.command import add_settle_option, emit, new_parser, positive, run
from harness.cost import Meter
from harness.servers import WRITE, deployed
from harness.wire import listening_webhook

BATCH = 5000


async def main(options: argparse.Namespace) -> None:
    lines = [f"system,host={host_name(number)} load1=99\n".encode() for number in range(options.alerts)]
    async with listening_webhook() as webhook, deployed(options) as deployment:
        await deployment.define({"load": scripts(webhook.url)["load"]})
        await asyncio.sleep(WARM_UP_SECONDS)
        meter = await Meter.start(deployment)
        for number, first in enumerate(range(0, len(lines), BATCH)):
            await deployment.call("POST", WRITE, b"".join(lines[first : first + BATCH]), deployment.connect(number))
        await deployment.wait_until(lambda: webhook.events >= options.alerts)
        emit({"members": options.members, "alerts": options.alerts} | await meter.read_burst(options.alerts, options.settle))


if __name__ == "__main__":
    parser = new_parser(__doc__)
    parser.add_argument("--alerts", type=positive, default=10_000, help="default: %(default)s")
    add_settle_option(parser)
    run(main(parser.parse_args()))
