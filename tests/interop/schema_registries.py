# tests/interop/schema_registries.py: a REST client, and the programs of others that judge the registry.
"""confluent-kafka comes from PyPI. Karapace has no package there, so a test needs its source."""

import base64
import json
import os
import pathlib
import sys
import urllib.error
import urllib.request

from harness import check_equal, command
from object_stores import installed

SERIALIZERS = ("confluent-kafka[avro,json,protobuf,schemaregistry]==2.16.1",)
# What Karapace 3.15.0 pins. Apache's avro stands in for Aiven's fork of it.
KARAPACE_NEEDS = (
    "accept-types==0.4.1",
    "aiohttp==3.9.5",
    "aiokafka==0.10.0",
    "avro==1.11.3",
    "cachetools==5.3.3",
    "confluent-kafka==2.4.0",
    "isodate==0.6.1",
    "jsonschema==4.22.0",
    "networkx==3.1",
    "prometheus-client==0.20.0",
    "protobuf==3.20.3",
    "pyjwt==2.8.0",
    "python-dateutil==2.9.0.post0",
    "tenacity==8.3.0",
    "typing-extensions==4.12.1",
    "watchfiles==0.22.0",
    "yarl==1.9.4",
)


def python_with(name, packages):
    def install(folder):
        command([sys.executable, "-m", "venv", "--clear", folder / "venv"], timeout=400)
        command([folder / "venv/bin/pip", "install", "-q", "--no-compile", *packages], timeout=900)

    return installed(name, install) / "venv/bin/python3"


def serializers_python():
    return python_with("schema-serializers-1", SERIALIZERS)


def karapace_python():
    return python_with("karapace-needs-1", KARAPACE_NEEDS)


def karapace_source():
    """A checkout of github.com/Aiven-Open/karapace at the tag 3.15.0, or None."""
    folder = os.environ.get("MILLRACE_KARAPACE")
    return pathlib.Path(folder) if folder else None


class Rest:
    def __init__(self, port, user_info=None):
        self.url = f"http://127.0.0.1:{port}"
        self.headers = {"Content-Type": "application/vnd.schemaregistry.v1+json"}
        if user_info:
            self.headers["Authorization"] = "Basic " + base64.b64encode(user_info.encode()).decode()

    def ask(self, method, path, body=None):
        """The status and the JSON of the response."""
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(self.url + path, data, self.headers, method=method)
        try:
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=60) as response:
                return response.status, json.load(response)
        except urllib.error.HTTPError as error:
            return error.code, json.load(error)

    def ok(self, method, path, body=None):
        status, answer = self.ask(method, path, body)
        check_equal(status, 200, f"{method} {path}: {answer}")
        return answer

    def get(self, path):
        return self.ok("GET", path)

    def error(self, method, path, body=None):
        """The error code."""
        status, answer = self.ask(method, path, body)
        check_equal(str(answer.get("error_code"))[:3] if status != 200 else answer, str(status), f"{method} {path}")
        return answer["error_code"]

    def register(self, subject, schema, **more):
        text = schema if isinstance(schema, str) else json.dumps(schema)
        return self.ok("POST", f"/subjects/{subject}/versions", {"schema": text, **more})["id"]


def record(*fields, name="Order"):
    """An Avro record. A field is a name, which is then a required long, or its whole description."""
    return {
        "type": "record",
        "name": name,
        "fields": [{"name": field, "type": "long"} if isinstance(field, str) else field for field in fields],
    }


def optional(name):
    return {"name": name, "type": ["null", "string"], "default": None}
