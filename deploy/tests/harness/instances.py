"""What an EC2 instance sees and moto lacks: instance metadata, lifecycle actions, and the limits of its role.

All other requests go to moto.
"""

import threading
import urllib.error
import urllib.request
from collections import defaultdict
from contextlib import ExitStack
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl
from xml.dom import minidom

from .aws import REGION, Aws

LIFECYCLE_ACTIONS = "CompleteLifecycleAction", "RecordLifecycleActionHeartbeat"


def error(status: int, code: str, message: str) -> tuple[int, str]:
    detail = f"<Error><Code>{code}</Code><Message>{message}</Message></Error>"
    return status, f"<ErrorResponse>{detail}<Errors>{detail}</Errors></ErrorResponse>"


class Gateway:
    """The endpoint of the instances of one group."""

    def __init__(self, stack: ExitStack, aws: Aws, group: str, role: str) -> None:
        self.aws, self.group = aws, group
        self.hooks, self.permitted = aws.hooks(group), aws.permitted_actions(role)
        self.actions: list[str] = []
        # Instances that the group is about to terminate.
        self.terminating: set[str] = set()
        self.abandoned: set[str] = set()
        # By instance, XML elements of moto's responses and their replacement text. moto skips all transient states.
        self.overrides: dict[str, dict[str, str]] = defaultdict(dict)
        gateway = self

        class Handler(BaseHTTPRequestHandler):
            def log_message(self, *_: object) -> None:
                pass

            def respond(self, status: int, body: str) -> None:
                self.send_response(status)
                self.send_header("Content-Length", str(len(body.encode())))
                self.end_headers()
                self.wfile.write(body.encode())

            def do_PUT(self) -> None:
                self.respond(200 if "X-aws-ec2-metadata-token-ttl-seconds" in self.headers else 400, "token")

            def do_GET(self) -> None:
                has_token = self.headers.get("X-aws-ec2-metadata-token") == "token"
                self.respond(*(gateway.metadata(self.path) if has_token else (401, "")))

            def do_POST(self) -> None:
                self.respond(*gateway.call(self.rfile.read(int(self.headers["Content-Length"])), dict(self.headers)))

        server = stack.enter_context(ThreadingHTTPServer(("127.0.0.1", 0), Handler))
        threading.Thread(target=server.serve_forever, daemon=True).start()
        stack.callback(server.shutdown)
        self.url = f"http://127.0.0.1:{server.server_port}"

    def metadata_url(self, instance: str) -> str:
        return f"{self.url}/{instance}/"

    def metadata(self, path: str) -> tuple[int, str]:
        instance, _, key = path.strip("/").partition("/latest/meta-data/")
        value = {
            "instance-id": instance,
            "placement/region": REGION,
            "autoscaling/target-lifecycle-state": "Terminated" if instance in self.terminating else "InService",
        }.get(key)
        return (200, value) if value else (404, "")

    def hold(self, instance: str) -> None:
        """Puts an instance into the wait state of the launch hook."""
        self.overrides[instance]["LifecycleState"] = "Pending:Wait"

    def is_held(self, instance: str) -> bool:
        return "LifecycleState" in self.overrides[instance]

    def call(self, body: bytes, headers: dict[str, str]) -> tuple[int, str]:
        request = dict(parse_qsl(body.decode()))
        action = request["Action"]
        self.actions.append(action)
        if action not in self.permitted:
            return error(403, "UnauthorizedOperation", action)
        if action in LIFECYCLE_ACTIONS:
            return self.lifecycle_action(action, request)
        try:
            with urllib.request.urlopen(urllib.request.Request(self.aws.url, body, headers), timeout=60) as response:
                return 200, self.override(response.read())
        except urllib.error.HTTPError as refusal:
            return refusal.code, refusal.read().decode()

    def lifecycle_action(self, action: str, request: dict[str, str]) -> tuple[int, str]:
        transition = self.hooks.get(request["LifecycleHookName"], {}).get("LifecycleTransition")
        is_launch_hook = request["AutoScalingGroupName"] == self.group and transition == "autoscaling:EC2_INSTANCE_LAUNCHING"
        if not is_launch_hook or not self.is_held(request["InstanceId"]):
            return error(400, "ValidationError", "No active Lifecycle Action found")
        if request.get("LifecycleActionResult") == "CONTINUE":
            del self.overrides[request["InstanceId"]]["LifecycleState"]
        if request.get("LifecycleActionResult") == "ABANDON":
            self.abandoned.add(request["InstanceId"])
        return 200, f"<{action}Response><{action}Result/></{action}Response>"

    def override(self, response: bytes) -> str:
        document = minidom.parseString(response)
        for identifier in document.getElementsByTagName("InstanceId") + document.getElementsByTagName("instanceId"):
            instance, element = "".join(text.toxml() for text in identifier.childNodes), identifier.parentNode
            assert isinstance(element, minidom.Element)
            for name, text in self.overrides[instance].items():
                for child in element.getElementsByTagName(name):
                    child.childNodes[:] = [document.createTextNode(text)]
        return document.toxml()
