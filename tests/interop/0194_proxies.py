#!/usr/bin/env python3
# tests/interop/0194_proxies.py: requests to schema registries and token issuers obey the proxy variables.
"""The servers are mocks on loopback. Their URLs spell 127.0.0.1 as one number, which Millrace does not take for
loopback and libcurl resolves without DNS."""

import http.server
import json
import os
import threading

from harness import check_equal, command, free_ports, main

HOST = "2130706433"


class Mock(http.server.ThreadingHTTPServer):
    """Answers every request with `status` and its own name, and notes the request's target."""

    def __init__(self, world, name):
        super().__init__(("127.0.0.1", 0), Handler)
        self.name, self.status, self.targets = name, 200, []
        threading.Thread(target=self.serve_forever, daemon=True).start()
        world.at_end(self.server_close)
        world.at_end(self.shutdown)


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.targets.append(self.path)
        body = json.dumps([self.server.name]).encode()
        self.send_response(self.server.status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_POST = do_GET

    def log_message(self, *_):
        pass


def environment(proxy_port, **more):
    kept = {name: value for name, value in os.environ.items() if not name.lower().endswith("_proxy")}
    return {**kept, "http_proxy": f"http://127.0.0.1:{proxy_port}", **more}


def test_registry(world):
    world.only_millrace()
    proxy, registry = Mock(world, "proxy"), Mock(world, "registry")

    def words(host):
        return [world.millrace, "schema", "list", "--registry", f"http://{host}:{registry.server_port}", "-o", "name"]

    def answered_by(host=HOST, proxy_port=proxy.server_port, **variables):
        return command(words(host), env=environment(proxy_port, **variables)).strip()

    check_equal(answered_by(), "proxy", "with http_proxy")
    check_equal(answered_by(no_proxy="*"), "registry", "with no_proxy")
    check_equal(answered_by(host="127.0.0.1"), "registry", "a registry on loopback")
    check_equal(answered_by(proxy_port=free_ports(1)[0]), "registry", "with a proxy that is down")
    for status in (500, 502):
        proxy.status = status
        check_equal(answered_by(), "registry", "with a proxy that does not reach the registry")
    check_equal(len(proxy.targets), 3, "the requests to the proxy")

    registry.status = 503
    only_https = {"http_proxy": "", "https_proxy": f"http://127.0.0.1:{proxy.server_port}"}
    for variables in (only_https, {"no_proxy": "*"}):
        registry.targets.clear()
        command(words(HOST), env=environment(proxy.server_port, **variables), code=None)
        check_equal(len(registry.targets), 1, f"the requests to a failing registry with {variables}")


def test_token_issuer(world):
    world.only_millrace()
    proxy, issuer = Mock(world, "proxy"), Mock(world, "issuer")
    url = f"http://{HOST}:{issuer.server_port}/token"
    config = world.folder / "client.properties"
    config.write_text(
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\n"
        "sasl.login.callback.handler.class="
        "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler\n"
        "sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required "
        'clientId="app" clientSecret="secret";\n'
        f"sasl.oauthbearer.token.endpoint.url={url}\norg.apache.kafka.sasl.oauthbearer.allowed.urls={url}\n"
    )
    words = [world.millrace, "topic", "list", "-b", world.broker().server, "--command-config", config]
    _, _, said = command(words, env=environment(proxy.server_port), code=None)  # the answer has no token
    check_equal(([target.split("/")[-1] for target in proxy.targets[:1]], issuer.targets), (["token"], []), said)


if __name__ == "__main__":
    main()
