"""What a deployment consumes in a measured period: CPU, disk writes, log fsyncs and Raft entries."""

import asyncio
import re
import time
from dataclasses import dataclass

from .servers import Deployment, Failure

LOG_FSYNCS = re.compile(rb"^farad_log_syncs_total (\S+)", re.MULTILINE)
LAST_INDEX = re.compile(rb'^farad_raft_log_last_index\{group="([^"]+)"\} (\S+)', re.MULTILINE)


async def log_counters(deployment: Deployment) -> dict[str, float]:
    """Fsyncs are summed over the members; a replicated entry counts once. Omits what the servers do not export."""
    metrics = b""
    for number in range(len(deployment.addresses)):
        status, body = await deployment.connect(number).request("GET", "/metrics")
        if status not in (200, 404):
            raise Failure(f"GET /metrics: status {status}")
        metrics += body
    counters: dict[str, float] = {}
    if fsyncs := LOG_FSYNCS.findall(metrics):
        counters["log_fsyncs"] = sum(map(float, fsyncs))
    indexes: dict[bytes, float] = {}
    for group, index in LAST_INDEX.findall(metrics):
        indexes[group] = max(indexes.get(group, 0), float(index))
    if indexes:
        counters["control_entries"] = indexes.pop(b"control")
        counters["data_entries"] = sum(indexes.values())
    return counters


@dataclass(frozen=True)
class Meter:
    """The counters at the start of a period."""

    deployment: Deployment
    counters: dict[str, float]
    # Of each member.
    cpu_seconds: list[float]
    began: float

    @classmethod
    async def start(cls, deployment: Deployment) -> "Meter":
        counters = await log_counters(deployment) | {"disk_bytes": deployment.disk_bytes_written()}
        return cls(deployment, counters, deployment.cpu_seconds(), time.monotonic())

    def cpu_used(self) -> float:
        return sum(self.cpu_used_by_member())

    def cpu_used_by_member(self) -> list[float]:
        return [now - before for now, before in zip(self.deployment.cpu_seconds(), self.cpu_seconds, strict=True)]

    def elapsed(self) -> float:
        return time.monotonic() - self.began

    async def read(self) -> dict[str, float]:
        """Output fields for the period so far, with each counter as a total and as a rate."""
        seconds = self.elapsed()
        used = self.cpu_used_by_member()
        fields = {"measured_s": round(seconds, 1), "cpu_s": round(sum(used), 3), "busiest_cpu_s": round(max(used), 3)}
        for name, value in (await Meter.start(self.deployment)).counters.items():
            increase = round(value - self.counters[name])
            fields |= {name: increase, f"{name}_per_second": round(increase / seconds, 1)}
        return fields

    async def read_burst(self, alerts: int, settle_seconds: int) -> dict[str, float]:
        """Output fields for a burst of alerts that has just ended. The counters include the writes that it deferred."""
        fields = {
            "us_cpu_per_alert": round(self.cpu_used() * 1e6 / alerts),
            "work_s": round(self.elapsed(), 1),
            "peak_mb": self.deployment.memory_megabytes("VmHWM"),
        }
        await asyncio.sleep(settle_seconds)
        cost = await self.read()
        return fields | {"disk_bytes_per_alert": round(cost["disk_bytes"] / alerts)} | cost
