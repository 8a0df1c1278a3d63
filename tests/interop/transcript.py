# tests/interop/transcript.py: what one node answered and wrote, in a form that can be compared with another node's.
import functools
import itertools
import json

from cluster import batches_of
from group_requests import OFFSETS_TOPIC, SECONDS, STATE_TOPIC, Link, Session, decode_record
from harness import wait_for

OWN_TEXTS = ("error_message", "acknowledge_error_message", "status_detail")
ORDERED = (
    "acquired_records",
    "state_batches",
    "assignment_epochs",
    "headers",
    "acknowledgement_batches",
    "acknowledge_types",
)


class Transcript:
    """Each entry is (what was asked, the result). `link` sends requests that are not noted."""

    def __init__(self, world, node, topic_ids):
        self.world, self.node, self.ids = world, node, topic_ids
        self.link, self.entries = Link(world, node.port), []
        self.names = {topic_id: f"id of {name}" for name, topic_id in topic_ids.items()}
        self.decode = functools.cache(decode_record)

    def plain(self, value, name=""):
        """Texts and times are each broker's own. Lists that Kafka keeps in hash maps have no order."""
        if isinstance(value, dict):
            return {key: self.plain(part, key) for key, part in value.items() if key not in OWN_TEXTS}
        if isinstance(value, list | tuple):
            parts = [self.plain(part) for part in value]
            return parts if name in ORDERED or isinstance(value, tuple) else sorted(parts, key=json.dumps)
        if isinstance(value, bytes) and name == "records":
            return [f"{first}-{last}, CRC {batch[17:21].hex()}" for first, last, batch in batches_of(value)]
        if isinstance(value, bytes):
            return self.names.get(value) or value.decode("latin-1").replace("\0", "0")
        if name == "port" and value == self.node.port:
            return "the node's"
        return "a time" if name.endswith("timestamp") and value > 0 else value

    def note(self, what, result):
        self.entries.append((what, json.dumps(self.plain(result))))

    def ask(self, api, version=None, link=None, **request):
        answer = (link or self.link).call(api, version, **request)
        self.note(f"{api}{'' if version is None else f' v{version}'} {json.dumps(self.plain(request))}", answer)
        return answer

    def session(self, group, member, topic, partitions=(0,)):
        """On a connection of its own."""
        link = Link(self.world, self.node.port)
        session = Session(functools.partial(self.ask, link=link), group, member, self.ids[topic], partitions)
        session.disconnect = link.socket.close
        return session

    def records(self, topic, group):
        decoded = (self.decode(topic, record) for record in self.link.records(topic))
        return [one for one in decoded if one[1].get("group_id", one[1].get("group")) == group]

    def wait_for_last(self, topic, group, kind, condition):
        """Until the value of the group's last record of this type meets the condition."""

        def written():
            values = [value for name, _, value in self.records(topic, group) if name == kind]
            return values and condition(values[-1])

        wait_for(written, f"a {kind} of {group} on {self.node.kind}", SECONDS)

    def note_records(self, group, without=()):
        """Neighbours of one type are ordered by member, and the share state by partition."""
        runs = itertools.groupby(self.records(OFFSETS_TOPIC, group), key=lambda one: one[0])
        found = [one for _, run in runs for one in sorted(run, key=lambda one: one[1].get("member_id", ""))]
        found += sorted(self.records(STATE_TOPIC, group), key=lambda one: tuple(one[1].values()))
        for kind, key, value in found:
            kept = value and {name: part for name, part in value.items() if name not in without}
            if kept and kind == "ShareGroupTargetAssignmentMember":  # Kafka keeps a former topic, without partitions
                kept["topic_partitions"] = [row for row in kept["topic_partitions"] if row["partitions"]]
            self.note(f"record {kind} {json.dumps(self.plain(key))}", kept)
