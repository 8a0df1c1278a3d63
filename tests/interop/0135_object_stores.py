#!/usr/bin/env python3
# tests/interop/0135_object_stores.py: the object store client against a directory, MinIO and Azurite.
"""Every kind of request and of credentials, missing permissions, and a network that fails.

Identity services are mocks on loopback. Programs get no AWS_ or AZURE_ variable of the developer,
and `auth=instance` is used only together with the variable that names a mock."""

import base64
import json
import os
import pathlib
import threading
import time
import urllib.parse

import object_stores
from certificates import Certificate
from harness import check, check_equal, check_in, command, free_ports, main
from store_mocks import Mock

TIMEOUT = "60s"
IDENTITY_TOKEN = "the-token-of-the-service-account"


def isolated(variables):
    own = {k: v for k, v in os.environ.items() if not k.startswith(("AWS_", "AZURE_", "GOOGLE_"))}
    own["HOME"] = os.devnull  # no profiles
    return {**own, **{name: str(value) for name, value in variables.items()}}


def store_check(world, url, variables, code=0, secrets=(), timeout=TIMEOUT):
    """Returns the steps that failed, and the error with its fix."""
    words = [world.millrace, "store", "check", url, "--timeout", timeout, "-o", "json"]
    got, out, err = command(words, env=isolated(variables), code=None, timeout=300)
    check_equal(got, code, f"exit code of store check {url}: {out}{err}")
    hidden = [v for k, v in variables.items() if k.endswith(("_KEY", "_TOKEN", "_SECRET"))]
    for secret in [*hidden, *secrets, IDENTITY_TOKEN]:
        check(secret not in out + err, f"a secret is in the output: {out}{err}")
    results = {item["step"]: item["result"] for item in json.loads(out)["items"]}
    if code == 0:
        check_equal(set(results.values()), {"ok"}, "results")
        return [], ""
    failure = json.loads(err)
    failed = [step for step, result in results.items() if result not in ("ok", "skipped")]
    return failed, f"{failure['error']}\n{failure['fix']}"


def check_contract(world, store):
    """The suite that the unit tests run on a directory. Another client reads what it wrote."""
    built = pathlib.Path(world.millrace).parent
    program = next(built.rglob("millrace_transport_test"), None)
    check(program, f"no millrace_transport_test in {built}; build it with tools/dev/dev build")
    variables = {**store.environment, "MILLRACE_TEST_STORE_URL": store.url("contract")}
    out = command([program, "--gtest_filter=StoreContract.*"], env=isolated(variables), timeout=400)
    check_in("OK ] StoreContract.ListingsEqualThoseOfTheFake", out)
    check_equal(store.get("contract/t/a/b/c"), b"t/a/b/c", "an object of the suite")


def token_file(world):
    path = world.folder / "token"
    path.write_text(IDENTITY_TOKEN + "\n")
    return path


def test_directory(world):
    world.only_millrace()
    store = object_stores.directory(world)
    check_in("create only if absent  ok", command([world.millrace, "store", "check", store.url()]))
    check_equal(list(store.path.iterdir()), [], "what the check left")
    failed, error = store_check(world, store.location("unmounted"), {}, 5)
    check_equal(failed, ["create"], "failed steps")
    check_in("Create or mount the directory", error)


def test_a_node_refuses_credentials_in_table_url(world):
    world.only_millrace()
    node = world.broker(started=False, table_url="s3://id:hush@lake")
    for words in (["config", "check"], ["start"]):
        code, out, err = command([world.millrace, *words, node.config], code=None)
        check_equal(code, 2, f"exit code of {words}: {out}{err}")
        check_in("'table.url' is invalid: the URL must not hold credentials", out + err)
        check("hush" not in out + err, f"the secret is in the output: {out}{err}")


def aws_variables(session):
    return dict(zip(("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"), session, strict=True))


def check_s3_permissions(world, store):
    url = store.url("kafka")
    store_check(world, url, store.environment)
    check_equal(store.keys("kafka/"), [], "what the check left")
    actions = {"PutObject": "create", "GetObject": "read", "ListBucket": "list"}
    actions["DeleteObject"] = "delete"
    for missing, step in actions.items():
        session = store.session(*(action for action in actions if action != missing))
        failed, error = store_check(world, url, aws_variables(session), 4)
        check_equal(failed[0], step, f"the first failed step without {missing}")
        check_equal([a for a in actions if f"s3:{a}" in error], [missing], f"named in {error}")
    wrong = {**store.environment, "AWS_SECRET_ACCESS_KEY": "another-secret"}
    check_in("SignatureDoesNotMatch", store_check(world, url, wrong, 4)[1])
    check_in("Set AWS_ACCESS_KEY_ID", store_check(world, url, {}, 4)[1])
    elsewhere = url.replace("//lake", "//pond")
    check_in("Create the bucket pond", store_check(world, elsewhere, store.environment, 5)[1])


def check_aws_identities(world, store):
    key_id, secret, token = store.session("*")
    expiry = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + 3600))
    session = {"AccessKeyId": key_id, "SecretAccessKey": secret, "Expiration": expiry}
    roles = "/latest/meta-data/iam/security-credentials/"
    tokens = []  # to hand out before the good one

    def respond(request):
        headers = request.headers
        document = json.dumps({**session, "Token": tokens.pop() if tokens else token})
        if request.method == "POST":
            wanted = {"Action": "AssumeRoleWithWebIdentity", "WebIdentityToken": IDENTITY_TOKEN}
            if not {**wanted, "RoleArn": "arn:aws:iam::1:role/a"}.items() <= request.fields.items():
                return 403, f"<E><Code>AccessDenied</Code><Message>{IDENTITY_TOKEN}</Message></E>"
            parts = "".join(f"<{k}>{v}</{k}>" for k, v in {**session, "SessionToken": token}.items())
            return 200, f"<Response><Result><Credentials>{parts}</Credentials></Result></Response>"
        if request.path == "/v1/credentials" and headers["Authorization"] == IDENTITY_TOKEN:
            return 200, document
        if (request.method, request.path) == ("PUT", "/latest/api/token"):
            return (200, "pass") if headers["X-aws-ec2-metadata-token-ttl-seconds"] else (400, "")
        if headers["X-aws-ec2-metadata-token"] == "pass" and request.path in (roles, f"{roles}a"):
            return 200, "a" if request.path == roles else document
        return 401, ""

    mock, url, hidden = Mock(world, respond), store.url("kafka"), (secret, token)
    workload = {
        "AWS_ENDPOINT_URL_STS": mock.url,
        "AWS_WEB_IDENTITY_TOKEN_FILE": token_file(world),
        "AWS_ROLE_ARN": "arn:aws:iam::1:role/a",
    }
    store_check(world, url, workload, secrets=hidden)
    check_equal(len(mock.requests), 1, "requests for credentials")
    error = store_check(world, url, {**workload, "AWS_ROLE_ARN": "other"}, 4)[1]
    check_in("sts:AssumeRoleWithWebIdentity", error)

    instance = {"AWS_EC2_METADATA_SERVICE_ENDPOINT": mock.url}
    mock.requests.clear()
    store_check(world, url, instance, 4)
    check_equal(mock.requests, [], "requests to the metadata service without auth=instance")
    store_check(world, f"{url}&auth=instance", instance, secrets=hidden)

    container = {
        "AWS_CONTAINER_CREDENTIALS_FULL_URI": f"{mock.url}/v1/credentials",
        "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": token_file(world),
    }
    mock.requests.clear()
    tokens.append("revoked")
    store_check(world, url, container, secrets=hidden)
    check_equal(len(mock.requests), 2, "requests for credentials, the first of which are refused")


def flipped(content):
    return bytes([content[0] ^ 1]) + content[1:]


def check_passing_faults(world, store):
    """Each fault strikes once, and the check still passes."""

    def throttle(_):
        return 503, "<Error><Code>SlowDown</Code></Error>", {"Retry-After": "1"}

    def lose_response(request):
        request.forward(store.port)

    def edited(edit):
        def fault(request):
            status, body, headers = request.forward(store.port)
            return status, edit(body), headers

        return fault

    def damage_upload(request):
        request.body = flipped(request.body)
        return request.forward(store.port)

    faults = {
        "PUT": [throttle, damage_upload, None, None, lose_response],
        "GET": [edited(flipped), edited(lambda body: body[:-1]), lambda _: (502, "")],
        "DELETE": [lose_response],
    }
    times = []

    def respond(request):
        times.append(time.monotonic())
        fault = faults[request.method].pop(0) if faults[request.method] else None
        return fault(request) if fault else request.forward(store.port)

    store_check(world, store.url("faults", Mock(world, respond).url), store.environment)
    check(not any(faults.values()), f"faults that did not strike: {faults}")
    check(times[1] - times[0] >= 1, "the client ignored Retry-After")


def check_connection_after_a_refusal(world, store):
    """MinIO closes it a moment later, which would leave the outcome of the next write unclear."""
    exchanges = []

    def respond(request):
        response = request.forward(store.port)
        exchanges.append((request.client_port, response[0]))
        return response

    store_check(world, store.url("refusal", Mock(world, respond).url), store.environment)
    refused = [status for _, status in exchanges].index(412)
    check_equal(exchanges[refused][0], exchanges[refused - 1][0], "the connection after a success")
    check(exchanges[refused + 1][0] != exchanges[refused][0], "the connection of a refused upload was used again")


def check_lasting_faults(world, store):
    proxy = Mock(world, None)
    url = store.url("faults", proxy.url)

    # The second one uses an open connection, on which libcurl would repeat it unasked.
    for lost in (1, 2):

        def lose_response(request, lost=lost):
            response = request.forward(store.port)
            return None if len(proxy.requests) == lost else response

        proxy.respond, proxy.requests = lose_response, []
        store_check(world, url, store.environment, 3)
        methods = [request.method for request in proxy.requests]
        check_equal(methods, [*["PUT"] * lost, "DELETE"], "requests after a lost conditional put")
    check_equal(store.keys("faults/"), [], "what the checks left")

    def ignore_conditions(request):
        if request.headers["If-None-Match"]:
            return store.call("PUT", request.path, body=request.body)[0], "", {"ETag": '"1"'}
        return request.forward(store.port)

    proxy.respond = ignore_conditions
    failed, error = store_check(world, url, store.environment, 1)
    check_equal(failed, ["create only if absent"], "failed steps")
    check_in("conditional writes", error)

    released = threading.Event()
    world.at_end(released.set)
    proxy.respond = lambda request: released.wait() and None if request.body else (204, "")
    check_in("no progress", store_check(world, url, store.environment, 3, timeout="300ms")[1])
    closed = f"http://127.0.0.1:{free_ports(1)[0]}"
    error = store_check(world, store.url("", closed), store.environment, 3, timeout="300ms")[1]
    check_in(f"can reach {closed}", error)


def test_minio(world):
    world.only_millrace()
    store = object_stores.minio(world)
    check_contract(world, store)
    check_s3_permissions(world, store)
    check_aws_identities(world, store)
    check_passing_faults(world, store)
    check_connection_after_a_refusal(world, store)
    check_lasting_faults(world, store)


def check_azure_permissions(world, store):
    url = store.url("kafka")
    store_check(world, url, store.environment)
    store_check(world, url, {"AZURE_STORAGE_SAS_TOKEN": "?" + store.sas("rwdl")})
    check_equal(store.keys("kafka/"), [], "what the checks left")
    for missing, step in {"w": "create", "r": "read", "l": "list", "d": "delete"}.items():
        sas = store.sas("rwdl".replace(missing, ""))
        signature = urllib.parse.parse_qs(sas)["sig"][0]
        failed, error = store_check(world, url, {"AZURE_STORAGE_SAS_TOKEN": sas}, 4, [signature])
        check_equal(failed, [step], f"failed steps without {missing}")
        check_in(f"with the permission {missing} (", error)
    wrong = {"AZURE_STORAGE_KEY": base64.b64encode(b"another key").decode()}
    check_in("AZURE_STORAGE_KEY is a key of", store_check(world, url, wrong, 4)[1])
    elsewhere = url.replace("//lake", "//pond")
    check_in("Create the container pond", store_check(world, elsewhere, store.environment, 5)[1])
    check_in("ca=FILE", store_check(world, url.partition("&ca=")[0], store.environment, 1)[1])


def check_azure_identities(world, store):
    def bearer(expires_in):
        now = int(time.time())
        claims = {"aud": "https://storage.azure.com", "iss": "https://sts.windows.net/tenant/"}
        claims |= {"iat": now - 60, "nbf": now - 60, "exp": now + expires_in}
        parts = (json.dumps({"alg": "RS256"}), json.dumps(claims), "unsigned")
        return ".".join(base64.urlsafe_b64encode(p.encode()).decode().rstrip("=") for p in parts)

    token, tokens = bearer(3600), []

    def respond(request):
        fields, given = request.fields, tokens.pop() if tokens else token
        if (request.method, request.path) == ("POST", "/tenant/oauth2/v2.0/token"):
            wanted = {"client_id": "client", "scope": "https://storage.azure.com/.default"}
            proof = fields.get("client_assertion") or fields.get("client_secret")
            if wanted.items() <= fields.items() and proof == IDENTITY_TOKEN:
                return 200, json.dumps({"access_token": given, "expires_in": 3600})
            refusal = {"error": "invalid_client", "error_codes": [70021], "error_description": proof}
            return 401, json.dumps(refusal)
        if request.path == "/metadata/identity/oauth2/token" and request.headers["Metadata"] == "true":
            check_equal(fields["resource"], "https://storage.azure.com/", "the resource")
            return 200, json.dumps({"access_token": given, "expires_in": "3600"})
        return 400, ""

    mock, url = Mock(world, respond), store.url("kafka")
    client = {
        "AZURE_AUTHORITY_HOST": f"{mock.url}/",
        "AZURE_TENANT_ID": "tenant",
        "AZURE_CLIENT_ID": "client",
    }
    workload = {**client, "AZURE_FEDERATED_TOKEN_FILE": token_file(world)}
    store_check(world, url, workload, secrets=[token])
    store_check(world, url, {**client, "AZURE_CLIENT_SECRET": IDENTITY_TOKEN}, secrets=[token])
    error = store_check(world, url, {**workload, "AZURE_CLIENT_ID": "other"}, 4)[1]
    check_in("invalid_client AADSTS70021", error)

    mock.requests.clear()
    tokens.append(bearer(-30))
    instance = {"AZURE_POD_IDENTITY_AUTHORITY_HOST": mock.url}
    store_check(world, f"{url}&auth=instance", instance, secrets=[token])
    check_equal(len(mock.requests), 2, "requests for tokens, the first of which has expired")


def test_azurite(world):
    world.only_millrace()
    authority = Certificate(world, "authority")
    server = Certificate(world, "azurite", authority)
    store = object_stores.Azurite(world, tls=(server.crt, server.key, authority.crt)).start()
    check_contract(world, store)
    check_azure_permissions(world, store)
    check_azure_identities(world, store)


if __name__ == "__main__":
    main()
