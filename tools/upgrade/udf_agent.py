"""A user-defined function that numbers the points of each group in the field "seen". The counts are its snapshot.

It speaks proto/proto/udf.proto on standard input and output, without a protobuf library.
"""

import io
import json
import sys
from typing import BinaryIO

# Field numbers. Requests and responses of one kind share theirs.
INFO, INIT, KEEPALIVE, SNAPSHOT, RESTORE, POINT = 1, 2, 3, 4, 5, 17
POINT_GROUP, POINT_INT_FIELDS = 5, 9


def varint(value: int) -> bytes:
    return bytes([value]) if value < 0x80 else bytes([value & 0x7F | 0x80]) + varint(value >> 7)


def read_varint(source: BinaryIO) -> int:
    byte = source.read(1)
    if not byte:
        raise EOFError
    return byte[0] if byte[0] < 0x80 else byte[0] & 0x7F | read_varint(source) << 7


def integer_field(number: int, value: int) -> bytes:
    return varint(number << 3) + varint(value)


def bytes_field(number: int, value: bytes) -> bytes:
    return varint(number << 3 | 2) + varint(len(value)) + value


def bytes_fields(message: bytes) -> dict[int, bytes]:
    """The length-delimited fields of a message whose other fields are all varints."""
    source, fields = io.BytesIO(message), {}
    while source.tell() < len(message):
        tag, value = read_varint(source), read_varint(source)
        if tag & 7 == 2:
            fields[tag >> 3] = source.read(value)
    return fields


def respond(kind: int, request: bytes, counts: dict[str, int]) -> bytes:
    if kind == POINT:
        group = bytes_fields(request).get(POINT_GROUP, b"").decode()
        counts[group] = counts.get(group, 0) + 1
        return request + bytes_field(POINT_INT_FIELDS, bytes_field(1, b"seen") + integer_field(2, counts[group]))
    if kind == SNAPSHOT:
        return bytes_field(1, json.dumps(counts).encode())
    if kind == RESTORE:
        counts.update(json.loads(bytes_fields(request)[1]))
    success = integer_field(1, 1)
    return {INFO: b"", INIT: success, RESTORE: success, KEEPALIVE: request}[kind]


def main() -> None:
    counts: dict[str, int] = {}
    while True:
        try:
            length = read_varint(sys.stdin.buffer)
        except EOFError:
            return
        for kind, request in bytes_fields(sys.stdin.buffer.read(length)).items():
            response = bytes_field(kind, respond(kind, request, counts))
            sys.stdout.buffer.write(varint(len(response)) + response)
            sys.stdout.buffer.flush()


if __name__ == "__main__":
    main()
