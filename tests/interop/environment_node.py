# tests/interop/environment_node.py: a node configured by variables, as in the image but without a container.
"""Runs `millrace start` and the image's health check with the variables of a compose file."""

import json
import re
import subprocess

from harness import ROOT, World, check, command, die_with_parent, free_ports, wait_for

PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"


class EnvironmentNode:
    """One listener, CLIENTS, for clients and brokers. `prefix` is that of the image: KAFKA_ or KAFKA_CFG_."""

    def __init__(self, world: World, protocol: str = "PLAINTEXT", prefix: str = "KAFKA_", node: int = 1) -> None:
        world.only_millrace()
        self.world = world
        self.port, self.controller_port, self.admin_port = free_ports(3)
        self.log = world.folder / f"{self.port}.log"
        keys = {
            "NODE_ID": str(node),
            "PROCESS_ROLES": "broker,controller",
            "CONTROLLER_LISTENER_NAMES": "CONTROLLER",
            "CONTROLLER_QUORUM_VOTERS": f"{node}@127.0.0.1:{self.controller_port}",
            "LISTENERS": f"CLIENTS://127.0.0.1:{self.port},CONTROLLER://127.0.0.1:{self.controller_port}",
            "LISTENER_SECURITY_PROTOCOL_MAP": f"CLIENTS:{protocol},CONTROLLER:PLAINTEXT",
            "INTER_BROKER_LISTENER_NAME": "CLIENTS",
            "LOG_DIRS": str(world.folder / f"{self.port}-data"),
        }
        self.variables = {prefix + key: value for key, value in keys.items()} | {
            "MILLRACE_CONTAINER": "yes",
            "MILLRACE_ADMIN_LISTENERS": f"http://127.0.0.1:{self.admin_port}",
        }

    def start(self) -> "EnvironmentNode":
        with self.log.open("ab") as log:
            self.process = subprocess.Popen(
                [self.world.millrace, "start"],
                env=self.variables,
                stdout=log,
                stdin=subprocess.DEVNULL,
                stderr=log,
                preexec_fn=die_with_parent,  # noqa: PLW1509
            )
        self.world.at_end(self.kill)
        return self

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def run(self, *words: object) -> tuple[int, str, str]:
        """`docker exec NODE millrace ...`"""
        return command([self.world.millrace, *words], env=self.variables, code=None)

    def healthy(self) -> bool:
        """The HEALTHCHECK of docker/Dockerfile."""
        found = re.search(r"^HEALTHCHECK .*CMD (\[.*\])", (ROOT / "docker/Dockerfile").read_text(), re.M)
        assert found is not None
        return self.run(*json.loads(found[1])[1:])[0] == 0

    def wait_until_healthy(self) -> "EnvironmentNode":
        def is_healthy() -> bool:
            check(self.process.poll() is None, "the node ended:\n" + self.log.read_text())
            return self.healthy()

        wait_for(is_healthy, "the health check to pass", 60)
        return self
