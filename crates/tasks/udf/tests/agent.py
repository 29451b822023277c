"""Agents for the tests: `agent.py KIND [SOCKET]`. They speak the protocol with nothing but Python, and no word of
Farad's schema. `mirror` takes and gives a stream, `count` takes and gives batches and has a state, `number` adds to each
point how many have come, and its process id. `average` has options and a state for each group. `forget` has a state that
it cannot save. `pairs` makes batches of a stream."""

import json
import os
import socket
import struct
import sys

from wire import field, fields, read_varint, varint

INFO, INIT, KEEPALIVE, SNAPSHOT, RESTORE, ERROR, BEGIN, POINT, END = 1, 2, 3, 4, 5, 6, 16, 17, 18
TYPES = ["bool", "int", "double", "string", "duration"]


class Agent:
    def __init__(self, reader, writer):
        self.reader, self.writer = reader, writer

    def send(self, kind, message=b""):
        body = field(kind, message)
        self.writer.write(varint(len(body)) + body)
        self.writer.flush()

    def run(self):
        while (size := read_varint(self.reader.read)) is not None:
            [(kind, message)] = fields(self.reader.read(size))
            if kind == INFO:
                self.send(INFO, self.info())
            elif kind == INIT:
                self.init(message)
            elif kind == KEEPALIVE:
                self.send(KEEPALIVE, message)
            elif kind == SNAPSHOT:
                self.send(SNAPSHOT, field(1, self.snapshot()))
            elif kind == RESTORE:
                error = self.restore(dict(fields(message)).get(1, b""))
                self.send(RESTORE, field(2, error) if error else field(1, 1))
            else:
                self.data(kind, message)

    def init(self, message):
        self.send(INIT, field(1, 1))


class Mirror(Agent):
    """Sends back what it gets. With options it refuses to start, and says what it was started for."""

    def info(self):
        options = {b"field": b"\3", b"every": b"\1\4"}
        entries = (field(1, name) + field(2, field(1, types)) for name, types in options.items())
        return b"".join(field(3, entry) for entry in entries)

    def init(self, message):
        options = [value for number, value in fields(message) if number == 1]
        if not options:
            # Data may come before the answer.
            self.send(POINT, field(2, b"early"))
            return super().init(message)
        told = [dict(fields(message))[2].decode(), dict(fields(message))[3].decode()]
        for option in options:
            for number, value in fields(option):
                told.append(value.decode() if number == 1 else self.argument(value))
        self.send(INIT, field(2, " ".join(told).encode()))

    def argument(self, message):
        parts = dict(fields(message))
        kind = TYPES[parts.pop(1, 0)]
        [value] = parts.values()
        if kind == "double":
            [value] = struct.unpack("<d", value)
        return f"{kind}:{value.decode() if isinstance(value, bytes) else value}"

    def snapshot(self):
        return b""

    def restore(self, snapshot):
        return b"a mirror has no state"

    def data(self, kind, message):
        self.send(kind, message)


class Count(Agent):
    """Gives a batch for each that it gets, with the number of all points so far."""

    count = 0

    def info(self):
        return field(1, 1) + field(2, 1)

    def snapshot(self):
        return str(self.count).encode()

    def restore(self, snapshot):
        self.count = int(snapshot)

    def data(self, kind, message):
        if kind == POINT:
            self.count += 1
            return
        if kind == END:
            self.send(POINT, field(9, field(1, b"count") + field(2, self.count)))
        self.send(kind, message)


class Number(Agent):
    """Adds to each point how many points have come, and the number of its process."""

    number = 0

    def info(self):
        return b""

    def snapshot(self):
        return str(self.number).encode()

    def restore(self, snapshot):
        self.number = int(snapshot)

    def data(self, kind, message):
        self.number += 1
        for name, value in ((b"number", self.number), (b"pid", os.getpid())):
            message += field(9, field(1, name) + field(2, value))
        self.send(kind, message)


class Pairs(Agent):
    """Gives two points as one batch, and begins it with the first. Writes to the file PAIRS_LOG whenever it is asked for
    its state in between."""

    number = 0

    def info(self):
        return field(2, 1)

    def snapshot(self):
        if self.number % 2:
            with open(os.environ["PAIRS_LOG"], "a") as log:
                log.write("open\n")
        return str(self.number).encode()

    def restore(self, snapshot):
        self.number = int(snapshot)

    def data(self, kind, message):
        self.number += 1
        if self.number % 2:
            self.send(BEGIN, field(1, b"pairs"))
        self.send(POINT, message)
        if self.number % 2 == 0:
            self.send(END, field(1, b"pairs"))


class Average(Agent):
    """Gives the mean of the last values of a field, for each group."""

    def info(self):
        options = {b"field": b"\3", b"size": b"\1"}
        return b"".join(field(3, field(1, name) + field(2, field(1, types))) for name, types in options.items())

    def init(self, message):
        options = {}
        for number, value in fields(message):
            if number == 1:
                option = dict(fields(value))
                options[option[1]] = dict(fields(option[2]))
        if b"size" not in options:
            return self.send(INIT, field(2, b"set the number of values with .size()"))
        self.name, self.size = options[b"field"][5], options[b"size"][3]
        self.values = {}
        self.send(INIT, field(1, 1))

    def snapshot(self):
        return json.dumps(self.values).encode()

    def restore(self, snapshot):
        self.values = json.loads(snapshot)

    def data(self, kind, message):
        group, value = "", None
        for number, part in fields(message):
            if number == 5:
                group = part.decode()
            elif number == 8:
                entry = dict(fields(part))
                value = struct.unpack("<d", entry[2])[0] if entry[1] == self.name else value
        values = self.values.get(group, []) + [value]
        self.values[group] = values[-self.size :]
        mean = sum(self.values[group]) / len(self.values[group])
        self.send(kind, message + field(8, field(1, b"mean") + varint(2 << 3 | 1) + struct.pack("<d", mean)))


class Forget(Number):
    """Does on a request for a snapshot what Kapacitor's library for Python does when the agent fails."""

    def snapshot(self):
        self.send(ERROR, field(1, b"no snapshots here"))
        sys.exit(1)


def main(kind, path=None):
    agent = globals()[kind.capitalize()]
    if path is None:
        return agent(sys.stdin.buffer, sys.stdout.buffer).run()
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(path)
        listener.listen()
        while True:
            connection, _ = listener.accept()
            with connection, connection.makefile("rb") as reader, connection.makefile("wb") as writer:
                agent(reader, writer).run()


main(*sys.argv[1:])
