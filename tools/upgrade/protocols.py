"""Mock receivers for the handlers that use neither HTTP nor SMTP. Each decodes just enough to show the message."""

import contextlib
import io
import json
import socketserver
import struct
import threading
from collections.abc import Iterator
from typing import Any

Message = dict[str, Any]


class Listener(socketserver.ThreadingTCPServer):
    daemon_threads = True
    messages: list[Message]


class DatagramListener(socketserver.UDPServer):
    messages: list[Message]


class Reader(io.BytesIO):
    def integer(self, size: int) -> int:
        return int.from_bytes(self.read(size))

    def string(self) -> str:
        """A string after its length in two bytes, as in Kafka and MQTT."""
        return self.read(self.integer(2)).decode()

    def record_length(self) -> int:
        """A length in a Kafka record, whose lowest bit is the sign."""
        return read_varint(self) >> 1

    def record_string(self) -> str:
        return self.read(self.record_length()).decode()


def read_varint(stream: io.BufferedIOBase) -> int:
    byte = stream.read(1)[0]
    if byte < 0x80:
        return byte
    return (byte & 0x7F) | (read_varint(stream) << 7)


def text_message(text: str) -> Message:
    """JSON is decoded so that it may gain fields. Receivers also depend on the line ending."""
    return {"body": json.loads(text) if text.startswith("{") else text, "ends-with-newline": text.endswith("\n")}


class Tcp(socketserver.StreamRequestHandler):
    server: Listener

    def handle(self) -> None:
        for line in self.rfile:
            self.server.messages.append(text_message(line.decode()))


class Sensu(socketserver.StreamRequestHandler):
    server: Listener

    def handle(self) -> None:
        self.server.messages.append(text_message(self.rfile.readline().decode()))
        self.wfile.write(b"ok")


class Mqtt(socketserver.StreamRequestHandler):
    """An MQTT 3.1.1 broker for QoS 0 and 1."""

    server: Listener
    CONNECT, PUBLISH, PINGREQ = 1, 3, 12
    CONNACK, PUBACK, PINGRESP = b"\x20\x02\0\0", b"\x40\x02", b"\xd0\0"

    def handle(self) -> None:
        while header := self.rfile.read(1):
            kind, flags = divmod(header[0], 16)
            packet = Reader(self.rfile.read(read_varint(self.rfile)))
            if kind == self.CONNECT:
                self.wfile.write(self.CONNACK)
            elif kind == self.PINGREQ:
                self.wfile.write(self.PINGRESP)
            elif kind == self.PUBLISH:
                message = {"topic": packet.string(), "qos": (flags >> 1) & 3, "retained": bool(flags & 1)}
                if message["qos"]:
                    self.wfile.write(self.PUBACK + packet.read(2))
                self.server.messages.append(message | text_message(packet.read().decode()))


def kafka_string(text: str) -> bytes:
    return struct.pack(">h", len(text)) + text.encode()


def kafka_array(*items: bytes) -> bytes:
    return struct.pack(">i", len(items)) + b"".join(items)


class Kafka(socketserver.StreamRequestHandler):
    """A broker with the topic `alerts`. It offers one version of each request, and expects one record at a time."""

    server: Listener
    PRODUCE, METADATA, API_VERSIONS = 0, 3, 18
    VERSIONS = {PRODUCE: 3, METADATA: 0, API_VERSIONS: 3}
    PARTITIONS = 16
    BATCH_HEADER_BYTES = 61
    NO_ERROR, NO_THROTTLE, NO_TAGS, BROKER_ID = bytes(2), bytes(4), bytes(1), bytes(4)

    def handle(self) -> None:
        responders = {self.PRODUCE: self.produce, self.METADATA: self.metadata, self.API_VERSIONS: self.api_versions}
        while size := self.rfile.read(4):
            request = Reader(self.rfile.read(int.from_bytes(size)))
            key, _version, correlation_id = struct.unpack(">hh4s", request.read(8))
            _client_id = request.string()

            response = correlation_id + responders[key](request)
            self.wfile.write(struct.pack(">i", len(response)) + response)

    def api_versions(self, _: Reader) -> bytes:
        ranges = [struct.pack(">hhh", key, version, version) + self.NO_TAGS for key, version in self.VERSIONS.items()]
        return self.NO_ERROR + bytes([len(ranges) + 1]) + b"".join(ranges) + self.NO_THROTTLE + self.NO_TAGS

    def metadata(self, _: Reader) -> bytes:
        host, port = self.connection.getsockname()
        broker = self.BROKER_ID + kafka_string(host) + struct.pack(">i", port)

        leader_and_replicas = self.BROKER_ID + 2 * kafka_array(self.BROKER_ID)
        partitions = [self.NO_ERROR + struct.pack(">i", index) + leader_and_replicas for index in range(self.PARTITIONS)]
        topic = self.NO_ERROR + kafka_string("alerts") + kafka_array(*partitions)
        return kafka_array(broker) + kafka_array(topic)

    def produce(self, request: Reader) -> bytes:
        _transaction, acks, _timeout, _topics = struct.unpack(">hhii", request.read(12))
        topic = request.string()
        _partitions, partition, _size = struct.unpack(">iii", request.read(12))

        request.read(self.BATCH_HEADER_BYTES)
        for _skipped in ("length", "attributes", "timestamp delta", "offset delta"):
            read_varint(request)
        message = {"topic": topic, "partition": partition, "acks": acks, "key": request.record_string()}
        message |= text_message(request.record_string())
        message["headers"] = {request.record_string(): request.record_string() for _ in range(request.record_length())}
        self.server.messages.append(message)

        offset_and_time = bytes(16)
        result = struct.pack(">i", partition) + self.NO_ERROR + offset_and_time
        return kafka_array(kafka_string(topic) + kafka_array(result)) + self.NO_THROTTLE


class Snmp(socketserver.BaseRequestHandler):
    server: DatagramListener
    TYPES = {2: "integer", 4: "string", 5: "null", 6: "oid", 0x30: "sequence", 0x43: "ticks", 0x46: "counter64", 0xA7: "trap"}

    def handle(self) -> None:
        datagram, _socket = self.request
        self.server.messages.extend(self.decode(datagram))

    def decode(self, encoded: bytes) -> Iterator[Message]:
        """Yields each BER value as {TYPE: CONTENT}. Numbers and OIDs stay in hexadecimal."""
        reader = Reader(encoded)
        while tag := reader.integer(1):
            length = reader.integer(1)
            if length >= 0x80:
                length = reader.integer(length - 0x80)
            content = reader.read(length)

            kind = self.TYPES[tag]
            if kind in ("sequence", "trap"):
                yield {kind: list(self.decode(content))}
            else:
                yield {kind: content.decode() if kind == "string" else content.hex(" ")}


# By kind of handler.
PROTOCOLS = {"kafka": Kafka, "mqtt": Mqtt, "sensu": Sensu, "snmptrap": Snmp, "tcp": Tcp}


@contextlib.contextmanager
def listening(kind: str, messages: list[Message]) -> Iterator[str]:
    """Yields the loopback address of a mock that appends to `messages`."""
    listener_type = DatagramListener if kind == "snmptrap" else Listener
    with listener_type(("127.0.0.1", 0), PROTOCOLS[kind]) as listener:
        listener.messages = messages
        threading.Thread(target=listener.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield f"127.0.0.1:{listener.server_address[1]}"
        finally:
            listener.shutdown()
