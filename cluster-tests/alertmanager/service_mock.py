"""A mock of all notification services on loopback: HTTP, a proxy for services with fixed HTTPS addresses, and SMTP."""

import email
import email.policy
import json
import socketserver
import ssl
import subprocess
import threading
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from typing import Any
from urllib.parse import parse_qsl, urlsplit

Request = dict[str, Any]

# What differs between any two clients.
TRANSPORT_HEADERS = {"accept", "accept-encoding", "connection", "content-length", "host", "user-agent", "x-farad-outbound"}
TRANSPORT_MAIL_HEADERS = {"content-transfer-encoding", "content-type", "date", "message-id", "mime-version"}

PUBLISHED = b"<PublishResponse><PublishResult><MessageId>1</MessageId></PublishResult></PublishResponse>"
SUCCESS = {
    "ok": True,
    "success": True,
    "errcode": 0,
    "status": 1,
    "access_token": "issued",
    "token_type": "Bearer",
    "channel": "C1",
    "ts": "1.2",
    "result": {"message_id": 1, "chat": {"id": 1}},
}


def parse_body(content_type: str, raw: bytes) -> Any:
    if "x-www-form-urlencoded" in content_type:
        return dict(parse_qsl(raw.decode()))
    return json.loads(raw) if raw else {}


class Listener(socketserver.ThreadingTCPServer):
    daemon_threads = True
    request_queue_size = 128
    mock: "Mock"


class Web(BaseHTTPRequestHandler):
    server: Listener

    def do_CONNECT(self) -> None:
        """Serves the tunnel itself, and connects to nothing."""
        self.send_response(200)
        self.end_headers()
        with self.server.mock.tls.wrap_socket(self.connection, server_side=True) as tunnel:
            Web(tunnel, self.client_address, self.server)

    def do_POST(self) -> None:
        raw = self.rfile.read(int(self.headers.get("Content-Length") or 0))
        url, content_type = urlsplit(self.path), self.headers.get("Content-Type", "")
        headers = {name.lower(): value for name, value in self.headers.items() if name.lower() not in TRANSPORT_HEADERS}
        headers["content-type"] = content_type.split(";")[0] if raw else ""
        request = {
            "method": self.command,
            "path": url.path,
            "query": dict(parse_qsl(url.query)),
            "headers": headers,
            "body": parse_body(content_type, raw),
        }
        response = self.server.mock.respond(request)
        self.server.mock.requests.append(request)
        self.send_response(200)
        self.send_header("Content-Type", "text/xml" if response == PUBLISHED else "application/json")
        self.send_header("Content-Length", str(len(response)))
        self.end_headers()
        self.wfile.write(response)

    do_GET = do_PUT = do_POST  # noqa: N815

    def log_message(self, *_: Any) -> None:
        pass


class Smtp(socketserver.StreamRequestHandler):
    server: Listener

    def handle(self) -> None:
        envelope: list[str] = []
        self.wfile.write(b"220 mock\r\n")
        for line in self.rfile:
            verb = line[:4].upper()
            if verb in (b"MAIL", b"RCPT"):
                envelope.append(line.decode().split("<")[1].split(">")[0])
            elif verb == b"DATA":
                self.wfile.write(b"354 go on\r\n")
                self.receive(envelope)
                envelope = []
            self.wfile.write(b"221 bye\r\n" if verb == b"QUIT" else b"250 ok\r\n")

    def receive(self, envelope: list[str]) -> None:
        data = b""
        while (line := self.rfile.readline()) not in (b".\r\n", b""):
            data += line.removeprefix(b".")
        mail = email.message_from_bytes(data, policy=email.policy.default)
        headers = {name.lower(): str(value) for name, value in mail.items() if name.lower() not in TRANSPORT_MAIL_HEADERS}
        parts = {part.get_content_subtype(): part.get_content() for part in mail.walk() if not part.is_multipart()}
        path = "/" + envelope[1].split("@")[0]
        self.server.mock.requests.append({"path": path, "envelope": envelope, "headers": headers, "body": parts})


class Mock:
    """Accepts every notification, and records it in `requests`."""

    def __init__(self, directory: Path) -> None:
        self.requests: list[Request] = []
        self.jira_sites: set[str] = set()
        key, certificate = directory / "mock.key", directory / "mock.pem"
        command = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]
        subprocess.run([*command, "-subj", "/CN=mock", "-keyout", key, "-out", certificate], check=True, capture_output=True)
        self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.tls.load_cert_chain(certificate, key)
        self.listeners = [Listener(("127.0.0.1", 0), handler) for handler in (Web, Smtp)]
        self.http, self.smtp = (f"127.0.0.1:{listener.server_address[1]}" for listener in self.listeners)
        for listener in self.listeners:
            listener.mock = self
            threading.Thread(target=listener.serve_forever, daemon=True).start()

    def respond(self, request: Request) -> bytes:
        if request["body"].get("Action") == "Publish":
            return PUBLISHED
        site, is_jira, resource = request["path"].partition("/rest/api/")
        return json.dumps(self.jira(site, resource) if is_jira else SUCCESS).encode()

    def jira(self, site: str, resource: str) -> dict[str, Any]:
        """Each site can have one issue, which stays open."""
        if resource.endswith("/issue"):
            self.jira_sites.add(site)
        issue = {"key": "OPS-1", "fields": {"status": {"name": "Open", "statusCategory": {"key": "new"}}}}
        transitions = [{"id": "5", "name": "Done"}, {"id": "6", "name": "Reopen"}]
        return {"key": "OPS-1", "issues": [issue] if site in self.jira_sites else [], "transitions": transitions}

    def close(self) -> None:
        for listener in self.listeners:
            listener.shutdown()
            listener.server_close()
