#!/usr/bin/env python3
# tests/interop/fetch_programs.py: installs what the tests of tables, schemas and tiered storage use.
"""`dev test` runs it during the build, so that no download counts against the time of a test."""

import contextlib

import harness
import object_stores
import schema_registries
import table_readers
import tiered_kafka

if __name__ == "__main__":
    for install in (
        object_stores.azurite_program,
        object_stores.minio_program,
        table_readers.python,
        schema_registries.serializers_python,
        tiered_kafka.plugin_jars,
    ):
        with contextlib.suppress(harness.Skipped):  # the tests that need it report the skip
            install()
