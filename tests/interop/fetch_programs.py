#!/usr/bin/env python3
# tests/interop/fetch_programs.py: installs the clients and servers that the tests use; with --long, for `dev long` too.
"""`dev test` runs it during the build, so that no download counts against the time of a test."""

import contextlib
import sys

import console_browser
import control_plane
import harness
import object_stores
import openid_provider
import schema_registries
import table_readers
import tiered_kafka


def kafka():
    harness.command([harness.KAFKA, "streams-libs"], timeout=3 * harness.FETCH_SECONDS)


if __name__ == "__main__":
    for install in (
        kafka,
        console_browser.python_packages,
        control_plane.install_programs,
        object_stores.azurite_program,
        object_stores.minio_program,
        object_stores.old_libcurl,
        openid_provider.library,
        table_readers.python,
        schema_registries.serializers_python,
        *([tiered_kafka.plugin_jars] if "--long" in sys.argv else []),
    ):
        with contextlib.suppress(harness.Skipped):  # the tests that need it report the skip
            install()
