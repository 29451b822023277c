#!/usr/bin/env python3
"""Times the console's pages with many tasks and alerts, and prints what an open page costs.

Usage: console_pages.py KAPACITORD     TASKS=1000 ALERTS=100000 by default

Prints a JSON object for each page: the median of 20 answers in ms and the size in KB. Then 10 pages of alerts are held
open for 60 seconds, and the CPU time of KAPACITORD in that time is given as percent of a core for each page.
"""
import json
import os
import statistics
import sys
import tempfile
import time
import urllib.request

from alert_storm import CONF
from influxdb_load import API, KAPACITOR, call, cpu, start, stop, wait

TASKS = int(os.environ.get("TASKS", 1000))
ALERTS = int(os.environ.get("ALERTS", 100_000))
PAGES = ["", "?topic=t7", "?by=host", "?q=H17", "alert?topic=t7&id=task7/h7", "tasks", "tasks/task7", "tasks/task7/alert2"]
PAGES += ["cluster", "history", "silences", "silences?match=host%3Dh7", "receivers", "routes", "tables", "start"]
PAGES += ["why?task=task7&q=host%3Dh7", "noisy", "targets", "host?name=h7", "host?name=none", "why?q=host%3Dh7"]
OPEN_PAGES, OPEN_S = 10, 60
SCRIPT = """stream
    |from().measurement('m{n}').groupBy('host')
    |alert().id('{{{{ .TaskName }}}}/{{{{ index .Tags "host" }}}}').crit(lambda: "usage" > 90).topic('t{n}')
"""


def load():
    for n in range(TASKS):
        task = {"id": f"task{n}", "type": "stream", "dbrps": [{"db": "bench", "rp": "autogen"}], "status": "enabled"}
        call(f"{API}/tasks", task | {"script": SCRIPT.format(n=n)})
    for host in range(ALERTS // TASKS):
        lines = "\n".join(f"m{n},host=h{host} usage=95" for n in range(TASKS))
        call(f"{KAPACITOR}/write?db=bench&rp=autogen", lines.encode())
    wait("all alerts", lambda: call(f"{API}/alerts/topics/t{TASKS - 1}")["collected"] >= ALERTS // TASKS)


def measure(page):
    took = []
    for _ in range(20):
        begun = time.perf_counter()
        body = call(f"{KAPACITOR}/console/{page}")
        took.append(time.perf_counter() - begun)
    print(json.dumps({"page": page, "ms": round(statistics.median(took) * 1000, 1), "kb": len(body) // 1024}), flush=True)


def hold_open(server):
    address = urllib.request.Request(f"{KAPACITOR}/console", headers={"Accept": "text/event-stream"})
    pages = [urllib.request.urlopen(address) for _ in range(OPEN_PAGES)]
    before = cpu(server)
    time.sleep(OPEN_S)
    share = (cpu(server) - before) / OPEN_S / OPEN_PAGES
    print(json.dumps({"open_pages": OPEN_PAGES, "core_percent_each": round(share * 100, 2)}))
    for page in pages:
        page.close()


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder:
        server = start(sys.argv[1], CONF, folder, f"{KAPACITOR}/ping")
        try:
            load()
            for page in PAGES:
                measure(page)
            hold_open(server)
        finally:
            stop(server)
