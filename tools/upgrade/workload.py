"""The tasks, handlers and points that go into a stored directory. Only recording uses them."""

from typing import Any

# 2090-01-01T00:00:00Z. Always ahead of the real clock: RocksDB's timers spin when the clock is shifted backwards.
EPOCH = 3_786_912_000
HOSTS = 6
DBRPS = [{"db": "telegraf", "rp": "autogen"}]
LOOPBACK_DBRPS = [{"db": "derived", "rp": "autogen"}]

# Shows the last 16 results of each group, so that the ones from before and after the restart are all visible.
HISTORY = "|window().periodCount(16).everyCount(1)"
# The default details name the member that ran the node, which differs from run to run.
ALERT_ID = ".id('{{ index .Tags \"host\" }}').details('{{ .TaskName }} at {{ .Time }}')"

REDUCERS = {name: f"{name}('v')" for name in "count sum mean median mode min max first last spread stddev".split()}
REDUCERS |= {f"{name}_int": f"{name}('n')" for name in "sum mean median mode min max spread".split()}
REDUCERS |= {
    "percentile": "percentile('v', 75.0)",
    "first_string": "first('state')",
    "last_bool": "last('up')",
    "max_time": "max('v').usePointTimes()",
}
# These turn a batch into a batch.
SELECTORS = {"distinct": "distinct('n')", "top": "top(3, 'v')", "bottom": "bottom(3, 'v', 'dc')"}
TRANSFORMS = {
    "difference": "difference('v')",
    "elapsed": "elapsed('v', 1ms)",
    "cumulativeSum": "cumulativeSum('v')",
    "cumulativeSum_int": "cumulativeSum('n')",
    "movingAverage": "movingAverage('v', 12)",
}
FORECASTS = {"holtWinters": "holtWinters('v', 2, 0, 5s)", "holtWintersWithFit": "holtWintersWithFit('v', 1, 0, 5s)"}


def points(seconds: range) -> str:
    """Line protocol. `mem` and `site` lag, and `disk` pauses, so that joins and unions always have points waiting."""
    lines = []
    for s in seconds:
        now = EPOCH + s
        for h in range(HOSTS):
            tags = f"host=h{h},dc={'east' if h % 2 else 'west'}"
            v = (h * 17 + s * s * 7) % 83 + 0.25
            load = [95, 95 if s >= 5 else 10, 75 if s < 25 else 10, 95 if s // 4 % 2 else 10, 95 if s >= 18 else 10, v][h]
            flap = 95 if (s % 2 if s < 18 + h else h % 2) else 10
            lines.append(
                f'cpu,{tags} v={v},n={(h + s * s) % 11}i,s={s}i,load={load},flap={flap},state="s{(s + h) // 9}",'
                f"up={str(s % 7 != h).lower()} {now}"
            )
            lines.append(f"mem,{tags} v={v + 100},s={s - 2}i {now - 2}")
            if not (10 <= s <= 13 or 17 <= s <= 20):
                lines.append(f"disk,{tags} v={v + 200},s={s}i {now}")
            lines += [f'net,{tags},port={port} v={v + port},n={port + s}i,state="s{s}",up=true {now}' for port in (80, 443)]
            if s < 4 or h == 5:
                lines.append(f"boot,{tags} v={v} {now}")
        lines += [f"site,dc={dc} v={s + 0.5} {now - 2}" for dc in ("east", "west")]
    return "\n".join(lines)


def source(measurement: str, group_by: str = "'host'") -> str:
    return f"stream|from().measurement('{measurement}').groupBy({group_by})"


CPU = source("cpu")
# The many InfluxQL functions read two hosts only, to keep the archives small.
FEW_CPU, FEW_NET = (f'{source(name)}.where(lambda: "host" =~ /h[12]/)' for name in ("cpu", "net"))
PARENTS = "".join(f"var {name} = {source(name)}\n" for name in ("cpu", "mem", "disk"))


def show(chain: str, name: str = "out") -> str:
    return f"{chain}{HISTORY}|httpOut('{name}')\n"


def show_batch(chain: str, name: str = "out") -> str:
    return f"{chain}|httpOut('{name}')\n"


def over_windows(window: str) -> str:
    """Every function behind a window of its own, since a window with a single reducer is fused with it."""
    return "".join(show(f"{FEW_CPU}|{window}|{call}", name) for name, call in REDUCERS.items()) + "".join(
        show_batch(f"{FEW_CPU}|{window}|{call}", name) for name, call in (SELECTORS | TRANSFORMS).items()
    )


def stream_tasks(url: str) -> dict[str, str]:
    """Scripts by task id, for the nodes that every release has."""
    live, pending = f".post('{url}/alerts/live')", f".post('{url}/alerts/pending')"
    alert = f"{CPU}|alert(){ALERT_ID}"
    annotated = ".levelField('level').durationField('duration')"
    one_host = f"{CPU}.where(lambda: \"host\" == 'h0')"
    window = "|window().period(30s).every(30s)"
    return {
        "tumbling": over_windows("window().period(30s).every(30s)"),
        "sliding": over_windows("window().period(25s).every(5s).align()"),
        "unwindowed": "".join(show(f"{FEW_NET}|{call}", name) for name, call in REDUCERS.items())
        + "".join(show(f"{FEW_NET}|{call}|trickle()|cumulativeSum('{name}')", name) for name, call in SELECTORS.items()),
        "transforms": "".join(show(f"{CPU}|{call}", name) for name, call in TRANSFORMS.items()),
        "forecasts": "".join(show_batch(f"{one_host}|sample(5){window}|{call}", name) for name, call in FORECASTS.items()),
        "windows": show_batch(CPU + window, "raw")
        + show_batch(f"{CPU}|window().periodCount(25).everyCount(9)", "count")
        + show(f"{CPU}|window().periodCount(24).everyCount(24)|sum('v')", "count_sum")
        + show(f"{CPU}|window().period(24s).every(4s).fillPeriod()|sum('v')", "fill_period")
        + show(f"{CPU}|window().period(20s).every(10s).lateness(5s)|sum('v')", "lateness")
        + show(f"{CPU}|window().period(15s)|count('v')", "each_point")
        + show(f"{CPU}{window}|trickle()|cumulativeSum('v')", "trickle"),
        "lambdas": show(
            f"{CPU}|eval(lambda: sigma(\"v\"), lambda: count(), lambda: spread(\"v\")).as('sigma', 'count', 'spread')",
            "eval",
        )
        + show(f"{CPU}|eval(lambda: rand(1000)).as('random')", "rand")
        + show(f"{CPU}|where(lambda: count() % 5 == 0)", "where")
        + show(f"{CPU}.where(lambda: count() > 0)|stateCount(lambda: count() > 9)", "state_count")
        + show(f"{CPU}|alert(){ALERT_ID}.crit(lambda: count() > 24).topic('counted'){annotated}", "alert"),
        "rows": show(f"{CPU}|derivative('v').unit(10s).as('rate')", "derivative")
        + show(f"{CPU}|changeDetect('state')", "change_detect")
        + show(f"{CPU}|sample(4)", "sample")
        + show(f'{CPU}|stateCount(lambda: "load" > 70)', "state_count")
        + show(f'{CPU}|stateDuration(lambda: "load" > 70)', "state_duration")
        + show(f"{CPU}|default().field('x', 1).tag('t', 'a')|delete().field('n')|shift(1m)|log().level('DEBUG')", "map"),
        "regroup": show(f"{CPU}|groupBy('dc'){window}|sum('n')", "stream")
        + show(f"{source('cpu', '*')}|window().period(25s).every(5s)|groupBy('dc')|count('n')", "batch")
        + show(f"stream|from().measurement('cpu'){window}|sum('n')", "ungrouped"),
        "flatten": show(f"{source('net')}|flatten().on('port')"),
        "combine": show(f"{source('net')}|combine(lambda: \"port\" == '80', lambda: TRUE).as('a', 'b')"),
        "join": PARENTS
        + show("cpu|join(mem).as('cpu', 'mem')", "stream")
        + show("cpu|join(mem).as('cpu', 'mem').tolerance(2s)", "tolerance")
        + "var slow = mem|window().period(10s).every(10s).align()\n"
        + show("cpu|window().period(10s).every(10s).align()|join(slow).as('cpu', 'mem')|sum('mem.v')", "batch"),
        "join_on": f"var site = {source('site', repr('dc'))}\n"
        + show(source("cpu", "'dc', 'host'") + "|join(site).as('cpu', 'site').on('dc')"),
        "join_fill": PARENTS + show("cpu|join(disk).as('cpu', 'disk').fill(0.0)|where(lambda: \"cpu.s\" < 30)"),
        "union": PARENTS
        + show("cpu|union(disk).rename('both')|where(lambda: \"s\" < 26)|cumulativeSum('v')", "stream")
        + "var slow = disk|window().periodCount(5).everyCount(5)\n"
        + show(
            "cpu|window().periodCount(5).everyCount(5)|union(slow)|max('s')|where(lambda: \"max\" < 23)|cumulativeSum('max')",
            "batch",
        ),
        "barrier": show(f"{source('boot')}|barrier().idle(150m)|window().period(1h).every(1h)|sum('v')", "idle")
        + show(f"{CPU}|barrier().period(150m).delete(TRUE)|stateCount(lambda: TRUE)", "period"),
        "group_ttl": show(f"{source('boot')}.groupTTL(150m)|stateCount(lambda: TRUE)"),
        "stats": show(f"{CPU}|stats(1h).align()"),
        "deadman": f"{source('boot')}|deadman(0.0, 1h){ALERT_ID}.topic('deadman')",
        "sideload": show(f"{CPU}|sideload().source('{url}/thresholds').order('{{{{.host}}}}').field('threshold', 1.0)"),
        "http_post": show(f"{one_host}|httpPost('{url}/points').codeField('code')"),
        "http_post_stalled": show(
            f"{one_host}|sample(6)|httpPost('{url}/points/stalled').codeField('code').timeout(135m)|delete().field('code')"
        ),
        "loopback": f"{CPU}|kapacitorLoopback().database('derived').retentionPolicy('autogen').measurement('copy')",
        "loopback_reader": show(f"{source('copy')}|cumulativeSum('v')"),
        "alert_levels": show(
            f'{alert}.warn(lambda: "load" > 70).crit(lambda: "load" > 90).stateChangesOnly().topic(\'hosts\'){annotated}{pending}'
        ),
        "alert_interval": f"{alert}.crit(lambda: \"load\" > 90).stateChangesOnly(9s).post('{url}/alerts/interval')",
        "alert_reset": show(f'{alert}.crit(lambda: "v" > 70).critReset(lambda: "v" < 8).topic(\'reset\'){annotated}'),
        "alert_no_recoveries": show(f"{alert}.crit(lambda: \"load\" > 90).noRecoveries().topic('no_recoveries')"),
        "alert_flapping": show(
            f"{alert}.crit(lambda: \"flap\" > 90).flapping(0.25, 0.5).history(9).topic('flapping'){annotated}"
        ),
        "alert_batch": f"{CPU}|window().period(6s).every(6s)|alert(){ALERT_ID}"
        f'.crit(lambda: "load" > 90).all().stateChangesOnly(){live}',
        "inhibitor": f"{source('boot')}|alert(){ALERT_ID}.crit(lambda: \"host\" == 'h1').inhibit('service', 'host')"
        ".topic('inhibitor')",
        "inhibited": f"{alert}.category('service').crit(lambda: \"s\" == 27).topic('inhibited')",
        # The scenario changes these after the last checkpoint.
        **dict.fromkeys(("disabled", "deleted", "restarted", "redefined", "reloaded"), COUNTER),
    }


COUNTER = "// Zählt die Punkte.\n" + show(f"{CPU}|stateCount(lambda: TRUE)")
CHANGED_COUNTER = COUNTER + show(f"{CPU}|cumulativeSum('v')", "added")
TEMPLATE = "var threshold float\nvar period = 30s\n" + show(
    f"{CPU}|where(lambda: \"v\" > threshold)|window().period(period).every(period).align()|count('v')"
)


def format_2_tasks(url: str) -> dict[str, str]:
    """Scripts for the nodes and properties that format 1 does not have."""
    one_host = f"{CPU}.where(lambda: \"host\" == 'h0')"
    scale = '.replicas(lambda: "s" + 2).max(100).increaseCooldown(8s)'
    query = 'batch|query(\'SELECT v FROM "telegraf"."autogen"."{}"\').period(1h).every(1h).align().groupBy(\'host\')'
    return {
        "batch_query": show(query.format("cpu") + "|sum('v')|cumulativeSum('sum')")
        + f"{query.format('cpu')}|alert(){ALERT_ID}.crit(lambda: \"v\" > 200).post('{url}/alerts/batch')",
        "batch_stalled": show(query.format("stalled") + ".catchUp()|sum('v')"),
        "batch_flux": show(
            "batch|queryFlux('from(bucket: \"telegraf\") |> range(start: -1h)').every(1h).align().org('example')"
            "|trickle()|stateCount(lambda: TRUE)"
        ),
        "influxdb_out": f"{CPU}|delete().field('state')|influxDBOut().database('copy').buffer(4).flushInterval(10m)",
        "autoscale": show(f"{one_host}|k8sAutoscale().resourceName('web'){scale}", "kubernetes")
        + show(f"{one_host}|swarmAutoscale().serviceName('web'){scale}", "swarm")
        + show(f"{one_host}|ec2Autoscale().groupName('web'){scale}", "ec2"),
        "udf": show(f"{CPU}@counter()"),
        "no_idle_timeout": PARENTS
        + show("cpu|union(mem).idleTimeout(0s)|cumulativeSum('v')", "union")
        + show("cpu|join(mem).as('cpu', 'mem').fill('null').idleTimeout(0s)", "join"),
    }


def format_3_tasks() -> dict[str, str]:
    """Scripts for the nodes that format 2 does not have. Those with pending periods are in incidents.py."""
    return {
        "regression": show(f"{FEW_CPU}|linearRegression('v').period(20s).every(4s).forecast(8s)", "stream")
        + show(f"{FEW_CPU}|window().period(25s).every(5s)|linearRegression('v')", "batch"),
        "table": show(f"{CPU}|sideload().source('table://limits').order('cpu/{{{{.host}}}}', 'cpu').field('crit', 1.0)"),
    }


def format_4_tasks(url: str) -> dict[str, str]:
    """Scripts for the nodes, placements and endings of alerts that format 3 does not have."""
    ports = source("net", "'host', 'port'") + ".where(lambda: \"host\" == 'h1')"
    always = f"|alert(){ALERT_ID}.crit(lambda: TRUE).stateChangesOnly()"
    return {
        "increase": show(f"{FEW_NET}|increase('n')"),
        "sum_series": show(f"{FEW_NET}|sumSeries('v')"),
        "copy_tags": f"var data = {FEW_CPU}\n" + show("data|window().period(25s).every(5s)|mean('v')|copyTags(data)"),
        "mark_duplicates": show(f"{ports}|default().field('size', 100.0)|markDuplicates('dc', 'port', 'size')"),
        "sustained": show(f"{FEW_CPU}|linearRegression('s').period(24s).every(2s).sustained()"),
        # Groups that share an alert ID are placed in one shard.
        "shared_id": show(f"{FEW_CPU}|stateCount(lambda: TRUE)")
        + f"{FEW_CPU}|alert().id('all').details('').crit(lambda: \"load\" > 70).stateChangesOnly().post('{url}/alerts/shared')",
        # Its groups expire after the restart.
        "expiring": f"{source('boot')}.where(lambda: \"host\" == 'h1').groupTTL(150m){always}.resolveOnExpiry()"
        ".topic('expiring')",
        # The scenario deletes the first task, and makes the second forget a group.
        "orphaned": f"{FEW_CPU}{always}.topic('orphaned')",
        "forgetting": show(f"{FEW_CPU}|stateCount(lambda: TRUE){always}.topic('forgetting')"),
    }


def format_5_tasks() -> dict[str, str]:
    """Scripts for the nodes and placements that format 4 does not have. The rule group is in rule_groups.py."""
    buckets = f"{FEW_NET}|eval(lambda: if(\"port\" == '80', '1', '+Inf')).as('le').tags('le').keep()"
    classes = "sideload().source('table://classes').order('cpu/{{.host}}', 'cpu').field('crit', 1.0)"
    return {
        "histogram_quantile": show(f"{buckets}|window().period(25s).every(5s)|histogramQuantile('n', 0.1)"),
        "table_patterns": show(f"{CPU}|{classes}"),
    }


# Rows that select hosts by a pattern and by a tag, from format 5 on.
CLASSES = {"cpu": {"crit": 90}, "cpu/*1": {"crit": 91}, "cpu/dc=west": {"crit": 92}}

# The files of the load directory, from format 4 on.
LOADED_FILES = {
    "tables/loaded.csv": "row,warn,crit\ncpu,80,95\ncpu/h1,92.5,\n",
    "silences/loaded.yaml": "matchers: [dc=north]\nstart: 2090-01-01T00:00:00Z\nduration: 6h\nevery: 1w\n",
}


def handlers(url: str, storage_format: int) -> list[tuple[str, dict[str, Any]]]:
    """Topics with the definitions of their handlers."""
    never = "name() == 'none'"
    aggregate = {"id": "summary", "interval": "150m", "topic": "summaries", "message": "{{ .Count }} events"}
    defined: list[tuple[str, str, dict[str, Any], str]] = [
        ("hosts", "publish", {"topics": ["critical"]}, "level() == CRITICAL"),
        ("hosts", "post", {"url": f"{url}/alerts/hosts", "headers": {"X-Team": "db"}}, ""),
        # One host in each aggregate: events from different shards arrive in no fixed order.
        ("hosts", "aggregate", aggregate, "\"host\" == 'h5'"),
        ("hosts", "log", {"path": "/var/log/alerts.log"}, never),
        ("hosts", "exec", {"prog": "true", "args": ["a", "b"]}, never),
        ("hosts", "tcp", {"address": url.removeprefix("http://")}, never),
        ("summaries", "post", {"url": f"{url}/alerts/summaries"}, ""),
        ("flapping", "post", {"url": f"{url}/alerts/flapping"}, ""),
    ]
    if storage_format >= 2:
        defined += [
            ("hosts", "escalate", {"after": "150m", "topic": "escalated"}, ""),
            ("escalated", "post", {"url": f"{url}/alerts/escalated"}, ""),
            ("critical", "aggregate", aggregate | {"by": ["dc"], "topic": "by_dc"}, '"host" =~ /h[05]/'),
        ]
    return [(topic, {"id": kind, "kind": kind, "options": o, "match": match}) for topic, kind, o, match in defined]
