# tests/chaos/sweep_client.py: a client that writes to many partitions, reads them, and notes what is wrong.
"""Every step is retried until it succeeds or the client's patience ends. A partition that fails a step gets a Problem
and is left out of the later steps, so the other partitions are judged by themselves."""

import base64
import contextlib
import dataclasses
import http.client
import json
import time

from cluster import EARLIEST, LATEST, LOCAL_START, list_offset
from record_fixtures import Record, batch_of
from sweep_requests import Requests
from sweep_truth import ABORTED, COMMITTED, OPEN, TRANSACTIONAL_BIT, Consumer, CorruptBatch, Written

import wire

WRONG, UNAVAILABLE = "WRONG", "UNAVAILABLE"
OFFSETS, TRANSACTIONS, SCHEMAS = ("__consumer_offsets", 0), ("__transaction_state", 0), ("_schemas", 0)
METADATA = ("__cluster_metadata", 0)
SEGMENT_MS = 3_600_000
PLAIN_PRODUCER = (1 << 41, 0)  # above the ids that a controller assigns
DUPLICATE_SEQUENCE = 46
EMPTY_FETCHES_MAX = 5  # a read from the store may take longer than a fetch waits
SMALL_FETCH_BYTES = 3000  # such fetches begin inside segments, and so use the offset index
NETWORK_ERRORS = (OSError, wire.Closed, http.client.HTTPException)


@dataclasses.dataclass
class Problem:
    partition: tuple[str, int]
    verdict: str
    text: str
    healthy: bool | None  # what `health` said at that time
    is_timeout: bool


class Wrong(str):
    """The result of an attempt that no retry makes good."""


class WrongIfItLasts(str):
    """The result of an attempt that is only late at first, such as a high watermark below an acknowledged record."""


def error_text(request, error):
    return f"{request} gets error {error}" if error else None


class Client:
    def __init__(self, cluster, truth, patience):
        self.cluster, self.truth, self.patience = cluster, truth, patience
        self.leader = None  # while this node runs, it is elected and gets all requests
        self.stage = ""  # begins the text of a problem
        self.problems, self.failed = [], set()
        self.health = lambda: None
        self.before_retry = lambda: None  # may raise, to end the waiting
        self._connections, self._not_led = {}, set()

    # ---- retries ----

    def _connection(self, number):
        if number not in self._connections:
            self._connections[number] = Requests(self.cluster.nodes[number].port, self.patience)
        return self._connections[number]

    def _disconnect(self, number):
        if number in self._connections:
            self._connections.pop(number).socket.close()

    def close(self):
        for number in list(self._connections):
            self._disconnect(number)

    def _routes(self, partitions, reasons):
        """Node to the partitions that it can be asked about now. The others get a reason."""
        living = self.cluster.living()
        wanted = self.leader if self.leader in living else None
        if partitions == [METADATA] and living:
            return {wanted or max(living): partitions}
        # A damaged node may never answer, so it is asked last.
        asked = max(living, default=None)
        routes, misordered, electable = {}, [], []
        try:
            topics = self._connection(asked).metadata(None)["topics"] if asked else {}
            states = {(topic, row[1]): row[2:] for topic, (_, rows) in topics.items() for row in rows}
            for partition in partitions:
                leader, replicas, isr = states.get(partition, (-1, [], []))
                if leader not in living:
                    reasons[partition] = "no leader"
                elif wanted in (None, leader) or partition in self._not_led:
                    routes.setdefault(leader, []).append(partition)
                else:
                    reasons[partition] = f"node {wanted} does not lead again"
                    misordered += [partition] if replicas[0] != wanted else []
                    electable += [partition] if wanted in isr else []
            if misordered:
                self._connection(asked).reorder(misordered, sorted(self.cluster.nodes, key=lambda n: n != wanted))
            if electable:
                self._connection(asked).elect_preferred(electable)
        except NETWORK_ERRORS as error:
            self._disconnect(asked)
            reasons.update({p: reasons.get(p, f"node {asked} does not answer: {error!r}") for p in partitions})
        return routes

    def until_done(self, partitions, attempt):
        """attempt(connection, partitions) maps those that are not done to a reason."""
        pending, reasons, began = [p for p in partitions if p not in self.failed], {}, time.monotonic()
        while pending:
            is_last = time.monotonic() - began > self.patience
            for number, led in self._routes(pending, reasons).items():
                try:
                    results = attempt(self._connection(number), led)
                except NETWORK_ERRORS as error:
                    self._disconnect(number)
                    results = dict.fromkeys(led, f"node {number} does not answer: {error!r}")
                reasons.update({partition: results.get(partition) for partition in led})
            self._note({p: reasons[p] for p in pending if reasons[p] and (is_last or isinstance(reasons[p], Wrong))})
            pending = [p for p in pending if reasons[p] and p not in self.failed]
            if is_last:
                began = time.monotonic()  # what is left goes to the other replicas now
            if pending:
                self.before_retry()
                time.sleep(min(0.02 + (time.monotonic() - began) / 5, 1))

    def _note(self, reasons):
        healthy = self.health() if reasons else None
        for partition, reason in reasons.items():
            verdict = WRONG if isinstance(reason, Wrong | WrongIfItLasts) else UNAVAILABLE
            self.problems.append(
                Problem(partition, verdict, f"{self.stage}{reason}", healthy, not isinstance(reason, Wrong))
            )
            (self._not_led if reason.endswith("does not lead again") else self.failed).add(partition)

    def ask(self, partition, attempt):
        """attempt(connection) returns a reason unless it is done. Returns whether it was done."""
        self.until_done([partition], lambda connection, _: {partition: attempt(connection)})
        return partition not in self.failed

    def wait_until_in_sync(self):
        def attempt(connection, partitions):
            topics, count = connection.metadata(None)["topics"], len(self.cluster.living())
            complete = {(topic, row[1]) for topic, (_, rows) in topics.items() for row in rows if len(row[4]) >= count}
            return {p: "a replica stays out of sync" for p in partitions if p not in complete | self._not_led}

        self.until_done(self.truth.logs, attempt)

    # ---- writing ----

    def roll(self):
        """The next batch of each partition begins a segment."""
        self.truth.clock += SEGMENT_MS + 1000

    def write(self, partitions, pairs, writer=None):
        """One batch of (key, value) to each partition, in the transaction of `writer` if there is one."""
        truth, partitions = self.truth, [p for p in partitions if p not in self.failed]
        producer = truth.producers[writer] if writer else PLAIN_PRODUCER
        if writer and not (partitions and self._add_to_transaction(writer, partitions)):
            return
        truth.clock += 1
        options = {"timestamp": truth.clock, "attributes": TRANSACTIONAL_BIT if writer else 0}
        sequences = {p: truth.logs[p].sequences.get(producer, 0) for p in partitions}
        records = [Record(*pair) for pair in pairs]
        batches = {s: batch_of(records, producer=(*producer, s), **options) for s in set(sequences.values())}

        def acknowledged(partition, offset):
            log = truth.logs[partition]
            if offset < log.end:
                return Wrong(f"offset {offset} is given to a second record")
            for at, pair in enumerate(pairs, offset):
                log.records[at] = Written(*pair, truth.clock, OPEN if writer else COMMITTED, writer)
            log.end, log.in_doubt = offset + len(pairs), False
            log.sequences[producer] = sequences[partition] + len(pairs)
            log.last_batch = log.last_batch if writer else (batches[sequences[partition]], offset)
            return None

        def attempt(connection, led):
            for partition in led:
                truth.logs[partition].in_doubt = True
            answers = connection.write({p: batches[sequences[p]] for p in led}, writer)
            return {p: error_text("Produce", error) or acknowledged(p, at) for p, (error, at) in answers.items()}

        self.until_done(partitions, attempt)

    def repeat_last_batches(self):
        """A producer's retry must not be stored again."""

        def attempt(connection, led):
            answers, reasons = connection.write({p: self.truth.logs[p].last_batch[0] for p in led}), {}
            for partition, (error, offset) in answers.items():
                if error not in (0, DUPLICATE_SEQUENCE):
                    reasons[partition] = error_text("a producer's retry", error)
                elif error == 0 and offset != self.truth.logs[partition].last_batch[1]:
                    self.truth.logs[partition].in_doubt = True
                    reasons[partition] = Wrong("a producer's retry is stored again")
            return reasons

        self.until_done([p for p, log in self.truth.logs.items() if log.last_batch], attempt)

    def init_producer(self, writer):
        def attempt(connection):
            error, *producer = connection.init_producer(writer)
            known = self.truth.producers.get(writer)
            if not error and known and not (producer[0] == known[0] and producer[1] > known[1]):
                return Wrong(f"a transactional id with producer id and epoch {known} gets {producer}")
            if not error:
                self.truth.producers[writer] = tuple(producer)
            return error_text("InitProducerId", error)

        self.ask(TRANSACTIONS, attempt)

    def _add_to_transaction(self, writer, partitions):
        producer = self.truth.producers[writer]
        return self.ask(
            TRANSACTIONS, lambda c: error_text("AddPartitionsToTxn", c.add_to_transaction(writer, producer, partitions))
        )

    def end_transaction(self, writer, commit):
        """Returns when the markers are written."""
        logs, producer = self.truth.logs, self.truth.producers[writer]
        records = [
            (p, r) for p, log in logs.items() for r in log.records.values() if (r.state, r.writer) == (OPEN, writer)
        ]
        partitions = {partition: logs[partition].in_doubt for partition, _ in records}
        for partition in partitions:
            logs[partition].in_doubt = True
        if not records or not self.ask(
            TRANSACTIONS, lambda c: error_text("EndTxn", c.end_transaction(writer, producer, commit))
        ):
            return
        for partition, record in records:
            record.state, logs[partition].in_doubt = COMMITTED if commit else ABORTED, partitions[partition]

        def marked(connection, led):
            ends = connection.offsets(dict.fromkeys(led, LATEST))
            return {
                p: "a transaction gets no marker" for p, (error, end) in ends.items() if error or end <= logs[p].end
            }

        self.until_done(partitions, marked)

    def commit_offsets(self, group, offsets):
        known = self.truth.group_offsets.pop(group, {})  # unknown until the answer
        if self.ask(OFFSETS, lambda c: error_text("OffsetCommit", c.commit_offsets(group, offsets))):
            self.truth.group_offsets[group] = known | offsets

    def configure(self, topic, configs):
        self.ask(METADATA, lambda c: error_text("IncrementalAlterConfigs", c.configure(topic, configs)))

    def compact(self, partitions):
        """Returns when the leaders' cleaners have passed all that was written so far."""
        logs = self.truth.logs
        self.write(partitions, [(b"pass", b"replaced"), (b"pass", b"kept")])
        replaced = {partition: logs[partition].end - 2 for partition in partitions}
        self.roll()
        self.write(partitions, [(b"roll", b"%d" % self.truth.clock)])

        def attempt(connection, led):
            reasons = {}
            for partition, (error, _, _, _, data) in connection.read({p: replaced[p] for p in led}, False).items():
                consumer = Consumer(replaced[partition], False)
                try:
                    consumer.take(data, [])
                except CorruptBatch as corrupt:
                    reasons[partition] = Wrong(f"a consumer gets {corrupt}")
                    continue
                if not consumer.got or replaced[partition] in consumer.got:
                    reasons[partition] = error_text("Fetch", error) or "the cleaner does not compact the log"
            return reasons

        self.until_done(partitions, attempt)

    def wait_until_tiered(self, partitions):
        """Until the leaders have only the segment of the last record."""

        def attempt(connection, led):
            starts = {p: list_offset(connection, *p, LOCAL_START)[2] for p in led}
            return {p: "a segment does not move to the store" for p in led if starts[p] < self.truth.logs[p].end - 1}

        self.until_done(partitions, attempt)

    # ---- reading ----

    @staticmethod
    def consume(connection, starts, committed, max_bytes=1 << 20):
        """Reads up to the ends that the leader names. Returns the consumers, and why some did not get there."""
        consumers, reasons = {p: Consumer(start, committed) for p, start in starts.items()}, {}
        empty_fetches = dict.fromkeys(starts, 0)
        while empty_fetches:
            answers = connection.read({p: consumers[p].position for p in empty_fetches}, committed, max_bytes)
            for partition, (error, watermark, stable, aborted, data) in answers.items():
                consumer, before = consumers[partition], consumers[partition].position
                try:
                    consumer.take(data, aborted)
                except CorruptBatch as corrupt:
                    reasons[partition] = Wrong(f"a consumer gets {corrupt}")
                empty_fetches[partition] = 0 if consumer.position > before else empty_fetches[partition] + 1
                if error or empty_fetches[partition] > EMPTY_FETCHES_MAX:
                    reasons[partition] = error_text(f"Fetch at {before}", error) or f"Fetch at {before} gets nothing"
                if partition in reasons or consumer.position >= (stable if committed else watermark):
                    del empty_fetches[partition]
        return consumers, reasons

    def _read_once(self, connection, partitions, thorough):
        logs, reasons = self.truth.logs, {}
        for partition, (error, start) in connection.offsets(dict.fromkeys(partitions, EARLIEST)).items():
            if error:
                reasons[partition] = error_text("ListOffsets", error)
            elif start != logs[partition].start:
                reasons[partition] = Wrong(f"the log starts at {start}, not at {logs[partition].start}")
        for committed in (True, False):
            starts = {p: logs[p].start for p in partitions if p not in reasons}
            max_bytes = SMALL_FETCH_BYTES if thorough and not committed else 1 << 20
            consumers, stopped = self.consume(connection, starts, committed, max_bytes)
            for partition, consumer in consumers.items():
                log, level = logs[partition], "read_committed" if committed else "read_uncommitted"
                if differences := log.differences(consumer.got, consumer.position, committed):
                    reasons[partition] = Wrong(f"{level} has {', '.join(differences)}")
                elif partition in stopped:
                    reasons[partition] = stopped[partition]
                elif consumer.position < (log.stable_end() if committed else log.end):
                    reasons[partition] = self._short_log(connection, partition, level)
        if thorough:
            reasons |= self._search_by_time(connection, [p for p in partitions if p not in reasons])
        return reasons

    def _short_log(self, connection, partition, level):
        (error, end), known = connection.offsets({partition: LATEST})[partition], self.truth.logs[partition].end
        if not error and end < known:
            return WrongIfItLasts(f"the log ends at {end}, but offset {known - 1} was acknowledged")
        return f"{level} does not reach the log's end"

    def _search_by_time(self, connection, partitions):
        """For the last batch of each segment."""
        searches, reasons = {}, {}
        for partition in partitions:
            log = self.truth.logs[partition]
            if not (log.compacted or log.internal):
                firsts = {r.timestamp: o for o, r in reversed(log.records.items()) if o >= log.start}
                searches[partition] = [
                    (t, o) for t, o in firsts.items() if firsts.keys().isdisjoint(range(t + 1, t + 99))
                ]
        while searches := {p: left for p, left in searches.items() if left and p not in reasons}:
            asked = {partition: left.pop() for partition, left in searches.items()}
            for partition, (error, offset) in connection.offsets({p: t for p, (t, _) in asked.items()}).items():
                if error:
                    reasons[partition] = error_text("ListOffsets by time", error)
                elif offset != asked[partition][1]:
                    reasons[partition] = Wrong(f"ListOffsets by time finds {offset}, not {asked[partition][1]}")
        return reasons

    def check_records(self, partitions, thorough=False):
        def attempt(connection, led):
            reasons = self._read_once(connection, led, thorough)
            # A consumer that reads for longer than delete.retention.ms may miss a tombstone or a marker.
            raced = [
                p for p, reason in reasons.items() if isinstance(reason, Wrong) and self.truth.logs[p].cleaner_runs
            ]
            return reasons | dict.fromkeys(raced) | (self._read_once(connection, raced, thorough) if raced else {})

        self.until_done(partitions, attempt)

    def registry(self, number, method, path, body=None):
        """(status, JSON)."""
        connection = http.client.HTTPConnection("127.0.0.1", self.cluster.admin_ports[number], timeout=self.patience)
        login = base64.b64encode(f"alice:{self.truth.password}".encode()).decode()
        headers = {"Content-Type": "application/json", "Authorization": f"Basic {login}"}
        with contextlib.closing(connection):
            connection.request(method, path, body and json.dumps(body), headers)
            answer = connection.getresponse()
            return answer.status, json.loads(answer.read())

    def number_of(self, connection):
        return next(number for number, known in self._connections.items() if known is connection)

    def check_services(self):
        """Group offsets, schemas, ACLs and the user's password."""
        truth = self.truth

        def offsets(connection):
            for group, wanted in truth.group_offsets.items():
                error, found = connection.committed_offsets(group)
                if error or found != wanted:
                    return error_text("OffsetFetch", error) or Wrong(f"group {group} has {found}, not {wanted}")
            return None

        def schemas(connection):
            for schema_id, wanted in truth.schemas.items():
                status, found = self.registry(self.number_of(connection), "GET", f"/schemas/ids/{schema_id}")
                if status not in (200, 404):
                    return f"the schema registry answers with status {status}"
                if found.get("schema") != wanted:
                    return Wrong(f"schema {schema_id} is {found}")
            return None

        def security(connection):
            error, found = connection.acls()
            if error or found != truth.acls:
                return error_text("DescribeAcls", error) or Wrong(f"the ACLs differ in {found ^ truth.acls}")
            with Requests(self.cluster.user_ports[self.number_of(connection)], self.patience) as login:
                return None if login.logs_in("alice", truth.password) else Wrong("the user's password is refused")

        self.ask(OFFSETS, offsets)
        if truth.schemas:
            self.ask(SCHEMAS, schemas)
        self.ask(METADATA, security)
