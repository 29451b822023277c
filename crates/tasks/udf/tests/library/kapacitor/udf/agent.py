"""Stands in for Kapacitor's library, as far as the example in docs/manual/rules/user-defined-functions.md needs it."""

import sys

from wire import read_varint, varint

from . import udf_pb2


class Handler:
    pass


class Agent:
    def __init__(self):
        self.handler = None

    def start(self):
        pass

    def wait(self):
        reader = sys.stdin.buffer
        while (size := read_varint(reader.read)) is not None:
            request = udf_pb2.Request()
            request.ParseFromString(reader.read(size))
            kind = request.WhichOneof("message")
            message = getattr(request, kind)
            if kind == "keepalive":
                response = udf_pb2.Response()
                response.keepalive.time = message.time
            elif kind in ("info", "snapshot"):
                response = getattr(self.handler, kind)()
            else:
                response = getattr(self.handler, kind)(message)
            if kind != "point":
                self.write_response(response, flush=True)

    def write_response(self, response, flush=False):
        message = response.SerializeToString()
        sys.stdout.buffer.write(varint(len(message)) + message)
        if flush:
            sys.stdout.buffer.flush()
