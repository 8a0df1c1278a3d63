# tests/interop/object_stores.py: a directory, Azurite and MinIO as object stores of a test.
"""directory(world), azurite(world) and minio(world) return a store with an empty bucket. The
servers are installed once a machine, listen on loopback, and end with the test.

The methods get, put, remove and keys are a client of their own, so they can judge the product's.
Their keys are relative to the bucket. `python3 object_stores.py` only installs."""

import base64
import datetime
import email.utils
import fcntl
import hashlib
import hmac
import http.client
import os
import pathlib
import shutil
import signal
import ssl
import subprocess
import urllib.parse
from xml.etree import ElementTree

from harness import check, command, die_with_parent, free_ports, skip, wait_for

AZURITE = "3.37.0"
MINIO = "2025.01.20.14.49.07"
OLD_LIBCURL = "7.76.1"  # that of RHEL 9
BUCKET = "lake"
START_SECONDS = 120


def installed(name, install):
    """A folder that `install` fills once a machine."""
    cache = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache")
    folder = cache / "millrace" / name
    folder.mkdir(parents=True, exist_ok=True)
    with (folder / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (folder / "ready").exists():
            install(folder)
            (folder / "ready").touch()
    return folder


def azurite_program():
    def install(folder):
        if not shutil.which("npm"):
            skip("Azurite needs npm")
        flags = ["--no-audit", "--no-fund", "--ignore-scripts"]
        command(["npm", "install", *flags, "--prefix", folder, f"azurite@{AZURITE}"], timeout=500)

    return installed(f"azurite-{AZURITE}", install) / "node_modules/.bin/azurite-blob"


def minio_program():
    def install(folder):
        if not shutil.which("micromamba"):
            skip("MinIO needs micromamba")
        shutil.rmtree(folder / "env", ignore_errors=True)
        create = ["micromamba", "create", "-q", "-y", "-p", folder / "env"]
        command([*create, "-c", "conda-forge", f"minio-server={MINIO}"], timeout=500)

    return installed(f"minio-{MINIO}", install) / "env/bin/minio"


def old_libcurl():
    """A folder for LD_LIBRARY_PATH with libcurl and its libraries, but without conda's C++ runtime."""

    def install(folder):
        if not shutil.which("micromamba"):
            skip("an old libcurl needs micromamba")
        shutil.rmtree(folder / "env", ignore_errors=True)
        create = ["micromamba", "create", "-q", "-y", "-p", folder / "env"]
        command([*create, "-c", "conda-forge", f"libcurl={OLD_LIBCURL}"], timeout=500)
        for library in (folder / "env/lib").glob("*.so.*"):
            if not library.name.startswith(("libstdc++", "libgcc")):
                (folder / library.name).unlink(missing_ok=True)
                (folder / library.name).symlink_to(library)

    return installed(f"libcurl-{OLD_LIBCURL}", install)


def quote(text, safe=""):
    return urllib.parse.quote(text, safe=safe)


def sign(key, text):
    return hmac.digest(key, text.encode(), "sha256")


def texts(document, name):
    return [found.text or "" for found in ElementTree.fromstring(document).iterfind(f".//{{*}}{name}")]


class Store:
    """What every kind has.

    url(prefix) is for `table.url`, and `environment` holds the credentials that go with it.
    location(key) is the path as readers spell it. `delta_options` are deltalake's storage_options,
    and `iceberg_options` pyiceberg's properties."""

    def __init__(self, world):
        self.world = world
        self.environment, self.delta_options, self.iceberg_options = {}, {}, {}

    def export(self):
        """Gives the credentials to every program that the test starts from now on."""
        before = {name: os.environ.get(name) for name in self.environment}

        def restore():
            for name, value in before.items():
                os.environ.pop(name, None)
                if value is not None:
                    os.environ[name] = value

        self.world.at_end(restore)
        os.environ.update(self.environment)
        return self


class Directory(Store):
    kind = "directory"

    def __init__(self, world):
        super().__init__(world)
        self.path = world.folder / BUCKET
        self.path.mkdir()

    def url(self, prefix=""):
        (self.path / prefix).mkdir(parents=True, exist_ok=True)
        return self.location(prefix)

    def location(self, key=""):
        return f"file://{self.path / key}"

    def get(self, key):
        return (self.path / key).read_bytes() if (self.path / key).is_file() else None

    def put(self, key, content):
        (self.path / key).parent.mkdir(parents=True, exist_ok=True)
        (self.path / key).write_bytes(content)

    def remove(self, key):
        (self.path / key).unlink(missing_ok=True)

    def keys(self, prefix=""):
        # Unlike rglob, walk goes on when a folder is removed meanwhile.
        files = (os.path.relpath(f"{at}/{name}", self.path) for at, _, names in os.walk(self.path) for name in names)
        return sorted(key for key in files if key.startswith(prefix))

    def stop(self):
        """Like a share that is no longer mounted."""
        self.path.rename(self.path.with_suffix(".away"))

    def start(self):
        self.path.with_suffix(".away").rename(self.path)
        return self


class Server(Store):
    """stop() and start() keep the objects and the port."""

    def __init__(self, world, tls=None):
        super().__init__(world)
        (self.port,) = free_ports(1)
        self.tls = tls  # three files: a certificate for 127.0.0.1, its key and its authority
        self.address = f"{'https' if tls else 'http'}://127.0.0.1:{self.port}"
        self.folder = world.folder / f"{self.kind}-{self.port}"
        (self.folder / "data").mkdir(parents=True)
        self.process = None
        world.at_end(lambda: self.stop(signal.SIGKILL))

    def launch(self):
        """Starts the server and does not wait for it."""
        arguments, variables = self.program()
        with (self.folder / "log").open("ab") as log:
            self.process = subprocess.Popen(
                [str(a) for a in arguments],
                env={**os.environ, **variables},
                cwd=self.folder,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=subprocess.STDOUT,
                preexec_fn=die_with_parent,  # noqa: PLW1509
            )
        return self

    def start(self):
        if self.process is None:
            self.launch()

        def has_bucket():
            if self.process.poll() is not None:
                check(False, f"{self.kind} ended: {(self.folder / 'log').read_text()[-2000:]}")
            try:
                return self.make_bucket() in (200, 201, 409)
            except (OSError, http.client.HTTPException):
                return False

        wait_for(has_bucket, f"{self.kind} to start", START_SECONDS)
        return self

    def stop(self, number=signal.SIGTERM):
        """Azurite saves its index only every few seconds and at SIGTERM."""
        if self.process is not None:
            self.process.send_signal(number)
            self.process.wait(60)
            self.process = None

    def send(self, method, target, headers, body):
        if self.tls:
            context = ssl.create_default_context(cafile=self.tls[2])
            context.verify_flags &= ~ssl.VERIFY_X509_STRICT  # the tests' certificates have no key identifiers
            link = http.client.HTTPSConnection("127.0.0.1", self.port, timeout=60, context=context)
        else:
            link = http.client.HTTPConnection("127.0.0.1", self.port, timeout=60)
        try:
            link.request(method, target, body or None, headers)
            response = link.getresponse()
            return response.status, response.read()
        finally:
            link.close()

    def expect(self, statuses, method, key, query=None, body=b""):
        status, answer = self.call(method, f"/{BUCKET}/{key}" if key else f"/{BUCKET}", query, body)
        check(status in statuses, f"{self.kind}: {method} {key}: {status} {answer[:300]}")
        return None if status == 404 else answer

    def get(self, key):
        return self.expect((200, 404), "GET", key)

    def put(self, key, content):
        self.expect((200, 201), "PUT", key, body=content)

    def remove(self, key):
        self.expect((202, 204, 404), "DELETE", key)


class Azurite(Server):
    """With `tls` it also takes bearer tokens, whose claims it checks and whose signature not."""

    kind = "azurite"
    ACCOUNT = "testaccount"
    KEY = base64.b64encode(b"the key of a test's Azurite").decode()
    VERSION = "2023-11-03"

    def __init__(self, world, tls=None):
        super().__init__(world, tls)
        self.endpoint = f"{self.address}/{self.ACCOUNT}"
        self.environment = {"AZURE_STORAGE_KEY": self.KEY}
        self.delta_options = {
            "account_name": self.ACCOUNT,
            "account_key": self.KEY,
            "endpoint": self.endpoint,
            "allow_http": "true",
        }
        self.connection_string = (
            f"DefaultEndpointsProtocol=http;AccountName={self.ACCOUNT};AccountKey={self.KEY};"
            f"BlobEndpoint={self.endpoint};"
        )
        self.iceberg_options = {
            "adls.account-name": self.ACCOUNT,
            "adls.account-key": self.KEY,
            "adls.connection-string": self.connection_string,
            "adls.blob-storage-authority": f"127.0.0.1:{self.port}",
            "adls.dfs-storage-authority": f"127.0.0.1:{self.port}",
            "adls.blob-storage-scheme": "http",
            "adls.dfs-storage-scheme": "http",
        }

    def program(self):
        arguments = [azurite_program(), "--blobHost", "127.0.0.1", "--blobPort", self.port]
        arguments += ["--location", self.folder / "data", "--disableTelemetry", "--silent"]
        arguments += ["--skipApiVersionCheck"]
        if self.tls:
            arguments += ["--oauth", "basic", "--cert", self.tls[0], "--key", self.tls[1]]
        return arguments, {"AZURITE_ACCOUNTS": f"{self.ACCOUNT}:{self.KEY}"}

    def url(self, prefix="", endpoint=None):
        trust = f"&ca={self.tls[2]}" if self.tls else ""
        return f"{self.location(prefix)}?endpoint={endpoint or self.endpoint}{trust}"

    def location(self, key=""):
        return f"abfss://{BUCKET}@{self.ACCOUNT}.dfs.core.windows.net/{key}".rstrip("/")

    def call(self, method, path, query=None, body=b""):
        query, path = query or {}, f"/{self.ACCOUNT}{quote(path, '/')}"
        headers = {"x-ms-date": email.utils.formatdate(usegmt=True), "x-ms-version": self.VERSION}
        if method == "PUT" and not query:
            headers["x-ms-blob-type"] = "BlockBlob"
        lines = [method, "", "", str(len(body) or ""), *[""] * 8]
        lines += [f"{name}:{value}" for name, value in sorted(headers.items())]
        lines += [f"/{self.ACCOUNT}{path}", *(f"{k}:{v}" for k, v in sorted(query.items()))]
        signature = base64.b64encode(sign(base64.b64decode(self.KEY), "\n".join(lines))).decode()
        headers["Authorization"] = f"SharedKey {self.ACCOUNT}:{signature}"
        text = urllib.parse.urlencode(query, quote_via=urllib.parse.quote)
        return self.send(method, f"{path}?{text}" if text else path, headers, body)

    def make_bucket(self):
        return self.call("PUT", f"/{BUCKET}", {"restype": "container"})[0]

    def keys(self, prefix=""):
        found, query = [], {"restype": "container", "comp": "list"}
        if prefix:
            query["prefix"] = prefix
        while True:
            page = self.expect((200,), "GET", "", query)
            found += texts(page, "Name")
            query["marker"] = "".join(texts(page, "NextMarker"))
            if not query["marker"]:
                return found

    def sas(self, permissions):
        """A token for the container. Permissions are letters of "racwdl", in this order."""
        version, expiry = "2020-12-06", "2099-01-01T00:00:00Z"
        resource = f"/blob/{self.ACCOUNT}/{BUCKET}"
        lines = [permissions, "", expiry, resource, "", "", "", version, "c", *[""] * 7]
        signature = base64.b64encode(sign(base64.b64decode(self.KEY), "\n".join(lines))).decode()
        fields = {"sv": version, "sr": "c", "sp": permissions, "se": expiry, "sig": signature}
        return urllib.parse.urlencode(fields)


class Minio(Server):
    kind = "minio"
    KEY_ID, SECRET, REGION = "testkey", "testsecret123", "us-east-1"

    def __init__(self, world):
        super().__init__(world)
        self.endpoint = self.address
        self.environment = {"AWS_ACCESS_KEY_ID": self.KEY_ID, "AWS_SECRET_ACCESS_KEY": self.SECRET}
        self.delta_options = {
            **self.environment,
            "AWS_REGION": self.REGION,
            "AWS_ENDPOINT_URL": self.endpoint,
            "AWS_ALLOW_HTTP": "true",
        }
        self.iceberg_options = {
            "s3.endpoint": self.endpoint,
            "s3.region": self.REGION,
            "s3.access-key-id": self.KEY_ID,
            "s3.secret-access-key": self.SECRET,
        }

    def program(self):
        arguments = [minio_program(), "server", "--quiet", "--address", f"127.0.0.1:{self.port}"]
        arguments += ["--certs-dir", self.folder / "certs", self.folder / "data"]
        off = dict.fromkeys(("MINIO_BROWSER", "MINIO_UPDATE", "MINIO_CALLHOME_ENABLE"), "off")
        return arguments, {"MINIO_ROOT_USER": self.KEY_ID, "MINIO_ROOT_PASSWORD": self.SECRET, **off}

    def url(self, prefix="", endpoint=None):
        return f"{self.location(prefix)}?endpoint={endpoint or self.endpoint}"

    def location(self, key=""):
        return f"s3://{BUCKET}/{key}".rstrip("/")

    def call(self, method, path, query=None, body=b"", service="s3"):
        now = datetime.datetime.now(datetime.timezone.utc).strftime("%Y%m%dT%H%M%SZ")
        path, digest = quote(path, "/"), hashlib.sha256(body).hexdigest()
        text = "&".join(f"{quote(k)}={quote(v)}" for k, v in sorted((query or {}).items()))
        headers = {"host": f"127.0.0.1:{self.port}", "x-amz-content-sha256": digest, "x-amz-date": now}
        names, scope = ";".join(headers), [now[:8], self.REGION, service, "aws4_request"]
        lines = [method, path, text, *(f"{k}:{v}" for k, v in headers.items()), "", names, digest]
        key = f"AWS4{self.SECRET}".encode()
        for part in scope:
            key = sign(key, part)
        request = hashlib.sha256("\n".join(lines).encode()).hexdigest()
        signature = sign(key, "\n".join(["AWS4-HMAC-SHA256", now, "/".join(scope), request])).hex()
        headers["Authorization"] = (
            f"AWS4-HMAC-SHA256 Credential={self.KEY_ID}/{'/'.join(scope)}, SignedHeaders={names}, Signature={signature}"
        )
        if service == "sts":
            headers["Content-Type"] = "application/x-www-form-urlencoded"
        return self.send(method, f"{path}?{text}" if text else path, headers, body)

    def make_bucket(self):
        return self.call("PUT", f"/{BUCKET}")[0]

    def keys(self, prefix=""):
        found, query = [], {"list-type": "2", "prefix": prefix}
        while True:
            page = self.expect((200,), "GET", "", query)
            found += texts(page, "Key")
            query["continuation-token"] = "".join(texts(page, "NextContinuationToken"))
            if not query["continuation-token"]:
                return found

    def session(self, *actions):
        """Temporary credentials that allow only these actions: key id, secret and token."""
        allowed = ",".join(f'"s3:{action}"' for action in actions)
        policy = (
            '{"Version":"2012-10-17","Statement":[{"Effect":"Allow",'
            f'"Action":[{allowed}],"Resource":["arn:aws:s3:::*"]}}]}}'
        )
        form = {"Action": "AssumeRole", "Version": "2011-06-15", "Policy": policy}
        status, answer = self.call("POST", "/", None, urllib.parse.urlencode(form).encode(), "sts")
        check(status == 200, f"AssumeRole: {status} {answer[:300]}")
        return [texts(answer, name)[0] for name in ("AccessKeyId", "SecretAccessKey", "SessionToken")]


def directory(world):
    return Directory(world)


def azurite(world):
    return Azurite(world).start()


def minio(world):
    return Minio(world).start()


if __name__ == "__main__":
    print(azurite_program(), minio_program(), sep="\n")
