# tests/interop/http_api.py: a client of /api/v1 and of its event streams.
"""Shared by the tests of the admin listener."""

import base64
import http.client
import json
import typing

from harness import Broker, check_equal, command


class Api:
    """One node's API as a client sees it."""

    def __init__(self, port: int, user: str = "", password: str = "", source: str = "127.0.0.1") -> None:
        self.port = port
        self.source = source
        self.headers: dict[str, str] = {}
        if user:
            secret = base64.b64encode(f"{user}:{password}".encode()).decode()
            self.headers["Authorization"] = f"Basic {secret}"

    def connect(self) -> http.client.HTTPConnection:
        return http.client.HTTPConnection("127.0.0.1", self.port, timeout=60, source_address=(self.source, 0))

    def ask(
        self, method: str, path: str, body: typing.Any = None, **headers: str
    ) -> tuple[int, typing.Any, dict[str, str]]:
        """Status, JSON and headers."""
        connection = self.connect()
        text = None if body is None else body if isinstance(body, (str, bytes)) else json.dumps(body)
        named = {name.replace("_", "-"): value for name, value in headers.items()}
        connection.request(method, f"/api/v1{path}", text, {**self.headers, **named})
        answer = connection.getresponse()
        content = answer.read().decode()
        connection.close()
        found = {name.lower(): value for name, value in answer.getheaders()}
        is_json = found.get("content-type") == "application/json"
        return answer.status, json.loads(content) if is_json else content, found

    def get(self, path: str, status: int = 200, **headers: str) -> typing.Any:
        found, content, _ = self.ask("GET", path, **headers)
        check_equal(found, status, f"status of {path} ({content})")
        return content


class Stream:
    """Server-Sent Events of one request."""

    def __init__(self, api: Api, path: str, **headers: str) -> None:
        self.connection = api.connect()
        named = {name.replace("_", "-"): value for name, value in headers.items()}
        self.connection.request("GET", f"/api/v1{path}", headers={**api.headers, **named})
        self.answer = self.connection.getresponse()
        self.status = self.answer.status
        self.last_id = ""

    def event(self) -> tuple[str, typing.Any]:
        """The next name and data; empty names at the end."""
        name, data = "", None
        while line := self.answer.readline().decode():
            field, _, value = line.rstrip("\n").partition(": ")
            if field == "id":
                self.last_id = value
            elif field == "event":
                name = value
            elif field == "data":
                data = json.loads(value)
            elif not field and name:
                return name, data
        return "", None

    def values(self, count: int) -> list[str]:
        found = []
        for _ in range(count):
            name, record = self.event()
            check_equal(name, "record", f"event after {len(found)} records")
            found.append(record["value"])
        return found

    def close(self) -> None:
        self.answer.close()
        self.connection.close()


def children(node: Broker) -> list[str]:
    """Command lines of the processes that the node has started."""
    listed = command(["ps", "--ppid", node.process.pid, "-o", "args="], code=None)[1]
    return [line for line in listed.splitlines() if line.strip()]
