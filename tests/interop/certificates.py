# tests/interop/certificates.py: certificates with chosen dates and strength, and nodes that use them.
"""Shared by the tests of TLS renewal and trust. Needs the command `openssl`."""

import pathlib
import ssl
import tempfile
import time

from harness import Broker, World, command, free_ports

import wire

DAY = 86400
AUTHORITY_CONFIG = "[ca]\ndefault_ca=d\n[d]\ndatabase=index\nnew_certs_dir=.\nrand_serial=yes\npolicy=p\n[p]\n[e]\n"
NODE_EXTENSIONS = "subjectAltName=DNS:localhost,IP:127.0.0.1\nauthorityKeyIdentifier=none\n"
AUTHORITY_EXTENSIONS = "basicConstraints=critical,CA:TRUE\n"


class Certificate:
    """Signed by `issuer`, or an authority that signs itself. `valid` is in seconds from now. `key`, `crt` and
    `pem` (both) are files."""

    def __init__(
        self,
        world: World,
        name: str,
        issuer: "Certificate | None" = None,
        valid: tuple[int, int] = (-DAY, 365 * DAY),
        rsa_bits: int = 0,
        digest: str = "sha256",
        extensions: str = "",
    ) -> None:
        folder = pathlib.Path(tempfile.mkdtemp(prefix=name, dir=world.folder))
        self.key, self.crt, self.pem = folder / "key", folder / "crt", folder / "pem"
        (folder / "index").touch()
        (folder / "config").write_text(
            AUTHORITY_CONFIG + (extensions or (NODE_EXTENSIONS if issuer else AUTHORITY_EXTENSIONS))
        )
        kind = [f"rsa:{rsa_bits}"] if rsa_bits else ["ec", "-pkeyopt", "ec_paramgen_curve:P-256"]
        command(
            [
                "openssl",
                "req",
                "-newkey",
                *kind,
                "-nodes",
                "-subj",
                f"/CN={name}",
                "-keyout",
                self.key,
                "-out",
                "request",
            ],
            cwd=folder,
        )
        self.not_before, self.not_after = (int(time.time()) + seconds for seconds in valid)
        start, end = (time.strftime("%Y%m%d%H%M%SZ", time.gmtime(at)) for at in (self.not_before, self.not_after))
        signer = ["-cert", issuer.crt, "-keyfile", issuer.key] if issuer else ["-selfsign", "-keyfile", self.key]
        command(
            [
                "openssl",
                "ca",
                "-batch",
                "-config",
                "config",
                "-extensions",
                "e",
                "-preserveDN",
                "-notext",
                "-md",
                digest,
                "-startdate",
                start,
                "-enddate",
                end,
                "-in",
                "request",
                "-out",
                self.crt,
                *signer,
            ],
            cwd=folder,
        )
        self.pem.write_text(self.key.read_text() + self.crt.read_text())
        self.der = ssl.PEM_cert_to_DER_cert(self.crt.read_text())


class TlsNode:
    """A node, not yet started, with a plaintext listener and the listener TLS, which asks for certificates. Its
    stores are copies, which a test may overwrite."""

    def __init__(self, world: World, own: Certificate, trusted: Certificate, **settings: str) -> None:
        self.broker: Broker = world.broker(started=False, **settings)
        self.port = free_ports(1)[0]
        self.keystore, self.truststore = self.broker.directory / "keys.pem", self.broker.directory / "trust.pem"
        self.keystore.write_text(own.pem.read_text())
        self.truststore.write_text(trusted.crt.read_text())
        for key in ("listeners", "advertised.listeners"):
            self.broker.settings[key] += f",TLS://127.0.0.1:{self.port}"
        self.broker.settings["listener.security.protocol.map"] += ",TLS:SSL"
        self.broker.settings.update(
            {
                "ssl.keystore.type": "PEM",
                "ssl.keystore.location": str(self.keystore),
                "ssl.client.auth": "required",
                "ssl.truststore.type": "PEM",
                "ssl.truststore.location": str(self.truststore),
            }
        )
        self.broker.write_config()

    def start(self) -> "TlsNode":
        self.broker.format().start()
        return self

    def log(self) -> str:
        return str(self.broker.log.read_text())


class TlsClient:
    """Accepts any server, and resumes its last session if it is told to."""

    def __init__(self, own: Certificate, newest: ssl.TLSVersion = ssl.TLSVersion.TLSv1_3) -> None:
        self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        self.context.check_hostname = False
        self.context.verify_mode = ssl.CERT_NONE
        self.context.maximum_version = newest
        self.context.set_ciphers("DEFAULT:@SECLEVEL=0")
        self.context.load_cert_chain(own.pem)
        self.session: ssl.SSLSession | None = None
        self.resumed = False

    def ask(self, port: int, resume: bool = False) -> bytes | None:
        """The certificate of a server that answers a request; None if it refuses this client."""
        try:
            with wire.Connection(port) as connection:
                secure = self.context.wrap_socket(connection.socket, session=self.session if resume else None)
                connection.socket = secure
                connection.metadata([])
                self.session, self.resumed = secure.session, bool(secure.session_reused)
                return secure.getpeercert(True)
        except (OSError, wire.Closed):
            return None
