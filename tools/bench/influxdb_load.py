#!/usr/bin/env python3
"""Loads a Kapacitor-compatible server with work that has to do with InfluxDB, and prints what it cost.

Usage: influxdb_load.py KAPACITORD [out|batch|replay ...]     POINTS=1000000 RUNS=3 by default

  out      points that a task writes to InfluxDB, 5000 at a time
  batch    one query whose rows go through a mean into an alert
  replay   a recording of a stream, replayed with the fast clock through a window into an alert

Starts an influxd (Debian's package influxdb) and, for each run, a fresh KAPACITORD, on 127.0.0.1.
Prints a JSON object for each run; cpu_s is the user and system time of KAPACITORD.
"""
import json, os, pathlib, random, subprocess, sys, tempfile, time, urllib.error, urllib.parse, urllib.request

POINTS = int(os.environ.get("POINTS", 1_000_000))
RUNS = int(os.environ.get("RUNS", 3))
INFLUXDB, KAPACITOR = "http://127.0.0.1:19486", "http://127.0.0.1:19492"
API = KAPACITOR + "/kapacitor/v1"
BATCH = 5000
HOSTS = 1000
LIMIT_S = 600

INFLUXD_CONF = """reporting-disabled = true
bind-address = "127.0.0.1:19488"
[meta]
dir = "{dir}/meta"
[data]
dir = "{dir}/data"
wal-dir = "{dir}/wal"
query-log-enabled = false
[http]
bind-address = "127.0.0.1:19486"
log-enabled = false
[logging]
level = "error"
"""
KAPACITORD_CONF = """data_dir = "{dir}/data"
[http]
bind-address = "127.0.0.1:19492"
log-enabled = false
[logging]
file = "{dir}/log"
level = "ERROR"
[replay]
dir = "{dir}/replay"
[task]
dir = "{dir}/tasks"
[storage]
boltdb = "{dir}/kapacitor.db"
[[influxdb]]
enabled = true
default = true
name = "local"
urls = ["http://127.0.0.1:19486"]
disable-subscriptions = true
"""


def call(url, body=None, method=None):
    if isinstance(body, dict):
        body = json.dumps(body).encode()
    request = urllib.request.Request(url, body, {"Content-Type": "application/json"}, method=method)
    try:
        with urllib.request.urlopen(request, timeout=LIMIT_S) as response:
            answer = response.read()
    except urllib.error.HTTPError as refused:
        sys.exit(f"{url} answered {refused.code}: {refused.read().decode()}")
    return json.loads(answer) if answer.startswith(b"{") else answer


def query(text):
    return call(f"{INFLUXDB}/query?epoch=ns&q={urllib.parse.quote(text)}", method="POST")["results"][0]


def wait(what, condition):
    """Waits until `condition` gives something true, and returns it."""
    end = time.monotonic() + LIMIT_S
    while time.monotonic() < end:
        try:
            if found := condition():
                return found
        except (urllib.error.URLError, ConnectionError):
            pass
        time.sleep(0.05)
    sys.exit(f"waited {LIMIT_S} s for {what}")


def cpu(process):
    fields = pathlib.Path(f"/proc/{process.pid}/stat").read_text().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def peak_mb(process):
    status = pathlib.Path(f"/proc/{process.pid}/status").read_text()
    return int(status.split("VmHWM:")[1].split()[0]) // 1024


def bodies(start_ns):
    """Line protocol in bodies of BATCH lines, a second between two points of a host."""
    draw = random.Random(7)
    for first in range(0, POINTS, BATCH):
        yield "\n".join(
            f"cpu,host=server{i % HOSTS:06d},region=r{i % 4} usage={draw.random() * 90:.2f},sys=1.5 {start_ns + i // HOSTS * 1_000_000_000}"
            for i in range(first, min(first + BATCH, POINTS))
        ).encode()


def define(kind, script):
    dbrps = [{"db": "bench", "rp": "autogen"}]
    task = {"id": "bench", "type": kind, "dbrps": dbrps, "script": script, "status": "enabled"}
    call(f"{API}/tasks", task)


def collected(node):
    """The points or batches that the task's node of this kind has got."""
    nodes = call(f"{API}/tasks/bench")["stats"]["node-stats"]
    return next((figures["collected"] for name, figures in nodes.items() if name.startswith(node)), 0)


def out(server):
    query("DROP DATABASE out")
    query("CREATE DATABASE out")
    define("stream", f"""stream|from().measurement('cpu')
        |influxDBOut().database('out').retentionPolicy('autogen').measurement('copy').buffer({BATCH}).flushInterval(1s)""")
    before = cpu(server)
    for body in bodies(1_600_000_000_000_000_000):
        call(f"{KAPACITOR}/write?db=bench&rp=autogen", body)

    def written():
        series = query("SELECT count(usage) FROM out.autogen.copy").get("series")
        return series and series[0]["values"][0][1] == POINTS

    wait("all points in InfluxDB", written)
    return cpu(server) - before


def batch(server):
    now = time.time_ns()
    query("DROP DATABASE bench")
    query("CREATE DATABASE bench")
    for body in bodies(now - (POINTS // HOSTS + 60) * 1_000_000_000):
        call(f"{INFLUXDB}/write?db=bench", body)
    before = cpu(server)
    define("batch", """batch|query('SELECT usage FROM bench.autogen.cpu').period(1h).every(10s)
        |mean('usage')
        |alert().crit(lambda: "mean" > 99.9)""")
    wait("the alert", lambda: collected("alert"))
    used = cpu(server) - before
    call(f"{API}/tasks/bench", method="DELETE")
    return used


def replay(server):
    define("stream", """stream|from().measurement('cpu').groupBy('host')
        |window().period(10s).every(10s)
        |mean('usage')
        |alert().crit(lambda: "mean" > 99.9)""")
    seconds = 3 + POINTS // 50_000
    stop = int(time.time()) + seconds
    stopped = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(stop))
    call(f"{API}/recordings/stream", {"id": "bench", "task": "bench", "stop": stopped})
    for body in bodies((stop - seconds) * 1_000_000_000 - POINTS // HOSTS * 1_000_000_000):
        call(f"{KAPACITOR}/write?db=bench&rp=autogen", body)
    if time.time() > stop:
        sys.exit("the recording ended before all points were written")
    time.sleep(stop + 1 - time.time())
    # Kapacitor ends a recording with the first point behind its time.
    call(f"{KAPACITOR}/write?db=bench&rp=autogen", f"cpu,host=server000000 usage=1 {time.time_ns()}".encode())
    wait("the recording", lambda: call(f"{API}/recordings/bench")["status"] != "running")
    before = cpu(server)
    call(f"{API}/replays", {"id": "bench", "task": "bench", "recording": "bench", "clock": "fast"})
    done = wait("the replay", lambda: (found := call(f"{API}/replays/bench"))["status"] != "running" and found)
    if done["status"] != "finished":
        sys.exit(f"the replay failed: {done}")
    return cpu(server) - before


def start(program, template, folder, ping):
    conf = pathlib.Path(folder, "conf")
    conf.write_text(template.format(dir=folder))
    process = subprocess.Popen([program, "-config", conf], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    wait(program, lambda: call(ping) is not None)
    return process


def stop(process):
    process.terminate()
    process.wait(60)


def main():
    program, workloads = sys.argv[1], sys.argv[2:] or ["out", "batch", "replay"]
    with tempfile.TemporaryDirectory() as folder:
        influxd = start("influxd", INFLUXD_CONF, folder, f"{INFLUXDB}/ping")
        try:
            for workload in workloads * RUNS:
                with tempfile.TemporaryDirectory() as folder:
                    server = start(program, KAPACITORD_CONF, folder, f"{API}/ping")
                    try:
                        begun = time.monotonic()
                        used = {"out": out, "batch": batch, "replay": replay}[workload](server)
                        wall = time.monotonic() - begun
                        figures = {"workload": workload, "points": POINTS, "cpu_s": round(used, 2), "us_cpu_per_point": round(used / POINTS * 1e6, 3), "whole_s": round(wall, 1), "rss_mb": peak_mb(server)}
                        print(json.dumps(figures), flush=True)
                    finally:
                        stop(server)
        finally:
            stop(influxd)


if __name__ == "__main__":
    main()
