#!/usr/bin/env python3
# tests/interop/0197_company_stores.py: uploads in parts, gs://, renewed keys, an old libcurl, and a hanging share.
"""All servers are on loopback. Programs get no variable and no profile of the developer's clouds."""

import hashlib
import importlib
import os
import threading
import urllib.parse
from xml.sax.saxutils import escape

import object_stores
import tiered
from certificates import Certificate
from harness import check, check_equal, check_in, command, main, wait_for
from store_mocks import Mock

stores = importlib.import_module("0135_object_stores")

SEGMENT_BYTES = 70 << 20
RECORD = 500_000


def fill_a_segment(cluster):
    tiered.create(cluster, "big", **{"segment.bytes": SEGMENT_BYTES})
    values = "".join(os.urandom(RECORD // 2).hex() + "\n" for _ in range(SEGMENT_BYTES // RECORD + 3))
    cluster.run("produce", "big", stdin=values)
    return values


def open_uploads(store):
    return object_stores.texts(store.expect((200,), "GET", "", {"uploads": ""}), "UploadId")


def upload_in_parts(world, store, is_second_part):
    """The connection of one part breaks. Returns the bytes that the broker sent."""
    broken, sizes = [], []

    def respond(request):
        sizes.append(len(request.body))
        lost = is_second_part(request) and not broken
        response = None if lost else request.forward(store.port)
        broken.extend([True] * lost)
        request.body = b""
        return response

    endpoint = Mock(world, respond).url + store.endpoint.removeprefix(store.address)
    cluster = tiered.start(world, store, url=store.url(tiered.PREFIX, endpoint))
    values = fill_a_segment(cluster)
    check(tiered.wait_until_tiered(cluster, "big") > 0, "no segment was uploaded")
    read = cluster.run("consume", "big", "--from", "earliest", "-n", values.count("\n"), "-f", "%s\n")
    check(read == values, "the records differ")
    check(broken and max(sizes) == 32 << 20, f"the largest request has {max(sizes)} bytes")
    check(sum(sizes) < SEGMENT_BYTES + (33 << 20), "more than the broken part was sent again")


def test_s3_gets_a_large_segment_in_parts(world):
    world.only_millrace()
    store = object_stores.minio(world)
    upload_in_parts(world, store, lambda request: "partNumber=2" in request.target)
    check_equal(open_uploads(store), [], "open uploads")


def test_a_stop_aborts_an_upload_in_parts(world):
    world.only_millrace()
    store, reached, released = object_stores.minio(world), threading.Event(), threading.Event()
    world.at_end(released.set)

    def respond(request):
        if "partNumber=2" not in request.target:
            return request.forward(store.port)
        reached.set()
        released.wait()
        return None

    cluster = tiered.start(world, store, url=store.url(tiered.PREFIX, Mock(world, respond).url))
    fill_a_segment(cluster)
    wait_for(reached.is_set, "the second part")
    check_equal(len(open_uploads(store)), 1, "open uploads")
    cluster.node(1).stop()
    check_equal(open_uploads(store), [], "open uploads after the stop")


def test_azure_gets_a_large_segment_in_blocks(world):
    world.only_millrace()
    blocks = []

    def is_second_part(request):
        blocks.extend([True] * ("blockid=" in request.target))
        return len(blocks) == 2

    upload_in_parts(world, object_stores.azurite(world), is_second_part)


class GoogleMock:
    """Cloud Storage's XML API. As there, a PUT ignores If-None-Match."""

    def __init__(self, world):
        self.objects, self.generation = {}, 0
        authority = Certificate(world, "authority")
        self.query = (
            f"endpoint={Mock(world, self.respond, Certificate(world, 'google', authority)).url}&ca={authority.crt}"
        )
        self.metadata = Mock(world, self.respond).url.removeprefix("http://")

    def respond(self, request):
        if request.path == "/computeMetadata/v1/instance/service-accounts/default/token":
            return 200, '{"access_token": "pass", "expires_in": 3600}'
        if request.headers["Authorization"] != "Bearer pass":
            return 401, "<Error><Code>AuthenticationRequired</Code></Error>"
        key = urllib.parse.unquote(request.path).removeprefix("/lake").removeprefix("/")
        if not key:
            return 200, self.listing(request.fields)
        generation, content = self.objects.get(key, (0, None))
        if request.headers.get("x-goog-if-generation-match", str(generation)) != str(generation):
            return 412, "<Error><Code>PreconditionFailed</Code></Error>"
        if request.method == "PUT":
            self.generation += 1
            self.objects[key] = generation, content = self.generation, request.body
        elif content is None:
            return 404, "<Error><Code>NoSuchKey</Code></Error>"
        headers = {"etag": f'"{hashlib.sha256(content).hexdigest()}"', "x-goog-generation": str(generation)}
        headers["last-modified"] = "Thu, 01 Jan 2026 00:00:00 GMT"
        if request.method == "DELETE":
            del self.objects[key]
            return 204, ""
        if request.headers["Range"] and content:
            first, _, last = request.headers["Range"].removeprefix("bytes=").partition("-")
            part = content[int(first) : int(last or len(content)) + 1]
            headers["content-range"] = f"bytes {first}-{int(first) + len(part) - 1}/{len(content)}"
            return 206, part, headers
        return 200, content if request.method == "GET" else "", headers

    def listing(self, query):
        after = query.get("start-after") or query.get("marker", "")
        entries = "".join(
            f"<Contents><Key>{escape(key)}</Key><Size>{len(content)}</Size>"
            "<LastModified>2026-01-01T00:00:00Z</LastModified></Contents>"
            for key, (_, content) in sorted(self.objects.items())
            if key.startswith(query.get("prefix", "")) and key > after
        )
        return f"<ListBucketResult><IsTruncated>false</IsTruncated>{entries}</ListBucketResult>"


def test_a_table_and_a_tier_in_google_cloud_storage(world):
    google, copy = GoogleMock(world), object_stores.directory(world)
    copy.environment = {"GCE_METADATA_HOST": google.metadata}
    tier, tables = (f"gs://lake/{name}?auth=instance&{google.query}" for name in ("tier", "tables"))
    stores.store_check(world, tier, copy.environment)
    cluster = tiered.start(world, copy, url=tier, table_url=tables)
    tiered.create(cluster, "t", **{"table.enable": "true", "table.commit.interval.ms": 200})
    end = tiered.write(cluster, "t", 2)
    tiered.wait_until_tiered(cluster, "t")
    tiered.check_records(cluster, "t")
    wait_for(lambda: cluster.items("table", "status")[0]["rows"] == end, "the rows")
    check_in("tables/t/_delta_log/00000000000000000000.json", google.objects, "the objects")


def test_a_renewed_key_needs_no_restart(world):
    world.only_millrace()
    store, file = object_stores.minio(world), world.folder / "credentials"
    file.write_text("AWS_ACCESS_KEY_ID=testkey\nAWS_SECRET_ACCESS_KEY=the-old-secret\n")
    cluster = tiered.start(world, store, url=f"{store.url(tiered.PREFIX)}&credentials={file}")
    tiered.create(cluster, "t")
    tiered.write(cluster, "t", 2)
    log = cluster.node(1).log
    wait_for(lambda: "SignatureDoesNotMatch" in log.read_text(), "the store's error in the log")
    check_in("(request id ", log.read_text())
    file.write_text("".join(f"export {name}={value}\n" for name, value in store.environment.items()))
    tiered.wait_until_tiered(cluster, "t")
    check("the-old-secret" not in log.read_text(), "a secret is in the log")
    check(log.read_text().count("SignatureDoesNotMatch") < 10, f"the log repeats the error:\n{log.read_text()}")


def test_the_libcurl_of_rhel_9(world):
    world.only_millrace()
    old = {"LD_LIBRARY_PATH": object_stores.old_libcurl()}
    authority = Certificate(world, "authority")
    server = Certificate(world, "azurite", authority)
    azure = object_stores.Azurite(world, tls=(server.crt, server.key, authority.crt)).start()
    stores.store_check(world, azure.url("kafka"), azure.environment | old)
    check_in("ca=FILE", stores.store_check(world, azure.url().partition("&ca=")[0], azure.environment | old, 1)[1])
    mock = Mock(world, lambda _: (403, ""))
    words = [world.millrace, "store", "check", f"s3://b?endpoint={mock.url}"]
    variables = {"AWS_ACCESS_KEY_ID": "a", "AWS_SECRET_ACCESS_KEY": "b", "LD_DEBUG": "libs", **old}
    loaded = command(words, env=stores.isolated(variables), code=None)[2]
    check_in(f"calling init: {old['LD_LIBRARY_PATH']}/libcurl.so.4", loaded)
    check(mock.requests[0].headers["User-Agent"].startswith("Millrace/"), "the client does not name itself")


HANGING_SHARE = r"""
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>
static void hang(const char* path) {
    if (!strstr(path, SHARE) || access("away", F_OK) != 0) return;
    write(2, "HANGS\n", 6);
    for (;;) pause();
}
int open(const char* path, int flags, int mode) { hang(path); return syscall(SYS_openat, -100, path, flags, mode); }
int stat(const char* path, void* facts) { hang(path); return syscall(SYS_newfstatat, -100, path, facts, 0); }
"""


def test_a_node_stops_and_starts_while_its_share_hangs(world):
    """Preloaded calls never return, as on a hard NFS mount whose server is away."""
    store = object_stores.directory(world)
    cluster = tiered.start(world, store)
    tiered.create(cluster, "t")
    source, library = world.folder / "hang.c", world.folder / "hang.so"
    source.write_text(HANGING_SHARE)
    command(["cc", "-shared", "-fPIC", "-w", f'-DSHARE="{store.path}"', "-o", library, source])

    def preload():
        os.putenv("LD_PRELOAD", str(library))

    node = cluster.node(1).stop()
    node.start(limits=preload)
    (node.directory / "away").touch()
    tiered.write(cluster, "t", 1)
    wait_for(lambda: "HANGS" in node.log.read_text(), "an upload to hang")
    node.stop()
    command([world.millrace, "config", "check", node.config], cwd=node.directory, preexec_fn=preload)
    node.start(limits=preload).kill().start()
    tiered.wait_until_tiered(cluster, "t")
    tiered.check_records(cluster, "t")


if __name__ == "__main__":
    main()
