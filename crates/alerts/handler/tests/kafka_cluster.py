"""A Kafka cluster of one broker, librdkafka's. With a certificate, clients reach it through a proxy that wants TLS and SASL.

Usage: kafka_cluster.py [CERTIFICATE KEY]
Prints as lines of JSON: the port, with the partitions that librdkafka chooses; then each message and each login.
A line on the standard input cuts the connections of the proxy."""
import json
import socket
import ssl
import struct
import sys
import threading

from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition

METADATA, HANDSHAKE, VERSIONS, AUTHENTICATE = 3, 17, 18, 36
KEYS = ["a", "cpu:host=a", "cpu:host=b", "löad", "21", "a-little-bit-longer-string"]
clients = []


def tell(**line):
    # One write, so that the lines of two threads cannot mix.
    print(json.dumps(line) + "\n", end="", flush=True)


def partitions(port):
    """By the names that Kapacitor has for the algorithms."""
    chosen = {}
    for name, partitioner in [("crc32", "consistent"), ("murmur2", "murmur2"), ("fnv-1a", "fnv1a")]:
        keys = chosen[name] = {}
        producer = Producer({"bootstrap.servers": f"127.0.0.1:{port}", "partitioner": partitioner})
        for key in KEYS:
            told = lambda error, message, keys=keys: keys.update({message.key().decode(): message.partition()})
            producer.produce("reference", b"", key=key, callback=told)
        producer.flush(10)
    return chosen


def read(stream):
    """A request or an answer, without its length."""
    size = stream.read(4)
    if len(size) < 4:
        raise EOFError
    return stream.read(*struct.unpack(">i", size))


def write(stream, frame):
    stream.write(struct.pack(">i", len(frame)) + frame)
    stream.flush()


def log_in(request, mechanism):
    """The answer to a login. The password or token must be `s3cret`."""
    client = struct.unpack(">h", request[8:10])[0]
    data = request[10 + client + 4:]
    tell(mechanism=mechanism, login=data.decode())
    if b"s3cret" in data:
        return struct.pack(">hhi", 0, -1, 0)
    why = b"no such user"
    return struct.pack(">hh", 58, len(why)) + why + struct.pack(">i", 0)


def with_sasl(answer, version):
    """Adds the requests of SASL to those that the broker knows."""
    sasl = [(HANDSHAKE, 1, 1), (AUTHENTICATE, 0, 0)]
    if version < 3 or answer[4:6] != b"\0\0":
        count = struct.unpack(">i", answer[6:10])[0]
        more = b"".join(struct.pack(">hhh", *api) for api in sasl)
        return answer[:6] + struct.pack(">i", count + len(sasl)) + more + answer[10:]
    more = b"".join(struct.pack(">hhhb", *api, 0) for api in sasl)
    return answer[:6] + bytes([answer[6] + len(sasl)]) + more + answer[7:]


def serve(client, own, broker):
    upstream = socket.create_connection(("127.0.0.1", broker)).makefile("rwb")
    stream = client.makefile("rwb")
    mechanism = ""
    while True:
        request = read(stream)
        api, version = struct.unpack(">hh", request[:4])
        if api == HANDSHAKE:
            mechanism = request[10 + struct.unpack(">h", request[8:10])[0] + 2:].decode()
            name = mechanism.encode()
            write(stream, request[4:8] + struct.pack(">hih", 0, 1, len(name)) + name)
            continue
        if api == AUTHENTICATE:
            write(stream, request[4:8] + log_in(request, mechanism))
            continue
        write(upstream, request)
        answer = read(upstream)
        if api == VERSIONS:
            answer = with_sasl(answer, version)
        if api == METADATA:
            # The client must come back to the proxy.
            host = b"127.0.0.1"
            answer = answer.replace(host + struct.pack(">i", broker), host + struct.pack(">i", own))
        write(stream, answer)


def attempt(client, context, own, broker):
    try:
        client = context.wrap_socket(client, server_side=True)
        clients.append(client)
        serve(client, own, broker)
    except (OSError, EOFError):
        client.close()


def proxy(certificate, key, broker):
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context.load_cert_chain(certificate, key)
    listener = socket.create_server(("127.0.0.1", 0))
    own = listener.getsockname()[1]

    def accept():
        while True:
            client, _ = listener.accept()
            threading.Thread(target=attempt, args=(client, context, own, broker), daemon=True).start()

    def cut():
        for _ in sys.stdin:
            while clients:
                try:
                    clients.pop().shutdown(socket.SHUT_RDWR)
                except OSError:
                    pass  # It is closed already.

    for work in (accept, cut):
        threading.Thread(target=work, daemon=True).start()
    return own


consumer = Consumer({"test.mock.num.brokers": 1, "group.id": "test", "bootstrap.servers": "none", "log_level": 0})
[broker] = consumer.list_topics(timeout=10).brokers.values()
chosen = partitions(broker.port)
port = proxy(*sys.argv[1:3], broker.port) if len(sys.argv) > 1 else broker.port
tell(port=port, partitions=chosen)
# The next offset of each partition.
places = {}
while True:
    for topic in consumer.list_topics(timeout=10).topics.values():
        found = {(topic.topic, partition): OFFSET_BEGINNING for partition in topic.partitions}
        if topic.topic != "reference" and not found.keys() <= places.keys():
            places = found | places
            consumer.assign([TopicPartition(*place, offset) for place, offset in places.items()])
    message = consumer.poll(0.1)
    if message and not message.error():
        places[message.topic(), message.partition()] = message.offset() + 1
        tell(
            topic=message.topic(),
            partition=message.partition(),
            key=message.key().decode(),
            value=message.value().decode(),
            headers={name: value.decode() for name, value in message.headers() or []},
        )
