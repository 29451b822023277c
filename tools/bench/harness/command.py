"""The command line and the output that all load generators have."""

import argparse
import asyncio
import json
import signal
import sys
from collections.abc import Coroutine
from typing import Any

from .servers import Failure


def positive(text: str) -> int:
    if not text.isdigit() or int(text) == 0:
        raise argparse.ArgumentTypeError(f"{text} is not a positive integer")
    return int(text)


def setting(text: str) -> tuple[str, str]:
    name, separator, value = text.partition("=")
    if not separator:
        raise argparse.ArgumentTypeError(f"{text} is not NAME=VALUE")
    return name, value


def subnet(text: str) -> str:
    parts = text.split(".")
    if len(parts) != 3 or parts[0] != "127" or not all(part.isdigit() and int(part) < 256 for part in parts):
        raise argparse.ArgumentTypeError(f"{text} is not a loopback subnet such as 127.0.41")
    return text


def new_parser(description: str | None) -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("kapacitord", help="the server to start: Farad's or Kapacitor's")
    add("--members", type=positive, default=1, help="more than one makes a Farad cluster (default: 1)")
    add("--set", type=setting, action="append", default=[], metavar="NAME=VALUE", help="environment variable of the servers")
    add("--subnet", type=subnet, default="127.0.41", help="member N listens on SUBNET.N (default: %(default)s)")
    add("--time-limit", type=positive, default=900, metavar="SECONDS", help="for each run (default: %(default)s)")
    return parser


def add_settle_option(parser: argparse.ArgumentParser) -> None:
    # Farad saves its catalog every five seconds.
    parser.add_argument("--settle", type=positive, default=6, metavar="SECONDS", help="wait for deferred writes (default: 6)")


def emit(result: dict[str, Any]) -> None:
    print(json.dumps(result), flush=True)


def run(main: Coroutine[Any, Any, None]) -> None:
    """Runs a generator. Its servers are stopped on errors, SIGINT and SIGTERM."""
    signal.signal(signal.SIGTERM, lambda *_: signal.raise_signal(signal.SIGINT))
    try:
        asyncio.run(main)
    except (Failure, OSError) as error:
        sys.exit(f"error: {error}")
    except KeyboardInterrupt:
        sys.exit(130)
