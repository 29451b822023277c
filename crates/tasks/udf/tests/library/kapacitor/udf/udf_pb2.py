"""The messages of the protocol with the interface that protobuf gives them. They are made of Farad's schema."""

import copy
import pathlib
import re
import struct

from wire import field, fields, varint

SCHEMA = pathlib.Path(__file__).parents[7] / "proto/proto/udf.proto"
# By message and field: whether it is a list, whether it is a map, its type and its number.
MESSAGES = {}
DEFAULTS = {"string": "", "bytes": b"", "double": 0.0, "bool": False}


class Map(dict):
    def __init__(self, kind):
        self.kind = kind

    def __missing__(self, key):
        return self.setdefault(key, default(self.kind))


class Message:
    def __init__(self, kind):
        self.__dict__.update(_kind=kind, _set={})

    def __getattr__(self, name):
        is_list, is_map, kind, _ = MESSAGES[self._kind][name]
        if name in self._set or not (is_list or is_map or kind in MESSAGES):
            return self._set.get(name, default(kind))
        return self._set.setdefault(name, [] if is_list else Map(kind) if is_map else Message(kind))

    def __setattr__(self, name, value):
        assert name in MESSAGES[self._kind], name
        self._set[name] = value

    def CopyFrom(self, other):
        self._set.clear()
        self._set.update(copy.deepcopy(other._set))

    def WhichOneof(self, _group):
        return next(iter(self._set))

    def SerializeToString(self):
        out = b""
        for name, value in self._set.items():
            is_list, is_map, kind, number = MESSAGES[self._kind][name]
            if is_map:
                entries = (field(1, key.encode()) + encode(2, kind, one) for key, one in value.items())
                out += b"".join(field(number, entry) for entry in entries)
            else:
                out += b"".join(encode(number, kind, one) for one in (value if is_list else [value]))
        return out

    def ParseFromString(self, message):
        names = {number: name for name, (_, _, _, number) in MESSAGES[self._kind].items()}
        for number, value in fields(message):
            is_list, is_map, kind, _ = MESSAGES[self._kind][names[number]]
            if is_map:
                entry = dict(fields(value))
                getattr(self, names[number])[entry[1].decode()] = decode(kind, entry.get(2))
            elif is_list:
                getattr(self, names[number]).append(decode(kind, value))
            else:
                self._set[names[number]] = decode(kind, value)


def default(kind):
    return Message(kind) if kind in MESSAGES else DEFAULTS.get(kind, 0)


def encode(number, kind, value):
    if kind == "double":
        return varint(number << 3 | 1) + struct.pack("<d", value)
    if kind in MESSAGES:
        value = value.SerializeToString()
    return field(number, value.encode() if kind == "string" else value)


def decode(kind, value):
    if value is None:
        return default(kind)
    if kind in MESSAGES:
        message = Message(kind)
        message.ParseFromString(value)
        return message
    if kind == "double":
        return struct.unpack("<d", value)[0]
    return value.decode() if kind == "string" else value


def read_schema():
    text = re.sub("//.*", "", SCHEMA.read_text())
    for what, name, body in re.findall(r"(message|enum) (\w+) {((?:[^{}]|{[^{}]*})*)}", text):
        if what == "enum":
            globals().update((key, int(number)) for key, number in re.findall(r"(\w+) = (\d+);", body))
            continue
        found = re.findall(r"(repeated )?(map<string, )?(\w+)>? (\w+) = (\d+);", body)
        MESSAGES[name] = {
            key: (bool(is_list), bool(is_map), kind, int(number)) for is_list, is_map, kind, key, number in found
        }


read_schema()


def Request():
    return Message("Request")


def Response():
    return Message("Response")
