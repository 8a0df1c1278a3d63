# tests/interop/clients/with_hyper.py: prints the one value of a query, as Tableau's engine finds it.
import sys

from tableauhyperapi import Connection, HyperProcess, Telemetry

with (
    HyperProcess(Telemetry.DO_NOT_SEND_USAGE_DATA_TO_TABLEAU, parameters={"log_config": ""}) as hyper,
    Connection(hyper.endpoint) as connection,
):
    print(connection.execute_scalar_query(sys.argv[1]))
