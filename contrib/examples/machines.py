#!/usr/bin/env python3
"""Prints each machine with its state and its node, as CSV. Run it as root on a node.

It needs nothing but Python 3.9. The first argument is the socket of clusterd, if it is elsewhere.
"""

import csv
import http.client
import json
import socket
import sys
from typing import Any


class Clusterd(http.client.HTTPConnection):
    """A connection to the API of clusterd on this node."""

    def __init__(self, path: str) -> None:
        super().__init__("clusterd", timeout=30)
        self.path = path

    def connect(self) -> None:
        self.sock = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        self.sock.settimeout(self.timeout)
        self.sock.connect(self.path)

    def call(self, name: str, **request: Any) -> dict[str, Any]:
        """Makes a call that has one answer. docs/reference/api.md lists them."""
        self.request("POST", "/quorate.api.v1.ClusterService/" + name, json.dumps(request), {"Content-Type": "application/json"})
        response = self.getresponse()
        answer: dict[str, Any] = json.load(response)
        if response.status != http.client.OK:
            raise RuntimeError(answer.get("message", response.reason))
        return answer


def main() -> None:
    """Asks for the status, and prints the machines of it."""
    clusterd = Clusterd(sys.argv[1] if len(sys.argv) > 1 else "/run/quorate/clusterd.sock")
    out = csv.writer(sys.stdout, lineterminator="\n")
    out.writerow(["machine", "state", "node"])
    for group in clusterd.call("Status").get("groups", []):
        if group["type"] == "vm":
            out.writerow([group["name"], group["state"], group.get("owner", "")])


if __name__ == "__main__":
    main()
