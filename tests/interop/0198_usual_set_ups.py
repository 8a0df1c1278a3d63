#!/usr/bin/env python3
# tests/interop/0198_usual_set_ups.py: versions, `config check`, private authorities, and files as people save them.
"""Set-ups that are common in companies, and rare in a build tree."""

import http.server
import json
import os
import re
import shutil
import ssl
import threading
import urllib.request

import object_stores
from certificates import Certificate
from cluster import PASSWORD, PLAIN, Cluster
from harness import ROOT, check, check_equal, check_in, command, free_ports, main, skip, wait_for
from http_api import Api
from record_fixtures import Record

JAVA_SUITES = ("TLS_AES_256_GCM_SHA384", "TLS_ECDH_RSA_WITH_AES_128_GCM_SHA256", "TLS_EMPTY_RENEGOTIATION_INFO_SCSV")


def test_every_place_names_the_same_version(world):
    world.only_millrace()
    (version,) = re.findall(r"project\(millrace VERSION (\S+)", (ROOT / "CMakeLists.txt").read_text())
    (commit,) = re.findall(rf"^millrace {version} .*, commit (\w+)$", command([world.millrace, "--version"]), re.M)
    check_in(version, command([f"{world.millrace}-table", "--version"]))
    check_in(f"\n## {version}\n", (ROOT / "docs/changelog.md").read_text(), "the changelog")
    check_in(f"millrace_{version}_", (ROOT / "docs/install.md").read_text(), "the page; run dev fmt")
    cluster = Cluster(world, 1)
    check_in(cluster.items("broker", "list")[0]["version"], (f"{version}+{commit}", version))
    check(re.search(f"{version}.*{commit}", cluster.node(1).log.read_text()), "the log lacks the version")
    metrics = urllib.request.urlopen(f"http://127.0.0.1:{cluster.admin_ports[1]}/metrics").read().decode()
    (line,) = re.findall(r"^millrace_build_info.*", metrics, re.M)
    check(f'version="{version}"' in line and f'commit="{commit}"' in line, line)


def test_the_list_of_commands_is_current(world):
    world.only_millrace()
    page = command([world.millrace, "__commands"])
    check_in("| `topic create` |", page)
    check(page == (ROOT / "docs/commands.md").read_text(), "run: millrace __commands > docs/commands.md")


def test_config_check_refuses_what_the_start_refuses(world):
    world.only_millrace()

    def store_in_the_logs(node):
        node.settings["table.url"] = f"file://{node.data}/lake"

    def another_node_id(node):
        node.settings["node.id"] = 2

    def a_foreign_folder(node):
        (node.data / "backup").mkdir()

    def a_missing_truststore(node):
        node.settings["schema.registry.url"] = "https://127.0.0.1:1"
        node.settings["schema.registry.ssl.truststore.location"] = node.directory / "missing"

    def a_file_as_directory(node):
        node.settings["log.dirs"] = node.config

    def the_port_of_a_listener(node):
        node.settings["admin.listeners"] = f"http://{node.server}"

    def a_tiny_worker(node):
        node.settings["table.worker.memory.bytes"] = 1024

    faults = (store_in_the_logs, another_node_id, a_foreign_folder, a_missing_truststore, a_file_as_directory)
    for fault in (*faults, the_port_of_a_listener, a_tiny_worker):
        node = world.broker(name=fault.__name__, started=False).format()
        command([world.millrace, "config", "check", node.config])
        fault(node)
        node.write_config()
        for words in (["config", "check"], ["start"]):
            code, _, errors = command([world.millrace, *words, node.config], code=None)
            check(code != 0 and "fix: " in errors, f"{words} with {fault.__name__}: exit code {code}: {errors}")


def test_config_check_sees_directories_that_root_has_formatted(world):
    world.only_millrace()
    if os.geteuid() != 0:
        skip("running a command as another user needs root")
    node = world.broker(started=False).format()
    program = shutil.copy(world.millrace, world.folder)
    world.folder.chmod(0o755)
    for mode in (0o755, 0o777):
        node.data.chmod(mode)
        for words in (["config", "check"], ["start"]):
            code, out, errors = command([program, *words, node.config], code=None, user=65534)
            check(code != 0, f"{words} with the mode {mode:o}: {out}{errors}")


def test_no_credential_of_a_store_is_printed_or_stored(world):
    world.only_millrace()
    node = world.broker(started=False, table_ur="abfss://c@a?sv=1&sig=hush")
    _, out, errors = command([world.millrace, "config", "check", node.config], code=None)
    check("table.ur" in out and "hush" not in out + errors, out + errors)
    change = "rsm.config.storage.aws.secret.access.key=hush"
    code, _, errors = Cluster(world, 1).run("config", "set", "broker", 1, change, code=None)
    check(code != 0 and "config file" in errors and "hush" not in errors, errors)


def test_the_api_of_a_node_with_a_private_authority_and_java_s_ciphers(world):
    world.only_millrace()
    authority = Certificate(world, "authority")
    keystore = world.folder / "node.pem"
    keystore.write_text(Certificate(world, "node", authority).pem.read_text())
    (port,) = free_ports(1)
    node = world.broker(started=False, admin_listeners=f"http://127.0.0.1:{port}")
    node.settings |= {
        "listener.security.protocol.map": "PLAINTEXT:SASL_SSL,CONTROLLER:PLAINTEXT",
        "sasl.enabled.mechanisms": "PLAIN",
        "sasl.mechanism.inter.broker.protocol": "PLAIN",
        "listener.name.plaintext.plain.sasl.jaas.config": f'{PLAIN} required username="a" password="b" user_a="b";',
        "ssl.keystore.type": "PEM",
        "ssl.keystore.location": keystore,
        "ssl.cipher.suites": ",".join(JAVA_SUITES),
    }
    node.write_config()
    node.format().start(wait=False)

    def answers():
        check(node.alive(), "the node ended")
        try:
            return Api(port, "a", "b").ask("GET", "/topics")[0] == 200
        except OSError:
            return False

    wait_for(answers, "the API")


def test_the_audit_log_names_the_caller_of_the_api(world):
    world.only_millrace()
    cluster = Cluster(world, 1, acls=True, admin_allow_plaintext="true")
    status, _, _ = Api(cluster.admin_ports[1], "bob", PASSWORD, "127.0.0.2").ask("POST", "/topics", {"name": "x"})
    check_equal(status, 403, "the status")
    log = cluster.node(1).log
    denials = wait_for(lambda: re.findall(r"User:bob is Denied.*", log.read_text()), "a denial in the log")
    check(all("from host = 127.0.0.2 " in line for line in denials), f"the denials: {denials}")

    # A Kafka client cannot choose its host in the log.
    file = world.folder / "bob"
    login = f"sasl.mechanisms=PLAIN\nsasl.username=bob\nsasl.password={PASSWORD}\n"
    file.write_text(f"security.protocol=SASL_PLAINTEXT\n{login}millrace.http.caller=192.0.2.7 proved\n")
    options = ["-b", f"127.0.0.1:{cluster.user_ports[1]}", "--command-config", file]
    command([world.millrace, "topic", "create", "y", *options], code=4)
    stated = wait_for(lambda: re.findall(r".*192\.0\.2\.7.*", log.read_text()), "a denial with the stated address")
    check(all("from host = 127.0.0.1 " in line for line in stated), f"the denials: {stated}")


def test_an_outside_registry_with_two_urls_mutual_tls_and_a_token(world):
    world.only_millrace()
    authority = Certificate(world, "authority")

    class Registry(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response_only(200 if self.headers["Authorization"] == "Bearer hush" else 401)
            self.end_headers()
            self.wfile.write(json.dumps({"schema": '"string"'}).encode())

    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(Certificate(world, "registry", authority).pem)
    tls.load_verify_locations(authority.crt)
    tls.verify_mode = ssl.CERT_REQUIRED
    dead, port = free_ports(2)
    server = http.server.ThreadingHTTPServer(("127.0.0.1", port), Registry)
    server.socket = tls.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
    world.at_end(server.server_close)
    world.at_end(server.shutdown)
    cluster = Cluster(
        world,
        1,
        table_url=object_stores.directory(world).url(),
        schema_registry_url=f"https://127.0.0.1:{dead}, https://127.0.0.1:{port}",
        schema_registry_bearer_auth_token="hush",
        schema_registry_ssl_truststore_location=authority.crt,
        schema_registry_ssl_keystore_location=Certificate(world, "broker", authority).pem,
    )
    cluster.create("t", **{"table.enable": "true", "table.format": "registry", "table.commit.interval.ms": 200})
    cluster.append("t", [Record(None, b"\0\0\0\0\1\2a")])
    wait_for(lambda: cluster.items("table", "status")[0]["rows"] == 1, "the decoded record")


def test_files_as_people_save_them(world):
    world.only_millrace()
    cluster = Cluster(world, 1, acls=True, schema_registry_enable="true")

    def saved(name, content):
        (world.folder / name).write_bytes(content.encode())
        return world.folder / name

    def as_bob(text, code=0):
        options = ["-b", f"127.0.0.1:{cluster.user_ports[1]}", "--command-config", saved("client.conf", text)]
        return command([world.millrace, "topic", "list", *options], code=code)

    librdkafka = (
        f"security.protocol=sasl_plaintext\rsasl.mechanisms=PLAIN\rsasl.username=bob\rsasl.password={PASSWORD}\r"
    )
    as_bob(librdkafka)
    errors = as_bob(librdkafka.replace("=sasl_plaintext", "=sasl_plaintext\u200b"), code=None)[2]
    check("line 1" in errors and "ZERO WIDTH SPACE" in errors, errors)
    cluster.run("user", "add", "carol", "--password-file", saved("password", "secret\r\n\r\n"))
    cluster.run("schema", "register", "a-value", saved("A.AVSC", '"string"'))

    cluster.create("lines")
    check_in("each carriage return ends", cluster.run("produce", "lines", stdin="a\rb\r", code=None)[2])
    cluster.script("console-producer", "--topic", "lines", stdin="c\rd\r")
    check_equal(cluster.consume("lines"), list("abcd"), "the records")

    cluster.create("letters")
    cluster.append("letters", [Record(None, None, ((b"cause", b"poison"),))])
    _, out, errors = cluster.run("consume", "letters", "--from", "earliest", "-n", 1, code=None)
    check("poison" not in out and "header" in errors, f"in a pipe: {out!r}, {errors!r}")
    line = f"{world.millrace} consume letters --from earliest -n 1 -b {cluster.node(1).server}"
    check_in("poison", command(["script", "-qec", line, "/dev/null"]))


if __name__ == "__main__":
    main()
