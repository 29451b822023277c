"""Just enough HTTP/1.1 for load. A generator shares its cores with the server, so it must be cheap."""

import asyncio
import json
import time
from collections import defaultdict
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager


async def read_message(reader: asyncio.StreamReader) -> tuple[bytes, bytes]:
    """Returns the first line and the body of a request or response."""
    first_line, *lines = (await reader.readuntil(b"\r\n\r\n")).split(b"\r\n")
    headers = {name: value.strip() for name, _, value in (line.lower().partition(b":") for line in lines)}
    if headers.get(b"transfer-encoding") != b"chunked":
        return first_line, await reader.readexactly(int(headers.get(b"content-length", 0)))
    chunks = []
    while size := int(await reader.readline(), 16):
        chunks.append((await reader.readexactly(size + 2))[:-2])
    await reader.readline()
    return first_line, b"".join(chunks)


class Connection:
    """A persistent connection, opened on first use and again after an error."""

    def __init__(self, host: str, port: int) -> None:
        self.host, self.port = host, port
        self.streams: tuple[asyncio.StreamReader, asyncio.StreamWriter] | None = None

    async def request(self, method: str, path: str, body: bytes = b"", headers: str = "") -> tuple[int, bytes]:
        """Returns the status and the body. Status 0 is a failure of the connection, with its description.

        Each line of `headers` ends with CRLF.
        """
        try:
            self.streams = self.streams or await asyncio.open_connection(self.host, self.port)
            reader, writer = self.streams
            head = f"{method} {path} HTTP/1.1\r\nHost: {self.host}\r\n{headers}Content-Length: {len(body)}\r\n\r\n"
            writer.write(head.encode() + body)
            status_line, response = await read_message(reader)
        except (OSError, asyncio.IncompleteReadError) as error:
            self.close()
            return 0, str(error).encode()
        return int(status_line.split()[1]), response

    def close(self) -> None:
        if self.streams:
            self.streams[1].close()
        self.streams = None


class Webhook:
    """Records when alerts arrive. A redelivered event counts once."""

    def __init__(self) -> None:
        self.url = ""
        # Alert id -> time of the event -> monotonic time of its first arrival.
        self.arrivals: dict[str, dict[str, float]] = defaultdict(dict)
        self.events = 0

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            while True:
                event = json.loads((await read_message(reader))[1])
                if event["time"] not in self.arrivals[event["id"]]:
                    self.arrivals[event["id"]][event["time"]] = time.monotonic()
                    self.events += 1
                writer.write(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")
        except (OSError, asyncio.IncompleteReadError, asyncio.CancelledError):
            writer.close()


@asynccontextmanager
async def listening_webhook() -> AsyncIterator[Webhook]:
    webhook = Webhook()
    server = await asyncio.start_server(webhook.serve, "127.0.0.1", 0, backlog=1024)
    webhook.url = f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}/"
    try:
        yield webhook
    finally:
        server.close()
