#!/usr/bin/env python3
# tests/interop/0107_tiered_directory.py: a directory of a Kafka with a tiered topic is refused and left as it is.
"""Apache Kafka creates the topic and is killed. Millrace is then started on its directory, without
remote.log.storage.system.enable."""

import hashlib

from harness import Broker, World, check, check_equal, check_in, jvm, main, wait_for

import wire


def contents(broker: Broker) -> dict[str, str]:
    return {
        str(path): hashlib.sha256(path.read_bytes()).hexdigest() if path.is_file() else ""
        for path in broker.data.rglob("*")
    }


def check_refused(broker: Broker) -> None:
    before, logged = contents(broker), broker.log.stat().st_size
    del broker.settings["remote.log.storage.system.enable"]
    broker.write_config()
    broker.kind = "millrace"
    broker.start(wait=False)
    wait_for(lambda: not broker.alive(), "the start to fail", 60)
    code, broker.process = broker.process.returncode, None
    said = broker.log.read_bytes()[logged:].decode()
    check(code > 0, f"exit {code}\n{said}")
    for words in ("error:", "fix:", "remote.storage.enable=true", "archive"):
        check_in(words, said, "the log of the refused start")
    check_equal(contents(broker), before, "the directory")


def test_it_is_refused_and_unchanged(world: World) -> None:
    world.only_millrace()
    java = jvm("NoRemoteStore", source=True)
    classes = java[java.index("-cp") + 1].split(":")[-1]
    broker = world.broker(
        "kafka",
        remote_log_storage_system_enable="true",
        remote_log_storage_manager_class_name="NoRemoteStore",
        remote_log_storage_manager_class_path=f"{classes}/",
        remote_log_metadata_manager_listener_name="PLAINTEXT",
        rlmm_config_remote_log_metadata_topic_replication_factor=1,
        rlmm_config_remote_log_metadata_topic_num_partitions=1,
    )
    with wire.Connection(broker.port) as connection:
        error, text = connection.create_topic("archive", configs=[("remote.storage.enable", "true")])
        check_equal(error, 0, f"create the tiered topic: {text}")
        check_equal(connection.produce("archive", wire.batch([b"kept"]))[0], 0, "produce")
    broker.kill()  # its clean stop hangs while its remote log metadata manager is still starting
    check_refused(broker)


if __name__ == "__main__":
    main()
