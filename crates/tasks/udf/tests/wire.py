"""The encoding of the messages between the server and agents."""


def varint(number):
    number &= (1 << 64) - 1
    out = bytearray()
    while number >= 0x80:
        out.append(number & 0x7F | 0x80)
        number >>= 7
    return bytes(out) + bytes([number])


def read_varint(read):
    number, shift = 0, 0
    while byte := read(1):
        number |= (byte[0] & 0x7F) << shift
        shift += 7
        if byte[0] < 0x80:
            return number
    return None


def field(number, value):
    if isinstance(value, int):
        return varint(number << 3) + varint(value)
    return varint(number << 3 | 2) + varint(len(value)) + value


def fields(message):
    """The fields of a message in their order: number and value."""
    at = 0

    def read(size):
        nonlocal at
        at += size
        return message[at - size : at]

    while (key := read_varint(read)) is not None:
        size = {0: None, 1: 8, 5: 4}.get(key & 7) if key & 7 != 2 else read_varint(read)
        yield key >> 3, read_varint(read) if size is None else read(size)
