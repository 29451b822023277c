"""Stands in for cluster DNS and kube-proxy. Both follow the EndpointSlices that the real controller maintains."""

import itertools
import socket
import threading
from collections import defaultdict
from contextlib import suppress
from pathlib import Path
from typing import Any

from .control_plane import NODE_ADDRESS, ControlPlane

Address = tuple[str, int]


class Proxy:
    """Forwards connections to its backends in turn."""

    def __init__(self, address: Address) -> None:
        self.listener, self.turns = socket.create_server(address), itertools.count()
        self.backends: list[Address] = []
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self) -> None:
        with suppress(OSError):
            while True:
                threading.Thread(target=self.serve, args=self.listener.accept()[:1], daemon=True).start()

    def serve(self, client: socket.socket) -> None:
        with client, suppress(OSError):
            if backends := self.backends:
                with socket.create_connection(backends[next(self.turns) % len(backends)], timeout=60) as server:
                    threading.Thread(target=self.copy, args=(client, server), daemon=True).start()
                    self.copy(server, client)

    @staticmethod
    def copy(source: socket.socket, destination: socket.socket) -> None:
        with suppress(OSError):
            while data := source.recv(65536):
                destination.sendall(data)
            destination.shutdown(socket.SHUT_WR)

    def close(self) -> None:
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()


class Services:
    def __init__(self, api: ControlPlane) -> None:
        self.api = api
        self.proxies: dict[Address, Proxy] = {}
        self.hosts_files: dict[str, Path] = {}

    def hosts_file(self, namespace: str) -> Path:
        """The /etc/hosts of the namespace's pods."""
        path = self.hosts_files.setdefault(namespace, self.api.root / f"hosts-{namespace}")
        path.touch()
        return path

    def synchronize(self) -> None:
        slices = defaultdict(list)
        for each in self.api.get("/apis/discovery.k8s.io/v1/endpointslices")["items"]:
            slices[each["metadata"]["namespace"], each["metadata"]["labels"]["kubernetes.io/service-name"]].append(each)
        records, routes = [], {}
        for service in self.api.get("/api/v1/services")["items"]:
            namespace, name, spec = service["metadata"]["namespace"], service["metadata"]["name"], service["spec"]
            if spec["clusterIP"] == "None":
                for endpoint in ready_endpoints(slices[namespace, name]):
                    records += [(endpoint["addresses"][0], f"{endpoint.get('hostname')}.{name}", namespace)]
                    records += [(endpoint["addresses"][0], name, namespace)]
                continue
            records.append((spec["clusterIP"], name, namespace))
            for port in spec["ports"]:
                backends = [(each["addresses"][0], port["targetPort"]) for each in ready_endpoints(slices[namespace, name])]
                routes[spec["clusterIP"], port["port"]] = backends
                if "nodePort" in port:
                    routes[NODE_ADDRESS, port["nodePort"]] = backends
        self.write_hosts(records)
        for address in routes.keys() - self.proxies.keys():
            self.proxies[address] = Proxy(address)
        for address, proxy in self.proxies.items():
            proxy.backends = routes.get(address, [])

    def write_hosts(self, records: list[tuple[str, str, str]]) -> None:
        for own, path in self.hosts_files.items():
            lines = [f"{address} {name}.{namespace} {name if namespace == own else ''}" for address, name, namespace in records]
            text = "\n".join(["127.0.0.1 localhost", *lines, ""])
            # In place, because pods have mounted the file, and without ever emptying it.
            with path.open("r+") as file:
                file.write(text.ljust(path.stat().st_size))

    def close(self) -> None:
        for proxy in self.proxies.values():
            proxy.close()


def ready_endpoints(slices: list[Any]) -> list[Any]:
    return [endpoint for each in slices for endpoint in each["endpoints"] or [] if endpoint["conditions"]["ready"]]
