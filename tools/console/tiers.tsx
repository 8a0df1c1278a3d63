// tools/console/tiers.tsx: tiered topics: local against remote bytes, and why uploads wait.
import { h } from "preact";
import { at, Items } from "./api";
import { bytes, count } from "./format";
import { Long } from "./json_text";
import { Load } from "./load";
import { Bar, Figure, Name, Table } from "./parts";

interface Condition {
    state: "ok" | "unknown" | "waiting" | "failing";
    cause: string | null;
    fix: string | null;
}
interface TieredPartition extends Condition {
    partition: number;
    localStartOffset: Long | null;
    lastTieredOffset: Long | null;
    localBytes: number | null;
    remoteBytes: number | null;
    copyLagBytes: number | null;
}
export interface TieredTopic extends Condition {
    topic: string;
    localBytes: number;
    replicaBytes: number;
    remoteBytes: number;
    remoteSegments: number;
    copyLagBytes: number;
    partitions?: TieredPartition[];
}

const TONES = { ok: "good", unknown: "warn", waiting: "warn", failing: "bad" };
const TROUBLES_MAX = 10;

const state = (of: Condition): JSX.Element => <span class={`state ${TONES[of.state]}`} title={of.cause ?? ""}>{of.state}</span>;

function Totals(props: { topics: TieredTopic[] }): JSX.Element {
    const sum = (of: (topic: TieredTopic) => number): string => bytes(props.topics.reduce((total, topic) => total + Number(of(topic)), 0));
    return (
        <div class="figures" data-testid="tier-totals">
            <Figure name="local, on leaders" value={sum((topic) => topic.localBytes)} />
            <Figure name="local, on all replicas" value={sum((topic) => topic.replicaBytes)} />
            <Figure name="remote" value={sum((topic) => topic.remoteBytes)} />
            <Figure name="to upload" value={sum((topic) => topic.copyLagBytes)} />
        </div>
    );
}

function Troubles(props: { topics: TieredTopic[] }): JSX.Element {
    return (
        <div>
            {props.topics.filter((topic) => topic.cause).slice(0, TROUBLES_MAX).map((topic) => (
                <section class="card" key={topic.topic} data-testid="tier-trouble">
                    <h2><Name of={topic.topic} /></h2>
                    <dl>
                        <dt>{topic.state}</dt><dd>{topic.cause}</dd>
                        {topic.fix && [<dt>fix</dt>, <dd>{topic.fix}</dd>]}
                    </dl>
                </section>
            ))}
        </div>
    );
}

function Listing(props: { topics: TieredTopic[] }): JSX.Element {
    const { topics } = props;
    if (topics.length === 0) {
        return <p class="quiet">No topic is tiered. To tier one, run: <code>millrace topic alter TOPIC -c remote.storage.enable=true</code></p>;
    }
    const share = (topic: TieredTopic): number => topic.remoteBytes / Math.max(1, topic.remoteBytes + topic.localBytes);
    return (
        <div>
            <Totals topics={topics} />
            <Table<TieredTopic> label="tiered topics" rows={topics} search={(topic) => topic.topic} columns={[
                { name: "topic", by: (topic) => topic.topic, show: (topic) => <Name of={topic.topic} href={at("topics", topic.topic)} /> },
                { name: "state", by: (topic) => topic.state, show: state },
                { name: "local", number: true, by: (topic) => topic.localBytes, show: (topic) => bytes(topic.localBytes) },
                { name: "remote", number: true, by: (topic) => topic.remoteBytes, show: (topic) => bytes(topic.remoteBytes) },
                { name: "remote share", wide: true, by: share, show: (topic) => <Bar part={share(topic)} label={`${Math.round(100 * share(topic))}% remote`} /> },
                { name: "remote segments", number: true, wide: true, by: (topic) => topic.remoteSegments, show: (topic) => count(topic.remoteSegments) },
                { name: "to upload", number: true, wide: true, by: (topic) => topic.copyLagBytes, show: (topic) => bytes(topic.copyLagBytes) },
            ]} />
            <Troubles topics={topics} />
        </div>
    );
}

export function Tiers(): JSX.Element {
    return (
        <div>
            <h1>Tiered storage</h1>
            <Load<Items<TieredTopic>> path="/tiers" every={5} show={(answer) => <Listing topics={answer.items} />} />
        </div>
    );
}

/// A part of a tiered topic's page.
export function TopicTiers(props: { topic: string }): JSX.Element {
    return (
        <Load<Items<TieredTopic>> path={at("tiers", props.topic)} every={5} calm={true} meanwhile={<span />} show={(answer) => (
            <section>
                <h2><a href="/tiers">Tiered storage</a></h2>
                <Totals topics={answer.items} />
                <Table<TieredPartition> label="tiered partitions" rows={answer.items[0].partitions ?? []} sorted="#" columns={[
                    { name: "#", number: true, by: (one) => one.partition, show: (one) => one.partition },
                    { name: "state", by: (one) => one.state, show: state },
                    { name: "local", number: true, by: (one) => one.localBytes ?? 0, show: (one) => bytes(one.localBytes) },
                    { name: "remote", number: true, by: (one) => one.remoteBytes ?? 0, show: (one) => bytes(one.remoteBytes) },
                    { name: "to upload", number: true, wide: true, by: (one) => one.copyLagBytes ?? 0, show: (one) => bytes(one.copyLagBytes) },
                    { name: "local start offset", number: true, wide: true, show: (one) => count(one.localStartOffset) },
                    { name: "last tiered offset", number: true, wide: true, show: (one) => count(one.lastTieredOffset) },
                ]} />
                <Troubles topics={answer.items} />
            </section>
        )} />
    );
}

/// For the figures at the top of a tiered topic's page.
export function RemoteSize(props: { topic: string }): JSX.Element {
    const figure = (size: number | null): JSX.Element => <Figure name="remote size" value={bytes(size)} />;
    return <Load<Items<TieredTopic>> path={at("tiers", props.topic)} every={15} calm={true} meanwhile={figure(null)}
                                     show={(answer) => figure(Number(answer.items[0].remoteBytes))} />;
}
