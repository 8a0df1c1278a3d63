// tools/console/overview.tsx: is all well, what is not, and what to do: before anything else.
import { Component, h } from "preact";
import { at, Items, Sample } from "./api";
import { bytes, count, duration, lag_of, percent, rate } from "./format";
import { Plots } from "./history";
import { live } from "./live";
import { Load } from "./load";
import { Bar, Figure, Name, Table } from "./parts";
import { state_of } from "./reassign_progress";
import { Repair } from "./repair";
import { Traffic } from "./traffic";

interface Check { check: string; state: string; found: string; do: string }
const TOP = 5;

export class Overview extends Component<{}, {}> {
    private leave = (): void => {};

    componentDidMount(): void {
        this.leave = live.listen(() => this.forceUpdate());
    }
    componentWillUnmount(): void {
        this.leave();
    }
    render(): JSX.Element {
        const { sample } = live;
        return (
            <div>
                <h1>Overview</h1>
                <Numbers sample={sample} />
                {sample?.cluster.unknown?.includes("topics") && <p class="quiet">These figures cover only the topics that you may describe.</p>}
                {sample?.reassignments.length === 0 && <Repair brokers={sample.brokers} leaderless={sample.cluster.quorumLeader === -1} />}
                {sample?.reassignments.map((plan) => (
                    <a class="card strip" href={`/reassign?id=${encodeURIComponent(plan.id)}`}>
                        <span>{plan.origin === "balancer" ? "Balancer" : "Reassignment"}: {state_of(plan).name}{plan.reason && ` · ${plan.reason}`}</span>
                        <Bar part={plan.bytes_done / Math.max(1, plan.bytes_total)} label={`${percent(plan.bytes_done, plan.bytes_total)} %`} />
                        <span>{percent(plan.bytes_done, plan.bytes_total)} %</span>
                        {plan.eta_seconds !== null && plan.eta_seconds !== undefined && <span>{duration(1000 * plan.eta_seconds)} left</span>}
                    </a>
                ))}
                <Load<Items<Check>> path="/doctor" every={15} show={(checks) => <Checks all={checks.items} />} />
                <Traffic sample={sample} />
                <Plots />
                {sample?.measured ? <Busiest sample={sample} /> : <p class="quiet">measuring …</p>}
            </div>
        );
    }
}

/// The figures have their places before the first sample of a large cluster is there.
function Numbers(props: { sample: Sample | null }): JSX.Element {
    const { cluster, throughput, measured } = props.sample ?? { cluster: null, throughput: null, measured: false };
    const figure = (name: string, value?: number | null, tone = "bad", href?: string): JSX.Element =>
        <Figure name={name} value={count(value)} tone={value ? tone : ""} href={href} />;
    return (
        <div class="figures">
            <Figure name="brokers up" value={cluster ? `${cluster.brokersUp} of ${cluster.brokers}` : "–"} tone={cluster && cluster.brokersUp < cluster.brokers ? "bad" : ""} href="/topology" />
            {figure("partitions offline", cluster?.offlinePartitions)}
            {figure("under-replicated", cluster?.underReplicatedPartitions, "warn", "/topology?colour=behind")}
            {figure("below min ISR", cluster?.underMinIsrPartitions)}
            {figure("not rack-safe", cluster?.notRackSafePartitions, "warn", "/topology")}
            <Figure name="produced" value={measured && throughput ? rate(throughput.bytesInPerSecond) : "–"} />
            <Figure name="consumed (from commits)" value={measured && throughput ? rate(throughput.bytesOutPerSecond) : "–"} />
        </div>
    );
}

const FINE = ["fine", "ok", "good"];

function Checks(props: { all: Check[] }): JSX.Element {
    const open = props.all.filter((check) => !FINE.includes(check.state));
    if (open.length === 0) return <p class="good"><strong>No problems found.</strong> {props.all.length} checks passed.</p>;
    return (
        <section aria-label="problems and fixes">
            {open.map((check) => (
                <div class={`check ${check.state === "problem" ? "bad" : check.state === "unknown" ? "quiet" : "warn"}`}>
                    <strong>{check.check}</strong>
                    <span>{check.found}</span>
                    {check.do && <code>{check.do}</code>}
                </div>
            ))}
        </section>
    );
}

function Busiest(props: { sample: Sample }): JSX.Element {
    const { topics, groups } = props.sample;
    return (
        <div class="pair">
            <section>
                <h2>Busiest topics</h2>
                <Table<Sample["topics"][0]> label="busiest topics" rows={topics.slice(0, TOP)} empty="No topics, or none that you may describe." columns={[
                    { name: "topic", show: (one) => <Name of={one.topic} href={at("topics", one.topic)} /> },
                    { name: "produced", number: true, show: (one) => rate(one.bytesInPerSecond) },
                    { name: "consumed (from commits)", number: true, show: (one) => rate(one.bytesOutPerSecond) },
                    { name: "size", number: true, wide: true, show: (one) => bytes(one.bytes) },
                ]} />
            </section>
            <section>
                <h2>Highest consumer lag</h2>
                <Table<Sample["groups"][0]> label="groups with the highest lag" rows={groups.slice(0, TOP)} empty="No consumer groups, or none that you may describe." columns={[
                    { name: "group", show: (one) => <Name of={one.group} href={at("groups", one.group)} /> },
                    { name: "lag", number: true, show: lag_of },
                    { name: "time lag", number: true, show: (one) => duration(one.behindMs) },
                ]} />
            </section>
        </div>
    );
}
