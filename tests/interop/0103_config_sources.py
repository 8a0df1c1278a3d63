#!/usr/bin/env python3
# tests/interop/0103_config_sources.py: users and secrets from JAAS files, config providers and variables.
"""A running node accepts the users that its sources name, and prints none of their passwords."""

from environment_node import PLAIN, EnvironmentNode
from harness import World, check, check_equal, check_in, command, main

SCRAM = "org.apache.kafka.common.security.scram.ScramLoginModule required"
USAGE = 2


def logs_in(node: EnvironmentNode, mechanism: str, user: str, password: str) -> bool:
    config = node.world.folder / "client.properties"
    module = PLAIN if mechanism == "PLAIN" else SCRAM
    config.write_text(
        f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism={mechanism}\n"
        f'sasl.jaas.config={module} username="{user}" password="{password}";\n'
    )
    return node.run("topic", "list", "--command-config", config)[0] == 0


def test_a_jaas_file_that_a_provider_names(world: World) -> None:
    node = EnvironmentNode(world, "sasl_plaintext")
    jaas = world.folder / "jaas.conf"
    jaas.write_text(f'KafkaServer {{\n  {PLAIN}\n  username="n" password="s3cret" user_n="s3cret";\n}};\n')
    (world.folder / "place").write_text(f"{jaas}\n")
    node.variables |= {
        "KAFKA_SASL_ENABLED_MECHANISMS": "PLAIN",
        "KAFKA_SASL_MECHANISM_INTER_BROKER_PROTOCOL": "PLAIN",
        "KAFKA_CONFIG_PROVIDERS": "dir",
        "KAFKA_CONFIG_PROVIDERS_DIR_CLASS": "org.apache.kafka.common.config.provider.DirectoryConfigProvider",
        "KAFKA_OPTS": f"-Djava.security.auth.login.config=${{dir:{world.folder}:place}}",
    }
    check_equal(node.run("config", "check", "environment")[0], 0, "the exit code of config check")
    node.start().wait_until_healthy()
    check(logs_in(node, "PLAIN", "n", "s3cret"), "a user of the JAAS file is refused")
    check(not logs_in(node, "PLAIN", "n", "other"), "a wrong password is accepted")
    check("s3cret" not in node.log.read_text(), "the log has a password")


def test_users_of_bitnamis_image(world: World) -> None:
    node = EnvironmentNode(world, "SASL_PLAINTEXT", "KAFKA_CFG_")
    node.variables |= {
        "KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL": "SCRAM-SHA-256",
        "KAFKA_INTER_BROKER_USER": "node",
        "KAFKA_INTER_BROKER_PASSWORD": "s3cret-n",
        "KAFKA_CLIENT_USERS": "a,b",
        "KAFKA_CLIENT_PASSWORDS": "s3cret-a,s3cret-b",
    }
    node.start().wait_until_healthy()
    for mechanism in ("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"):
        check(logs_in(node, mechanism, "b", "s3cret-b"), f"a client is refused with {mechanism}")
    check(not logs_in(node, "PLAIN", "user", "bitnami"), "the image's published password is accepted")
    check("s3cret" not in node.log.read_text(), "the log has a password")


def test_refusals_name_the_setting_and_no_secret(world: World) -> None:
    node = EnvironmentNode(world)
    node.variables["KAFKA_SSL_KEYSTORE_PASWORD"] = "s3cret"
    for words, named in (
        (["start"], "KAFKA_SSL_KEYSTORE_PASWORD"),
        (["start", "--override", "ssl.key.password", "s3cret"], "--override number 1"),
    ):
        code, out, err = node.run(*words)
        check_equal(code, USAGE, f"the exit code of {words}")
        check_in(named, err)
        check("s3cret" not in out + err, f"a password is printed: {err}")
    code, _, err = command([world.millrace, "dev", "--port", "0", "--override", "ssl.client.authn=required"], code=None)
    check_equal((code, "'ssl.client.authn'" in err), (USAGE, True), err)


def test_a_misspelt_security_key_after_a_password_stops_the_start(world: World) -> None:
    world.only_millrace()
    node = world.broker(started=False, ssl_key_password="s3cret")
    settings = node.config.read_text()
    for line, flags, wanted in (
        ("ssl_client_auth=required", [], USAGE),
        ("KAFKA_AUTHORIZER_CLASS_NAME=x", [], USAGE),
        ("s3cret-continued", [], 0),
        ("s3cret-continued", ["--strict"], USAGE),
    ):
        node.config.write_text(f"{settings}{line}\n")
        code, out, err = command([world.millrace, "config", "check", *flags, node.config], code=None)
        check_equal((code, "s3cret" in out + err), (wanted, False), f"{line} {flags}: {out}{err}")


if __name__ == "__main__":
    main()
