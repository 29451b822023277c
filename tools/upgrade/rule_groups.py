"""The Prometheus rule file that goes into a stored directory from format 5 on, and the store that evaluates it.

The hash of the group's name puts its evaluations at 39 minutes past each hour, so it runs only when the clock jumps:

    clock        1:10   2:10   kill   3:30   3:41
    evaluation   0:39   1:39          2:39   3:39
"""

from datetime import datetime, timedelta
from typing import Any

FILE = "fleet"
PATH = "/prometheus"

# The hours in which the store returns a series for each expression.
HOURS = {"open": {0, 1, 2}, "closed": {0}, "pending": {1, 2}, "kept": {0}, "recorded": {0, 1, 2, 3}}


def alerting_rule(name: str, **periods: str) -> dict[str, Any]:
    # The routing tree flushes the urgent cases every second.
    labels = {"case": f"urgent_rule_{name}"}
    annotations = {"summary": "{{ $labels.host }} has {{ $value }}"}
    return {"alert": name.capitalize(), "expr": name, "labels": labels, "annotations": annotations, **periods}


def groups() -> list[dict[str, Any]]:
    rules = [
        {"record": "host:recorded", "expr": "recorded"},
        alerting_rule("open"),
        alerting_rule("closed"),
        # These two periods end after the restart.
        alerting_rule("pending", **{"for": "30m"}),
        alerting_rule("kept", keep_firing_for="30m"),
    ]
    return [{"name": "checks", "interval": "1h", "rules": rules}]


def instant_result(expression: str, time: str) -> object:
    """The response to a query at a time in RFC 3339. The value tells which hour was queried."""
    hour = int(time[11:13])
    series = [{"metric": {"host": "a"}, "value": [0, str(hour)]}] if hour in HOURS.get(expression, ()) else []
    return {"status": "success", "data": {"resultType": "vector", "result": series}}


def range_result(expression: str, start: str, end: str, step: str) -> object:
    """The response to a range query, with the values of `instant_result`. The step is in seconds."""
    time, last = datetime.fromisoformat(start), datetime.fromisoformat(end)
    values = []
    while time <= last:
        if time.date() == last.date() and time.hour in HOURS.get(expression, ()):
            values.append([time.timestamp(), str(time.hour)])
        time += timedelta(seconds=float(step))

    series = [{"metric": {"host": "a"}, "values": values}] if values else []
    return {"status": "success", "data": {"resultType": "matrix", "result": series}}
