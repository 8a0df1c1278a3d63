#!/usr/bin/env python3
# tests/interop/0196_console_for_a_team.py: single sign-on, the list of brokers, and the links between pages.
"""The console runs in Chromium, and the provider is a real one on loopback."""

import json
import re

import object_stores
import tiered
from cluster import PLAIN, Cluster
from console_browser import WIDE, Console, browser
from harness import CLUSTER_ID, check, check_equal, check_in, command, main, wait_for
from http_api import Api
from manual import blocks, properties, section, swapped
from openid_provider import Provider

OAUTH = "org.apache.kafka.common.security.oauthbearer"
VALIDATOR = f"{OAUTH}.OAuthBearerValidatorCallbackHandler"


def with_provider(world, **settings):
    """One node whose listener USERS accepts only the provider's tokens."""
    world.only_millrace()
    cluster = Cluster(world, 1, acls=True, started=False)
    address = f"http://127.0.0.1:{cluster.admin_ports[1]}"
    provider = Provider(world, f"{address}/api/v1/session/callback")
    documented = blocks(section("docs/console.md", "Single sign-on"))[0]
    cluster.settings |= properties(swapped(documented, {"millrace-console": "public"})) | {
        "listener.name.users.sasl.enabled.mechanisms": "OAUTHBEARER",
        "listener.name.users.plain.sasl.jaas.config": None,
        "listener.name.users.oauthbearer.sasl.jaas.config": f"{OAUTH}.OAuthBearerLoginModule required;",
        "listener.name.users.oauthbearer.sasl.server.callback.handler.class": VALIDATOR,
        "sasl.oauthbearer.jwks.endpoint.url": f"{provider.url}/jwks",
        "sasl.oauthbearer.expected.audience": "kafka",
        "sasl.oauthbearer.expected.issuer": provider.url,
        "sasl.oauthbearer.clock.skew.seconds": 0,
        "org.apache.kafka.sasl.oauthbearer.allowed.urls": f"{provider.url}/jwks,{provider.url}",
        "admin.oidc.scope": "openid kafka",
        "admin.oidc.client.secret": None,
        **settings,
    }
    cluster.write_config(1)
    cluster.format_and_start()
    return cluster, provider, address


def at_provider(chromium, address, provider, path="/topics"):
    view = Console(chromium, address, WIDE)
    view.page.remove_listener("request", view.on_request)
    view.page.remove_listener("console", view.on_message)
    # The provider's page names a font on another host.
    view.context.route(lambda url: not url.startswith((address, provider.url)), lambda route: route.abort())
    view.open(path)
    view.page.get_by_role("button", name="Use single sign-on").click()
    view.page.locator("input[name=login]").wait_for()
    return view


def sign_on(view, user):
    view.page.locator("input[name=login]").fill(user)
    view.page.locator("input[name=password]").fill("any")
    view.page.get_by_role("button", name="Sign-in").click()
    view.page.get_by_role("button", name="Continue").click()
    view.page.wait_for_url(lambda url: url.startswith(view.address))


def test_single_sign_on_gives_the_principal_and_acls_of_the_token(world):
    cluster, provider, address = with_provider(world)
    for topic in ("orders", "salaries"):
        cluster.create(topic)
    cluster.run("acl", "add", "alice", "describe", "topic:orders")
    cluster.wait_for_acls(1)
    with browser() as chromium:
        view = at_provider(chromium, address, provider)
        sign_on(view, "alice")
        view.shows("alice", "[data-testid=user]")
        view.shows("orders")
        check("salaries" not in view.text(), "alice sees a topic without an ACL")
        check_equal(view.page.url, f"{address}/topics", "the page after the log-in")
        check_equal(view.page.evaluate("document.cookie"), "", "the cookies that a script can read")

        # The session outlasts its first token. The newest token has the same rights in a Kafka client.
        wait_for(lambda: len(provider.tokens("refresh_token")) >= 2, "two renewals")
        token = provider.tokens("refresh_token")[-1]
        (world.folder / "token").write_text(token)
        (world.folder / "client").write_text(
            f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\n"
            f"sasl.jaas.config={OAUTH}.OAuthBearerLoginModule required;\n"
            f"sasl.oauthbearer.token.endpoint.url=file:{world.folder}/token\n"
        )
        options = ["-b", f"127.0.0.1:{cluster.user_ports[1]}", "--command-config", world.folder / "client"]
        check_equal(command([world.millrace, "topic", "list", "-o", "name", *options]), "orders\n", "topics")
        api = Api(cluster.admin_ports[1])
        check_equal(api.get("/session", Authorization=f"Bearer {token}")["principal"], "User:alice", "the principal")
        api.get("/topics", 401, Authorization=f"Bearer {provider.tokens('authorization_code')[0]}")
        view.page.reload()
        view.shows("orders")
        check(token not in cluster.node(1).log.read_text(), "a token is in the log")

        view.page.get_by_role("button", name="Log out").click()
        view.page.get_by_role("button", name="Use single sign-on").wait_for()
        check_equal(view.page.get_by_label("Password").count(), 0, "password fields without PLAIN or SCRAM")
        view.end()


def test_a_confidential_client_and_failed_log_ins(world):
    secret = {"admin.oidc.client.id": "confidential", "admin.oidc.client.secret": "a secret: +/%"}
    passwords = {
        "listener.name.users.sasl.enabled.mechanisms": "OAUTHBEARER,PLAIN",
        "listener.name.users.plain.sasl.jaas.config": f'{PLAIN} required user_bob="pw";',
    }
    _, provider, address = with_provider(world, **secret, **passwords)
    with browser() as chromium:
        view = at_provider(chromium, address, provider)
        view.page.get_by_role("link", name="Cancel").click()
        view.shows("The provider reports access_denied")
        view.page.get_by_label("Password").wait_for()
        view.page.goto(f"{address}/api/v1/session/callback?code=x&state=y")
        view.shows("The log-in has expired, or began in another browser")
        view.page.get_by_role("button", name="Use single sign-on").click()
        sign_on(view, "carol")
        view.shows("carol", "[data-testid=user]")
        view.end()


def test_pages_link_what_belongs_together(world):
    store = object_stores.directory(world)
    cluster = tiered.start(world, store, table_url=store.url("tables"), schema_registry_enable="true")
    tiered.create(cluster, "orders")
    cluster.run("topic", "alter", "orders", "-c", "table.enable=true", "-c", "table.commit.interval.ms=200")
    tiered.write(cluster, "orders", 2)
    cluster.run("schema", "register", "orders-value", "-", "--type", "avro", stdin='"string"')
    cluster.run("consume", "orders", "-g", "readers", "--from", "earliest", "-n", 1)
    cluster.run("topic", "create", "dlq.orders", "-c", "errors.deadletterqueue.group.enable=true")
    dead_letters = "errors.deadletterqueue.topic.name=dlq.orders"
    cluster.run("config", "set", "group", "workers", dead_letters, "share.auto.offset.reset=earliest")
    cluster.run("consume", "orders", "--share", "workers", "-n", 1)
    tiered.wait_until_tiered(cluster, "orders")
    (broker,) = cluster.items("broker", "list")
    with browser() as chromium:
        view = Console(chromium, f"http://127.0.0.1:{cluster.admin_ports[1]}", WIDE)
        page = view.page
        view.open("/")
        view.shows(re.escape(f"cluster {CLUSTER_ID} · version {broker['version']}"), "header")
        view.shows(r"Produced, by leader\s+broker 1")
        page.get_by_role("group", name="Cluster").get_by_role("link", name="Brokers").click()
        view.shows(rf"(?s){cluster.node(1).server}.*{re.escape(broker['version'])}")

        view.open("/topics")
        view.shows(r"orders\s+1\s+1\s+\S+ \w+ local, [1-9]\S* KiB remote")
        page.get_by_role("link", name="orders", exact=True).click()
        view.shows(r"[1-9]\S* KiB\s+remote size")
        view.shows(re.escape(store.location("tables/orders")))
        for name, target in (("Table", "/tables/orders"), ("Tiered storage", "/tiers"), ("readers", "/groups/readers")):
            link = page.locator("main a", has_text=re.compile(f"^{name}$"))
            check_equal(link.get_attribute("href"), target, f"the link {name}")
        page.get_by_role("navigation", name="topic pages").get_by_role("link", name="Schemas").click()
        view.shows(r'(?s)AVRO, version 1, id 1.*"string"')
        view.open("/groups/workers")
        page.get_by_role("link", name="dlq.orders").click()
        view.shows("dlq.orders", "h1")

        view.open("/topics")
        page.get_by_label("Name", exact=True).fill("events")
        page.get_by_label("Configs").fill("retention.ms = 14d\n\ncleanup.policy=compact,delete\n")
        page.get_by_role("button", name="Create").click()
        page.locator("main").get_by_role("link", name="Configs").click()
        view.shows(r"(?s)compact,delete.*14 d \(1209600000\)")
        view.end()


def test_a_deny_rule(world):
    world.only_millrace()
    authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
    cluster = Cluster(world, 1, authorizer_class_name=authorizer, super_users="User:ANONYMOUS")
    with browser() as chromium:
        view = Console(chromium, f"http://127.0.0.1:{cluster.admin_ports[1]}", WIDE)
        view.open("/security")
        view.page.get_by_label("Permission").select_option("Deny")
        for label, value in (("User", "bob"), ("Operations", "write"), ("Resource", "topic:orders")):
            view.page.get_by_role("textbox", name=label, exact=True).fill(value)
        view.page.get_by_role("button", name="Deny").click()
        view.shows("DENY WRITE")
        check_in('"permission": "DENY"', json.dumps(cluster.items("acl", "list")))
        view.end()


if __name__ == "__main__":
    main()
