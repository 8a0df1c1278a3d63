# tests/demo/totals_query.py: the demo's query. deltalake opens the table, and DuckDB adds it up.
"""Usage: totals_query.py TABLE_URL STORAGE_OPTIONS_JSON SQL. Prints the rows as JSON."""

import json
import os
import sys

import deltalake
import duckdb

database = duckdb.connect(config={"autoinstall_known_extensions": "false"})
database.register(
    "trips", deltalake.DeltaTable(sys.argv[1], storage_options=json.loads(sys.argv[2])).to_pyarrow_table()
)
print(json.dumps(database.sql(sys.argv[3]).fetchall()), flush=True)
os._exit(0)  # deltalake's threads can abort the interpreter's shutdown
