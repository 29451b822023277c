"""A webhook for the `post` handler, which pods can reach."""

import json
import threading
from contextlib import ExitStack
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from .control_plane import NODE_ADDRESS


class Receiver:
    def __init__(self, stack: ExitStack) -> None:
        # By idempotency key, so that a repeated delivery counts once.
        self.messages: dict[str, str] = {}
        messages = self.messages

        class Handler(BaseHTTPRequestHandler):
            def log_message(self, *_: object) -> None:
                pass

            def do_POST(self) -> None:
                alert = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
                messages[self.headers["Idempotency-Key"]] = alert["message"]
                self.send_response(200)
                self.end_headers()

        server = stack.enter_context(ThreadingHTTPServer((NODE_ADDRESS, 0), Handler))
        threading.Thread(target=server.serve_forever, daemon=True).start()
        stack.callback(server.shutdown)
        self.url = f"http://{NODE_ADDRESS}:{server.server_port}/"
