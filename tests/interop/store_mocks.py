# tests/interop/store_mocks.py: a web server on loopback, as an identity service or a faulty proxy.
"""Mock(world, respond) calls respond(request) for each request. It returns (status, body) or
(status, body, headers); None closes the connection without a response."""

import dataclasses
import email.message
import http.client
import http.server
import ssl
import threading
import urllib.parse

from harness import free_ports


@dataclasses.dataclass
class Request:
    method: str
    target: str
    headers: email.message.Message
    body: bytes
    client_port: int = 0

    @property
    def path(self):
        return self.target.partition("?")[0]

    @property
    def fields(self):
        """Of the form, or else of the query."""
        return dict(urllib.parse.parse_qsl(self.body.decode() or self.target.partition("?")[2]))

    def forward(self, port):
        """The response of the server on that port of loopback."""
        link = http.client.HTTPConnection("127.0.0.1", port, timeout=60)
        try:
            link.request(self.method, self.target, self.body or None, dict(self.headers))
            response = link.getresponse()
            headers = {k.lower(): v for k, v in response.getheaders()}
            headers.pop("transfer-encoding", None)
            return response.status, response.read(), headers
        finally:
            link.close()


class Mock:
    def __init__(self, world, respond, certificate=None):
        self.respond, self.requests = respond, []
        mock = self

        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"
            disable_nagle_algorithm = True

            def serve(self):
                body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
                request = Request(self.command, self.path, self.headers, body, self.client_address[1])
                mock.requests.append(request)
                response = mock.respond(request)
                if response is None:
                    self.close_connection = True
                    return
                status, content, headers = (*response, {})[:3]
                content = content.encode() if isinstance(content, str) else content
                headers = {"content-length": str(len(content)), **headers}
                self.send_response_only(status)
                for name, value in headers.items():
                    self.send_header(name, value)
                self.end_headers()
                self.wfile.write(content)
                if self.command != "HEAD" and int(headers["content-length"]) > len(content):
                    self.close_connection = True

            do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = serve

        (port,) = free_ports(1)
        self.url = f"{'https' if certificate else 'http'}://127.0.0.1:{port}"
        server = http.server.ThreadingHTTPServer(("127.0.0.1", port), Handler)
        if certificate:
            tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            tls.load_cert_chain(certificate.pem)
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        world.at_end(server.server_close)
        world.at_end(server.shutdown)
