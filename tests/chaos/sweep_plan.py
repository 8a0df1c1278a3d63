# tests/chaos/sweep_plan.py: the trials that follow from a saved cluster's files, and which of them share a start.
"""The files come from a listing, so a new kind of file gets its trials without a change here."""

import collections
import dataclasses
import re

from sweep_client import METADATA
from sweep_faults import applies
from sweep_files import kinds, part_of

LEADER, FOLLOWER, STORE = ROLES = ("leader", "follower", "store")
LOG_DIRECTORY = "log-directory"
BACKUPS = ("the store's other objects", 0)  # they share starts like one more partition
LOCAL_PARTITION = re.compile(r"([^/]+)-(\d+)(?:/|$)")
STORED_PARTITION = re.compile(r"[^/]+/([^/_][^/]*)-[\w-]{22}/(\d+)(?:/|$)")


@dataclasses.dataclass(frozen=True)
class Trial:
    partitions: int  # of each topic in its saved cluster
    stop: str
    role: str
    kind: str  # of the file
    fault: str
    older: int | None  # which of the earlier copies
    node: int  # it is damaged, unless the store is, and then made the leader
    path: str
    partition: tuple[str, int] | None  # None if the file belongs to no single partition

    @property
    def cluster(self):
        return self.partitions, self.stop

    @property
    def name(self):
        return f"{self.stop},{self.role},{self.kind},{self.fault}{'' if self.older is None else self.older + 1}"


def owner_of(path, role, saved):
    """The partition that a path belongs to, or None."""
    match = (STORED_PARTITION if role == STORE else LOCAL_PARTITION).match(path)
    partition = match and (match[1], int(match[2]))
    return partition if partition in saved.truth.logs or partition == METADATA else None


def older_copies(saved, node, path):
    """The indexes of the earlier copies in which the path has other contents, each contents once."""
    seen, found = [part_of(saved.nodes[node], path)], []
    for index, copies in reversed(list(enumerate(saved.older))):
        if path in copies[node] and (part := part_of(copies[node], path)) not in seen:
            seen.append(part)
            found.insert(0, index)
    return found


def trials_of_owner(cluster, saved, role, owner, faults):
    """The trials of one partition's files, or of those of no partition."""
    # The metadata log has a leader of its own.
    leader = saved.controller if owner == METADATA else 1
    node = (2 if leader == 1 else 1) if role == FOLLOWER else leader
    files = saved.store if role == STORE else saved.nodes[node]
    paths = [path for path in files if owner_of(path, role, saved) == owner]
    # In a store, a folder is only the beginning of keys.
    for kind, path in kinds(path for path in paths if role != STORE or files[path]).items():
        for fault in (fault for fault in faults if applies(fault, files[path])):
            copies = [None] if fault != "older" else [] if role == STORE else older_copies(saved, node, path)
            for index in copies:
                partition = None if owner == METADATA else owner or (BACKUPS if role == STORE else None)
                yield Trial(*cluster, role, kind or LOG_DIRECTORY, fault, index, node, path, partition)


def all_trials(saved_clusters, faults):
    """Each topic's trials are dealt out among its partitions."""
    trials = []
    for cluster, saved in saved_clusters.items():
        for role in ROLES:
            choices, load = collections.defaultdict(list), collections.Counter()
            for owner in (None, METADATA, *saved.truth.logs):
                for trial in trials_of_owner(cluster, saved, role, owner, faults):
                    choices[trial.name].append(trial)
            for same in choices.values():
                trials.append(min(same, key=lambda trial: load[trial.partition, trial.fault == "unreadable"]))
                load[trials[-1].partition, trials[-1].fault == "unreadable"] += 1
    return trials


def grouped(trials):
    """Lists of trials that damage different partitions of one node."""
    groups, open_groups = [], collections.defaultdict(list)
    for trial in trials:
        # A failed read may end the node, which would cost the other faults a second start.
        candidates = open_groups[trial.cluster, trial.role, trial.fault == "unreadable"] if trial.partition else []
        group = next((g for g in candidates if all(other.partition != trial.partition for other in g)), None)
        if group is None:
            candidates.append(group := [])
            groups.append(group)
        group.append(trial)
    return groups
