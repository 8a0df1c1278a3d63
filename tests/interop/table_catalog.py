# tests/interop/table_catalog.py: a node's Iceberg REST catalog, as pyiceberg, DuckDB and plain HTTP see it.
"""Catalog(port).query("select count(*) n from lake.kafka.orders") returns [{"n": 3}]."""

import base64
import http.client
import json
from typing import Any

from harness import wait_for
from table_readers import SECONDS, helper

CLIENTS = ("pyiceberg", "duckdb")
TABLES = "/v1/namespaces/kafka/tables"


class Catalog:
    """`port` is that of admin.listeners. A `store` of object_stores.py gives the readers its credentials."""

    def __init__(self, port: int, user: str = "", password: str = "", store: Any = None) -> None:
        self.port, self.uri, self.store = port, f"http://127.0.0.1:{port}/iceberg", store
        self.token = base64.b64encode(f"{user}:{password}".encode()).decode() if user else None

    def ask(self, method: str, path: str, body: str | None = None, **headers: str) -> tuple[int, Any]:
        """The status and the JSON of a path below /iceberg."""
        login = {"Authorization": f"Bearer {self.token}"} if self.token else {}
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=60)
        connection.request(method, f"/iceberg{path}", body, login | headers)
        response = connection.getresponse()
        content = response.read()
        connection.close()
        return response.status, json.loads(content) if content else None

    def run(self, action: str, **arguments: Any) -> Any:
        """A function catalog_ACTION of clients/with_table_readers.py."""
        options = {"delta": {}, "iceberg": {}}
        if self.store:
            options = {"delta": self.store.delta_options, "iceberg": self.store.iceberg_options}
        return helper()(f"catalog_{action}", catalog={"uri": self.uri, "token": self.token, **options}, **arguments)

    def tables(self, client: str) -> Any:
        return self.run("tables", client=client)

    def rows(self, client: str, table: str) -> Any:
        """Ordered by partition and offset, in the form of Table.rows()."""
        return self.run("rows", client=client, table=table)

    def query(self, sql: str) -> Any:
        """By DuckDB, which has the catalog as `lake`. Each row is a dict."""
        return self.run("query", sql=sql)

    def wait_for_rows(self, table: str, count: int) -> None:
        """Until the catalog's current snapshot has exactly so many."""

        def has_them() -> bool:
            status, loaded = self.ask("GET", f"{TABLES}/{table}")
            snapshots = loaded["metadata"]["snapshots"] if status == 200 else []
            return bool(snapshots) and int(snapshots[-1]["summary"]["total-records"]) == count

        wait_for(has_them, f"{count} rows of {table} in the catalog", SECONDS)
