#!/usr/bin/env python3
# tests/interop/0124_secure_cluster.py: adds TLS, SCRAM and ACLs to a running cluster, by the manual's steps.
"""Commands and settings come from docs/security.md. The certificate names the loopback address in place of node1."""

from harness import World, check, check_equal, check_in, command, main, wait_for
from manual import COMMAND, Site, blocks, deployed, section, sections, steps, swapped

PAGE, TITLE = "docs/security.md", "Secure a running cluster"
PASSWORD = "n0de"  # of the page's example


def profile_command() -> str:
    create = COMMAND.findall(sections("docs/topics.md")["Save a cluster as a profile"][0])[0].strip()
    return f"{create} {steps(PAGE, TITLE)[-1][-1]}"


def secured(world: World) -> Site:
    """With the topic `orders` from before, and the current profile of `admin`."""
    users, files, edits, (check_config,), (), (variable, _) = steps(PAGE, TITLE)
    (keys,) = blocks(section(PAGE, TITLE))
    site = deployed(world)
    nodes = {n: site.nodes[n] for n in (1, 2, 3)}
    site.shell("millrace topic create orders -r 3")
    site.shell("echo before | millrace produce orders")

    for line in users:
        if line.startswith("millrace "):
            site.shell(f"echo {PASSWORD} | {line}")

    authority, certificate, *programs, names, directory, _ = files
    names = swapped(names, {"DNS:node1": "IP:127.0.0.1"})
    script = swapped(sections(PAGE)["Three nodes with mutual TLS"][0], {"subjectAltName=DNS:localhost": names})
    for line in COMMAND.findall(script):
        if line.split()[0] in programs:
            site.shell(line)

    _, plain, secured, _ = edits
    for n, node in nodes.items():
        site.shell(f"cp {authority} {certificate} {directory}", on=n)
        node.config.write_text(swapped(node.config.read_text(), {plain: secured}))
        site.shell(f"cat >> {directory}/millrace.yaml <<EOF\n{keys}\nEOF\n", on=n)
        site.shell(check_config, on=n)
    for verb in ("stop", "start"):
        for node in nodes.values():
            site.systemctl(verb, node)

    del site.variables[variable]
    site.shell(f"echo {PASSWORD} | {profile_command()}")
    site.run("docs/topics.md", "Save a cluster as a profile", 1)
    site.shell("millrace health --wait 1m --brokers 3")
    return site


def test_secure_a_running_cluster(world: World) -> None:
    site = secured(world)
    site.shell("echo after | millrace produce orders")
    check_equal(
        site.shell("millrace consume orders --from earliest -e -f '%v\\n'").split(), ["before", "after"], "records"
    )

    def refused(*options: str) -> str:
        words = [world.millrace, "topic", "create", "other", *options]
        code, _, error = command(words, code=None)
        check(code != 0, f"a topic was created with {options}")
        return str(error)

    check_in("SASL_SSL", refused("-b", site.nodes[1].server))
    site.shell("echo secret | millrace user add alice")
    as_alice = swapped(profile_command(), {"prod": "alice", "admin": "alice"})
    site.shell(f"echo secret | {as_alice}")
    wait_for(lambda: "millrace acl add" in refused("--profile", "alice"), "a denial for a user without ACLs")


if __name__ == "__main__":
    main()
