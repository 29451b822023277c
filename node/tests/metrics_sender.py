"""Sends metrics to the address in its argument: first with OpenTelemetry's SDK, then requests that are not taken whole."""

import sys

import grpc
from opentelemetry.exporter.otlp.proto.grpc.metric_exporter import OTLPMetricExporter
from opentelemetry.proto.collector.metrics.v1.metrics_service_pb2 import ExportMetricsServiceRequest
from opentelemetry.proto.collector.metrics.v1.metrics_service_pb2_grpc import MetricsServiceStub
from opentelemetry.sdk.metrics import MeterProvider
from opentelemetry.sdk.metrics.export import PeriodicExportingMetricReader
from opentelemetry.sdk.resources import Resource

EXPORT = "/opentelemetry.proto.collector.metrics.v1.MetricsService/Export"

address = sys.argv[1]
for compression in (grpc.Compression.Deflate, grpc.Compression.Gzip, grpc.Compression.NoCompression):
    exporter = OTLPMetricExporter(endpoint=f"http://{address}", insecure=True, compression=compression)
    reader = PeriodicExportingMetricReader(exporter)
    provider = MeterProvider(resource=Resource({"service.name": "shop"}), metric_readers=[reader])
    provider.get_meter("test").create_counter("orders").add(3, {"compression": compression.name})
    assert provider.force_flush()
    provider.shutdown()

channel = grpc.insecure_channel(address)
request = ExportMetricsServiceRequest()
metric = request.resource_metrics.add().scope_metrics.add().metrics.add(name="partial")
for host in ("a", "x" * 70_000):
    point = metric.gauge.data_points.add(as_double=1)
    point.attributes.add(key="host").value.string_value = host
partial = MetricsServiceStub(channel).Export(request, compression=grpc.Compression.Gzip).partial_success
print(partial.rejected_data_points, partial.error_message)

call = channel.unary_unary(EXPORT)
for body, compression in (
    (b"\xff", None),
    (b"x" * 300_000, None),
    (b"x" * 300_000, grpc.Compression.Gzip),
    (b"x" * 300_000, grpc.Compression.Deflate),
):
    try:
        call(body, compression=compression)
    except grpc.RpcError as error:
        print(error.code().name, error.details())
try:
    channel.unary_unary("/another.Service/Call")(b"")
except grpc.RpcError as error:
    print(error.code().name)
