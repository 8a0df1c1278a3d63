// tools/console/mirrors.tsx: mirrors: their lag, the progress of the first copy, failed topics, and verifications.
import { Component, h } from "preact";
import { ask, at, Items } from "./api";
import { bytes, count, duration, moment, percent, plural } from "./format";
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
interface Compared {
    result: "equal" | "behind" | "unknown" | "different";
    timeMs: number;
    full: boolean;
    seed: Long;
    topics: number;
    partitions: number;
    wholePartitions: number;
    records: Long;
    undecidedRecords: Long;
    bytes: Long;
    configuredTopics: number;
    // Null: not compared.
    schemaRecords: number | null;
    groupOffsets: number | null;
    acls: number | null;
}
interface Finding { obstacle: string; result: Compared["result"]; text: string; fix: string }
/// `findings` has the first ones of each obstacle, and `obstacles` counts all.
interface Report extends Compared { connected: boolean; obstacles: Record<string, number>; findings: Finding[]; notCompared: string[] }
interface Mirror {
    name: string;
    source: string;
    sourceClusterId: string;
    connected: boolean;
    problem: string | null;
    lag: Long;
    lagMs: number;
    lateOffsets?: Long;
    progress: number;
    remainingMs: number | null;
    warnings: string[];
    verification?: (Compared & { firstFindings: string[] }) | null;
    topics: MirrorTopic[];
}

const TONES: Record<string, string> = { mirroring: "good", stopped: "", failed: "bad" };
const RESULT_TONES = { equal: "good", behind: "warn", unknown: "warn", different: "bad" };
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

function Result(props: { of: Compared["result"] }): JSX.Element {
    return <span class={`state ${RESULT_TONES[props.of]}`}>{props.of}</span>;
}

const row = (name: string, text: string): JSX.Element[] => [<dt>{name}</dt>, <dd>{text}</dd>];

function verdict(report: Report): string {
    if (report.result === "different") return "The copy differs from the source.";
    if (report.result === "unknown") return "It is unknown whether the copy equals the source.";
    if (report.result === "behind") return "The copy is behind the source. What was compared is equal.";
    return report.wholePartitions === report.partitions ? "The copy equals the source."
        : "What was compared is equal. To read all records, run mirror verify with --full.";
}

function compared_rows(report: Report): JSX.Element[][] {
    const sampled = report.wholePartitions < report.partitions ? `; the others by their ends and samples (seed ${report.seed})` : "";
    const counted = (name: string, value: number | null, word: string): JSX.Element[] => (value === null ? [] : row(name, plural(value, word)));
    return [
        row("records", `${count(report.records)} equal, in ${bytes(Number(report.bytes))} of the source`),
        row("partitions", `${count(report.wholePartitions)} of ${count(report.partitions)} compared whole${sampled}`),
        report.configuredTopics > 0 ? row("configs", `of ${plural(report.configuredTopics, "topic")}`) : [],
        counted("groups", report.groupOffsets, "offset"),
        counted("ACLs", report.acls, "binding"),
        counted("schemas", report.schemaRecords, "record"),
    ];
}

function Verification(props: { report: Report }): JSX.Element {
    const { report } = props;
    const undecided = Number(report.undecidedRecords);
    const notes = (undecided > 0 ? [`${plural(undecided, "record")} that only one side has, as compaction leaves them`] : []).concat(report.notCompared);
    const unlisted = Object.values(report.obstacles).reduce((total, one) => total + one, 0) - report.findings.length;
    return (
        <section class="card" aria-label="verification">
            <h2>Verification of {moment(report.timeMs)}</h2>
            <p role="status"><Result of={report.result} /> {verdict(report)}</p>
            <dl>
                {report.connected && compared_rows(report)}
                {notes.map((note) => row("not compared", note))}
            </dl>
            {report.findings.length > 0 && (
                <Table<Finding> label="findings" rows={report.findings} search={(one) => `${one.obstacle} ${one.text}`} columns={[
                    { name: "result", by: (one) => one.result, show: (one) => <Result of={one.result} /> },
                    { name: "obstacle", by: (one) => one.obstacle, show: (one) => one.obstacle },
                    { name: "finding", show: (one) => one.text },
                    { name: "fix", show: (one) => one.fix },
                ]} />
            )}
            {unlisted > 0 && <p class="quiet">Not listed: {plural(unlisted, "further finding")}.</p>}
        </section>
    );
}

function Status(props: { mirror: Mirror; report: Report | null; changed: () => void; verify: () => Promise<void> }): JSX.Element {
    const { mirror, report, changed, verify } = props;
    const has = (state: string): boolean => mirror.topics.some((topic) => topic.state === state);
    const order = (name: string) => async (): Promise<void> => {
        await ask(at("mirrors", mirror.name, name), "POST", {});
        forget("/mirrors");
        changed();
    };
    const is_behind = Number(mirror.lag) > 0;
    const late = Number(mirror.lateOffsets ?? 0);
    const last = mirror.verification;
    return (
        <div>
            <div class="figures">
                <Figure name="source" value={mirror.connected ? "connected" : "not connected"} tone={mirror.connected ? "good" : "bad"} />
                <Figure name="lag" value={plural(Number(mirror.lag), "record")} />
                <Figure name="since last caught up" value={duration(mirror.lagMs)} />
                {is_behind && <Figure name="remaining" value={duration(mirror.remainingMs)} />}
                {late > 0 && <Figure name="not copied, of stopped topics" value={plural(late, "offset")} tone="bad" />}
            </div>
            <section class="card">
                <dl>
                    <dt>source</dt><dd>{mirror.source} (cluster {mirror.sourceClusterId})</dd>
                    {mirror.problem && [<dt>problem</dt>, <dd>{mirror.problem}</dd>]}
                    {is_behind && [<dt>copied</dt>, <dd><Bar part={mirror.progress} label={`${percent(mirror.progress, 1)}%`} /></dd>]}
                    <dt>last verification</dt>
                    {last ? <dd><Result of={last.result} /> {moment(last.timeMs)}, {last.full ? "all records" : "ends and samples"} of {plural(last.topics, "topic")}</dd>
                          : <dd class="quiet">unknown</dd>}
                    {last && last.timeMs !== report?.timeMs && last.firstFindings.map((text) => row("finding", text))}
                    {mirror.warnings.slice(0, TROUBLES_MAX).map((warning) => [<dt>warning</dt>, <dd>{warning}</dd>])}
                </dl>
                <div class="controls">
                    {has("mirroring") && <Action name="Pause" needs={ALTER} run={order("pause")} />}
                    {has("paused") && <Action name="Resume" kind="main" needs={ALTER} run={order("resume")} />}
                    <Action name="Verify" needs={ALTER} run={verify} />
                </div>
            </section>
            {report && <Verification report={report} />}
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

/// `verified` has the mirror's name, because the page stays when the address changes to another mirror.
export class MirrorPage extends Component<{ name: string }, { verified: { name: string; report: Report } | null }> {
    constructor(props: { name: string }) {
        super(props);
        this.state = { verified: null };
    }
    render(): JSX.Element {
        const { name } = this.props;
        const { verified } = this.state;
        const verify = (again: () => void) => async (): Promise<void> => {
            this.setState({ verified: null });
            const answer = await ask<Items<Report>>(at("mirrors", name, "verify"), "POST", {});
            this.setState({ verified: { name, report: answer.items[0] } });
            again();
        };
        return (
            <div>
                <h1>Mirror <Name of={name} /></h1>
                <Load<Items<Mirror>> path={at("mirrors", name)} every={3} show={(answer, again) => (
                    <Status mirror={answer.items[0]} report={verified?.name === name ? verified.report : null} changed={again} verify={verify(again)} />
                )} />
            </div>
        );
    }
}
