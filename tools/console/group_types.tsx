// tools/console/group_types.tsx: the parts of a group's page that only share groups or streams groups have.
import { h } from "preact";
import { at, ConfigEntry, Deliveries, GroupDetails, Items, StreamsTask, Subtopology } from "./api";
import { count, duration, plural } from "./format";
import { Load } from "./load";
import { Figure, Name, Table } from "./parts";

type Partition = GroupDetails["partitions"][0];

function DeadLetterTopic(props: { group: string }): JSX.Element {
    return (
        <Load<Items<ConfigEntry>> path={at("configs", "groups", props.group)} calm={true} meanwhile={<span />} show={(configs) => {
            const topic = configs.items.find((entry) => entry.key === "errors.deadletterqueue.topic.name")?.value;
            return topic ? <p>Dead-letter topic: <Name of={topic} href={at("topics", topic, "messages")} /></p> : <p class="quiet">This group has no dead-letter topic.</p>;
        }} />
    );
}

export function ShareFigures({ group }: { group: GroupDetails }): JSX.Element {
    const total = (key: keyof Deliveries): string => (group.unreportedPartitions && group[key] !== null ? "≥ " : "") + count(group[key]);
    const failures = Number(group.deadLetterFailures ?? 0);
    const blocked = Number(group.deadLettersBlocked ?? 0);
    return (
        <section data-testid="deliveries">
            <div class="figures">
                <Figure name="in flight" value={total("inFlight")} />
                <Figure name="locked by members" value={total("acquired")} />
                <Figure name="redelivered" value={total("redelivered")} />
                <Figure name="dead letters" value={total("deadLetters")} tone={Number(group.deadLetters) > 0 ? "warn" : ""} />
            </div>
            <DeadLetterTopic group={group.group} />
            {failures > 0 && <p class="bad">{plural(failures, "record")} got no dead letter. See the broker's log.</p>}
            {blocked > 0 && <p class="bad">{plural(blocked, "record")} cannot be written to the dead-letter topic yet. Run millrace doctor for the reason.</p>}
            <p class="quiet">A partition's counts restart when its leader changes, and after some minutes without consumers.</p>
        </section>
    );
}

export function SharePartitions({ group }: { group: GroupDetails }): JSX.Element {
    const figure = (name: string, key: keyof Deliveries | "lag", wide: boolean) => (
        { name, number: true, wide, by: (one: Partition) => Number(one[key] ?? -1), show: (one: Partition) => count(one[key]) });
    return (
        <Table<Partition> label="partitions" rows={group.partitions} sorted="-lag" empty="No start offsets on topics that you may describe."
                          search={(one) => `${one.topic}-${one.partition}`} columns={[
            { name: "partition", by: (one) => one.topic, show: (one) => <Name of={`${one.topic}-${one.partition}`} href={at("topics", one.topic)} /> },
            { name: "start offset", number: true, wide: true, show: (one) => count(one.committed) },
            { name: "end offset", number: true, wide: true, show: (one) => count(one.end) },
            figure("lag", "lag", false),
            { name: "time lag", number: true, wide: true, by: (one) => one.behindMs ?? -1, show: (one) => duration(one.behindMs) },
            figure("in flight", "inFlight", false),
            figure("redelivered", "redelivered", true),
            figure("dead letters", "deadLetters", true),
            { name: "members", number: true, wide: true, show: (one) => count(one.memberIds?.length) },
        ]} />
    );
}

export function StreamsTasks({ group }: { group: GroupDetails }): JSX.Element {
    const clients = new Map(group.members.map((member) => [member.memberId, member.clientId]));
    const owners = (ids: (string | null)[]): string => ids.map((id) => clients.get(id ?? "") || id).join(", ") || "–";
    const name = (task: StreamsTask): string => `${task.subtopology}_${task.partition}`;
    const topics = (names: string[]): JSX.Element => <div>{names.length ? names.map((topic) => <div><Name of={topic} href={at("topics", topic)} /></div>) : "–"}</div>;
    const empty = group.state === "NotReady" ? "No tasks: a topic of the topology is missing or has the wrong number of partitions." : "No tasks are assigned.";
    return (
        <section data-testid="tasks">
            <h2>Tasks</h2>
            <Table<StreamsTask> label="tasks" rows={group.tasks ?? []} empty={empty} search={(one) => `${name(one)} ${owners([one.active])}`} columns={[
                { name: "task", show: name },
                { name: "active", show: (one) => <Name of={owners([one.active])} /> },
                { name: "standby", wide: true, show: (one) => <Name of={owners(one.standby)} /> },
                { name: "warm-up", wide: true, show: (one) => <Name of={owners(one.warmup)} /> },
            ]} />
            <h2>Topology</h2>
            <Table<Subtopology> label="subtopologies" rows={group.subtopologies ?? []} empty="The group has no topology." columns={[
                { name: "subtopology", show: (one) => one.id },
                { name: "source topics", show: (one) => topics(one.sourceTopics) },
                { name: "changelog topics", wide: true, show: (one) => topics(one.changelogTopics) },
            ]} />
        </section>
    );
}
