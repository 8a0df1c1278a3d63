// tools/console/topic.tsx: one topic: partitions and where they are, its configs, its records.
import { h } from "preact";
import { ask, at, ConfigEntry, Items, Rack, TopicDetails, TopicPartition } from "./api";
import { ConfigTable } from "./configs";
import { bytes, count, plural, rate } from "./format";
import { Long } from "./json_text";
import { live } from "./live";
import { forget, Load } from "./load";
import { Messages } from "./messages";
import { Action, Figure, Name, Table } from "./parts";
import { go } from "./place";
import { is_behind, is_being_added, partition_state } from "./replicas";
import { Permitted } from "./rights";
import { TopicSchemas } from "./schemas";
import { TopicTable } from "./tables";
import { RemoteSize, TopicTiers } from "./tiers";

const TABS = [["", "Partitions"], ["messages", "Messages"], ["schemas", "Schemas"], ["configs", "Configs"]];

export function TopicPage(props: { topic: string; tab: string }): JSX.Element {
    const { topic, tab } = props;
    return (
        <div>
            <p class="crumb"><a href="/topics">Topics</a></p>
            <h1>{topic}</h1>
            <nav class="tabs" aria-label="topic pages">
                {TABS.map(([path, name]) => (
                    <a href={at("topics", topic) + (path && "/" + path)} aria-current={path === tab ? "page" : undefined}>{name}</a>
                ))}
                <a href={`/topology?topic=${encodeURIComponent(topic)}`}>Topology</a>
            </nav>
            {tab === "messages" ? <Messages topic={topic} />
                : tab === "schemas" ? <TopicSchemas topic={topic} />
                : tab === "configs" ? (
                    <Load<Items<ConfigEntry>> path={at("configs", "topics", topic) + "?all=true"}
                          show={(entries, again) => <ConfigTable path={at("configs", "topics", topic)} entries={entries.items} changed={again} />} />
                ) : <Load<Items<TopicDetails>> path={at("topics", topic)} every={5} show={(answer, again) => <Partitions topic={answer.items[0]} changed={again} />} />}
        </div>
    );
}

function PartitionTable(props: { all: TopicPartition[]; racks: Rack[] }): JSX.Element {
    const { all, racks } = props;
    const places = new Map(racks.map((one) => [one.broker, one.rack ?? "no rack"]));
    const stands = (id: number): string => places.get(id) ?? "";
    return (
        <Table<TopicPartition> label="partitions" rows={all} sorted="#" columns={[
            { name: "#", number: true, by: (one) => one.partition, show: (one) => one.partition },
            { name: "state", by: (one) => partition_state(one).name, show: (one) => <span class={`state ${partition_state(one).tone}`}>{partition_state(one).name}</span> },
            { name: "replicas", show: (one) => (
                <span>{one.replicas.map((id) => (
                    <span class={`replica ${is_behind(one, id) ? "behind" : ""}`}
                          title={stands(id) + (is_behind(one, id) ? ", not in sync" : is_being_added(one, id) ? ", being added" : "")}>
                        {is_being_added(one, id) && "+"}{id === one.leader ? <b>{id}</b> : id} <small class="wide">{stands(id)}</small>
                    </span>
                ))}</span>
            ) },
            { name: "size", number: true, by: (one) => one.sizeBytes ?? 0, show: (one) => bytes(one.sizeBytes) },
            { name: "start offset", number: true, wide: true, by: (one) => Number(one.startOffset), show: (one) => count(one.startOffset) },
            { name: "end offset", number: true, wide: true, by: (one) => Number(one.endOffset), show: (one) => count(one.endOffset) },
        ]} />
    );
}

interface Reader { group: string; state: string; lag: Long | null }

/// Who waits for its records; whoever may not know it sees nothing of it.
function Readers(props: { topic: string }): JSX.Element {
    return (
        <Load<Items<Reader>> path={`/readers?topic=${encodeURIComponent(props.topic)}`} every={10} calm={true} meanwhile={<span />} show={(readers) => (
            <section>
                <h2>Consumer groups</h2>
                <Table<Reader> label="groups" rows={readers.items} search={(one) => one.group} empty="No consumer group with committed offsets for this topic was found." columns={[
                    { name: "group", by: (one) => one.group, show: (one) => <Name of={one.group} href={at("groups", one.group)} /> },
                    { name: "state", wide: true, by: (one) => one.state, show: (one) => one.state },
                    { name: "lag", number: true, by: (one) => Number(one.lag ?? -1), show: (one) => count(one.lag) },
                ]} />
            </section>
        )} />
    );
}

/// Of the busiest topics the live samples know how much goes through.
function Through(props: { topic: string }): JSX.Element | null {
    const flow = live.sample?.measured ? live.sample.topics.find((one) => one.topic === props.topic) : undefined;
    return flow ? <Figure name="produced · consumed (from commits)" value={`${rate(flow.bytesInPerSecond)} · ${rate(flow.bytesOutPerSecond)}`} /> : null;
}

function Removal(props: { topic: TopicDetails; changed: () => void }): JSX.Element {
    const { name, partitions } = props.topic;
    const needs = { operation: "DELETE", topic: name };
    const empty = async (): Promise<void> => {
        // Some partitions may have been emptied even if the request fails.
        await ask(at("topics", name, "trim"), "POST", { before: "latest" }).finally(props.changed);
    };
    return (
        <div class="results changes">
            <Permitted needs={needs} show={() => (
                <Action name="Empty topic" kind="danger" confirm={`Delete all records of ${name}? The topic and its configs remain. This cannot be undone.`} run={empty} />
            )} />
            <Action name="Delete topic" kind="danger" needs={needs} confirm={`Delete ${name} and its ${plural(partitions.length, "partition")}? This cannot be undone.`} run={async () => {
                await ask(at("topics", name), "DELETE");
                forget("/");
                go("/topics");
            }} />
        </div>
    );
}

function Partitions(props: { topic: TopicDetails; changed: () => void }): JSX.Element {
    const { topic } = props;
    const all = topic.partitions;
    // A sum is unknown when one of its parts is.
    const sum = (of: (partition: TopicPartition) => Long | null): bigint | null => {
        const parts = all.map(of);
        return parts.some((part) => part === null || Number(part) < 0) ? null : parts.reduce((total: bigint, part) => total + BigInt(part ?? 0), 0n);
    };
    const [starts, ends, size] = [sum((one) => one.startOffset), sum((one) => one.endOffset), sum((one) => one.sizeBytes)];
    const tiered = topic.configs?.["remote.storage.enable"] === "true" || topic.configs?.["remote.mount.url"] !== undefined;
    const unsafe = all.filter((partition) => partition.rackSafe === false).length;
    return (
        <div>
            <div class="figures">
                <Figure name={all.length === 1 ? "partition" : "partitions"} value={count(all.length)} />
                <Figure name="records" value={count(starts === null || ends === null ? null : String(ends - starts))} />
                <Figure name={tiered ? "local size without replication" : "size without replication"} value={bytes(size === null ? null : Number(size))} />
                {tiered && <RemoteSize topic={topic.name} />}
                <Through topic={topic.name} />
                {unsafe > 0 && <Figure name="not rack-safe" value={count(unsafe)} tone="warn" href={`/topology?topic=${encodeURIComponent(topic.name)}`} />}
            </div>
            <Load<Items<Rack>> path="/racks" calm={true} meanwhile={<PartitionTable all={all} racks={[]} />}
                               show={(racks) => <PartitionTable all={all} racks={racks.items} />} />
            {topic.configs?.["table.enable"] === "true" && <TopicTable topic={topic.name} />}
            {tiered && <TopicTiers topic={topic.name} />}
            <Readers topic={topic.name} />
            {!topic.internal && <Permitted show={() => <Removal topic={topic} changed={props.changed} />} />}
        </div>
    );
}
