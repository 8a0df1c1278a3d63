// tools/console/mirrors.tsx: mirrors: their lag, the progress of the first copy, and topics that have failed.
import { h } from "preact";
import { ask, at, Items } from "./api";
import { count, duration, percent, plural } from "./format";
import { Long } from "./json_text";
import { forget, Load } from "./load";
import { Action, Bar, Figure, Name, Table } from "./parts";
import { ALTER } from "./rights";

interface ListedMirror { name: string; source: string; states: Record<string, number> }
interface MirrorPartition { lag: Long; lagMs: number; skipped: Long }
interface MirrorTopic {
    topic: string;
    state: string;
    reason: string | null;
    cause: string | null;
    fix: string | null;
    partitions: MirrorPartition[];
}
interface Mirror {
    name: string;
    source: string;
    sourceClusterId: string;
    connected: boolean;
    problem: string | null;
    lag: Long;
    lagMs: number;
    progress: number;
    remainingMs: number | null;
    warnings: string[];
    topics: MirrorTopic[];
}

const TONES: Record<string, string> = { mirroring: "good", stopped: "", failed: "bad" };
const TROUBLES_MAX = 10;

const sum = (topic: MirrorTopic, key: "lag" | "skipped"): number =>
    topic.partitions.reduce((total, one) => total + Math.max(0, Number(one[key])), 0);
const lag_ms = (topic: MirrorTopic): number => topic.partitions.reduce((most, one) => Math.max(most, one.lagMs), 0);

function Listing(props: { mirrors: ListedMirror[] }): JSX.Element {
    if (props.mirrors.length === 0) {
        return <p class="quiet">The cluster has no mirrors. To add one, run: <code>millrace mirror create NAME --source HOST:PORT</code></p>;
    }
    const states = (mirror: ListedMirror): string => Object.entries(mirror.states).map(([state, topics]) => `${count(topics)} ${state}`).join(", ");
    return (
        <Table<ListedMirror> label="mirrors" rows={props.mirrors} columns={[
            { name: "mirror", by: (one) => one.name, show: (one) => <Name of={one.name} href={at("mirrors", one.name)} /> },
            { name: "source", wide: true, by: (one) => one.source, show: (one) => <Name of={one.source} /> },
            { name: "topics", by: states, show: states },
        ]} />
    );
}

export function Mirrors(): JSX.Element {
    return (
        <div>
            <h1>Mirrors</h1>
            <Load<Items<ListedMirror>> path="/mirrors" every={5} show={(answer) => <Listing mirrors={answer.items} />} />
        </div>
    );
}

function Status(props: { mirror: Mirror; changed: () => void }): JSX.Element {
    const { mirror, changed } = props;
    const has = (state: string): boolean => mirror.topics.some((topic) => topic.state === state);
    const order = (name: string) => async (): Promise<void> => {
        await ask(at("mirrors", mirror.name, name), "POST", {});
        forget("/mirrors");
        changed();
    };
    const is_behind = Number(mirror.lag) > 0;
    return (
        <div>
            <div class="figures">
                <Figure name="source" value={mirror.connected ? "connected" : "not connected"} tone={mirror.connected ? "good" : "bad"} />
                <Figure name="lag" value={plural(Number(mirror.lag), "record")} />
                <Figure name="since last caught up" value={duration(mirror.lagMs)} />
                {is_behind && <Figure name="remaining" value={duration(mirror.remainingMs)} />}
            </div>
            <section class="card">
                <dl>
                    <dt>source</dt><dd>{mirror.source} (cluster {mirror.sourceClusterId})</dd>
                    {mirror.problem && [<dt>problem</dt>, <dd>{mirror.problem}</dd>]}
                    {is_behind && [<dt>copied</dt>, <dd><Bar part={mirror.progress} label={`${percent(mirror.progress, 1)}%`} /></dd>]}
                    {mirror.warnings.slice(0, TROUBLES_MAX).map((warning) => [<dt>warning</dt>, <dd>{warning}</dd>])}
                </dl>
                <div class="controls">
                    {has("mirroring") && <Action name="Pause" needs={ALTER} run={order("pause")} />}
                    {has("paused") && <Action name="Resume" kind="main" needs={ALTER} run={order("resume")} />}
                </div>
            </section>
            <Table<MirrorTopic> label="mirror topics" rows={mirror.topics} search={(topic) => topic.topic} columns={[
                { name: "topic", by: (topic) => topic.topic, show: (topic) => <Name of={topic.topic} href={at("topics", topic.topic)} /> },
                { name: "state", by: (topic) => topic.state,
                  show: (topic) => <span class={`state ${TONES[topic.state] ?? "warn"}`}>{topic.state}{topic.reason && `: ${topic.reason}`}</span> },
                { name: "lag", number: true, by: (topic) => sum(topic, "lag"), show: (topic) => count(sum(topic, "lag")) },
                { name: "lag time", number: true, wide: true, by: lag_ms, show: (topic) => duration(lag_ms(topic)) },
                { name: "skipped", number: true, wide: true, by: (topic) => sum(topic, "skipped"), show: (topic) => count(sum(topic, "skipped")) },
            ]} />
            {mirror.topics.filter((topic) => topic.cause && (topic.reason || mirror.connected)).slice(0, TROUBLES_MAX).map((topic) => (
                <section class="card" key={topic.topic}>
                    <h2><Name of={topic.topic} /></h2>
                    <dl><dt>cause</dt><dd>{topic.cause}</dd><dt>fix</dt><dd>{topic.fix}</dd></dl>
                </section>
            ))}
        </div>
    );
}

export function MirrorPage(props: { name: string }): JSX.Element {
    return (
        <div>
            <h1>Mirror <Name of={props.name} /></h1>
            <Load<Items<Mirror>> path={at("mirrors", props.name)} every={3} show={(answer, again) => <Status mirror={answer.items[0]} changed={again} />} />
        </div>
    );
}
