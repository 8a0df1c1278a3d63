# tests/interop/openid_provider.py: an OpenID Connect provider of others, the npm package oidc-provider.
"""It demands PKCE. Its access tokens are JWTs for the audience "kafka" that last six seconds."""

import json
import shutil
import subprocess

from harness import HERE, check, command, die_with_parent, free_ports, skip, wait_for
from object_stores import installed

VERSION = "8.6.1"  # later ones do not start on the Node.js 18 of Debian 12


def library():
    def install(folder):
        if not shutil.which("npm"):
            skip("oidc-provider needs npm")
        flags = ["--no-audit", "--no-fund", "--ignore-scripts"]
        command(["npm", "install", *flags, "--prefix", folder, f"oidc-provider@{VERSION}"], timeout=500)

    return installed(f"oidc-provider-{VERSION}", install) / "node_modules/oidc-provider"


class Provider:
    def __init__(self, world, redirect_uri):
        (port,) = free_ports(1)
        self.url, self.log = f"http://localhost:{port}", world.folder / f"provider-{port}.log"
        words = ["node", HERE / "clients/openid_provider.mjs", library(), str(port), redirect_uri]
        with self.log.open("wb") as log:
            self.process = subprocess.Popen(words, stdout=log, stderr=log, preexec_fn=die_with_parent)  # noqa: PLW1509
        world.at_end(self.process.wait)
        world.at_end(self.process.kill)
        wait_for(lambda: "{}" in self.log.read_text() or self.process.poll() is not None, "the provider")
        check(self.process.poll() is None, f"oidc-provider did not start: {self.log.read_text()[-600:]}")

    def tokens(self, grant):
        lines = [json.loads(line) for line in self.log.read_text().splitlines() if line.startswith('{"grant"')]
        return [line["token"] for line in lines if line["grant"] == grant]
