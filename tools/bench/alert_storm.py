#!/usr/bin/env python3
"""Raises a storm of alerts for three HTTP receivers, one of them dead and one slow, and prints when each has them.

Usage: alert_storm.py KAPACITORD     ALERTS=100000 SLOW_MS=5 by default

First with the good receiver alone, then with all three. The dead one refuses connections until the good one has
everything, and then comes to life. Prints a JSON object for each run: seconds from the first write until a receiver
had all alerts, alerts that did not come or came twice by their Idempotency-Key, and the CPU time and memory of
KAPACITORD.
"""
import asyncio
import json
import os
import re
import sys
import tempfile
import threading
import time

from influxdb_load import API, call, cpu, define, peak_mb, start, stop, wait

ALERTS = int(os.environ.get("ALERTS", 100_000))
SLOW_MS = float(os.environ.get("SLOW_MS", 5))
BATCH = 5000
CONF = """data_dir = "{dir}/data"
[http]
bind-address = "127.0.0.1:19492"
log-enabled = false
[logging]
file = "{dir}/log"
level = "ERROR"
"""
SCRIPT = """stream
    |from().measurement('cpu').groupBy('host')
    |alert().id('{{ index .Tags "host" }}').crit(lambda: "usage" > 90).topic('storm')
"""
PORTS = {"good": 19493, "slow": 19494, "dead": 19495}
KEY = re.compile(rb"\r\nidempotency-key: ([^\r]+)", re.I)
LENGTH = re.compile(rb"\r\ncontent-length: (\d+)", re.I)


class Receiver(asyncio.Protocol):
    """Answers each POST after `delay` seconds, and keeps its key."""

    def __init__(self, keys, delay):
        self.keys, self.delay, self.data = keys, delay, b""

    def connection_made(self, transport):
        self.transport = transport

    def data_received(self, data):
        self.data += data
        while (end := self.data.find(b"\r\n\r\n")) >= 0:
            head = self.data[:end]
            whole = end + 4 + int(LENGTH.search(head)[1])
            if len(self.data) < whole:
                return
            self.data = self.data[whole:]
            asyncio.get_running_loop().call_later(self.delay, self.answer, KEY.search(head)[1])

    def answer(self, key):
        self.keys.append(key)
        self.transport.write(b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n")


class Receivers:
    """Receivers in a thread of their own."""

    def __init__(self):
        self.keys, self.servers, self.loop = {}, [], asyncio.new_event_loop()
        threading.Thread(target=self.loop.run_forever, daemon=True).start()

    def listen(self, name, delay=0.0):
        keys = self.keys[name] = []
        server = self.loop.create_server(lambda: Receiver(keys, delay), "127.0.0.1", PORTS[name])
        self.servers.append(asyncio.run_coroutine_threadsafe(server, self.loop).result())

    def close(self):
        for server in self.servers:
            self.loop.call_soon_threadsafe(server.close)
        self.loop.call_soon_threadsafe(self.loop.stop)


def storm(program, names):
    receivers = Receivers()
    with tempfile.TemporaryDirectory() as folder:
        server = start(program, CONF, folder, f"{API}/ping")
        try:
            for name in names:
                options = {"url": f"http://127.0.0.1:{PORTS[name]}/"}
                call(f"{API}/alerts/topics/storm/handlers", {"id": name, "kind": "post", "options": options})
            define("stream", SCRIPT)
            for name in set(names) - {"dead"}:
                receivers.listen(name, SLOW_MS / 1000 if name == "slow" else 0.0)
            begun = time.monotonic()
            for first in range(0, ALERTS, BATCH):
                lines = "\n".join(f"cpu,host=h{i} usage=95 {i + 1}" for i in range(first, min(first + BATCH, ALERTS)))
                call("http://127.0.0.1:19492/write?db=bench&rp=autogen", lines.encode())
            figures = {"alerts": ALERTS, "written_s": round(time.monotonic() - begun, 1)}
            for name in names:
                if name == "dead":
                    figures["revived_s"] = round(time.monotonic() - begun, 1)
                    receivers.listen(name)
                wait(f"all alerts at the {name} receiver", lambda: len(set(receivers.keys[name])) >= ALERTS)
                figures[f"{name}_s"] = round(time.monotonic() - begun, 1)
            figures["twice"] = sum(len(keys) - len(set(keys)) for keys in receivers.keys.values())
            print(json.dumps(figures | {"cpu_s": round(cpu(server), 1), "rss_mb": peak_mb(server)}), flush=True)
        finally:
            stop(server)
            receivers.close()


if __name__ == "__main__":
    storm(sys.argv[1], ["good"])
    storm(sys.argv[1], ["good", "dead", "slow"])
