// tools/console/history.tsx: six hours of throughput and lag, from the memory of the node that serves this page.
import { h } from "preact";
import { duration, rate, short } from "./format";
import { Load } from "./load";
import { Line, Plot } from "./plot";

type Values = (number | null)[];
interface History {
    node: number;
    lastSampleMs: number;
    intervalMs: number;
    throughput: { bytesInPerSecond: Values; bytesOutPerSecond: Values };
    groups: { group: string; lag: Values; behindSeconds: Values }[];
}
const LINES_MAX = 2;
const EVERY = 10;  // seconds; as often as there is something new

function line(history: History, name: string, values: Values, factor = 1): Line {
    const first = history.lastSampleMs - history.intervalMs * (values.length - 1);
    return { name, points: values.map((value, index) => [first + index * history.intervalMs, value === null ? null : factor * value]) };
}
const last = (values: Values): number => values[values.length - 1] ?? 0;

/// The node's own throughput, and the groups that are furthest behind.
export function Plots(): JSX.Element {
    return (
        <Load<History> path={`/history?groups=${LINES_MAX}`} every={EVERY} calm={true} show={(history) => {
            const behind = [...history.groups].sort((a, b) => last(b.behindSeconds) - last(a.behindSeconds));
            return (
                <div class="pair">
                    <Plot title={`History of broker ${history.node}, which serves this page`} show={rate}
                          lines={[line(history, "in", history.throughput.bytesInPerSecond), line(history, "out", history.throughput.bytesOutPerSecond)]} />
                    <Plot title="Consumer lag, in time" show={duration} time={true} lines={behind.map((group) => line(history, group.group, group.behindSeconds, 1000))} />
                </div>
            );
        }} />
    );
}

export function GroupPlots(props: { group: string }): JSX.Element {
    return (
        <Load<History> path={`/history?group=${encodeURIComponent(props.group)}`} every={EVERY} calm={true} show={(history) => {
            const [group] = history.groups;
            if (!group) return <p class="quiet">No lag history for this group. The group is new, or the cluster has more groups than the node tracks.</p>;
            return (
                <div class="pair">
                    <Plot title="Lag, in time" show={duration} time={true} lines={[line(history, "time lag", group.behindSeconds, 1000)]} />
                    <Plot title="Lag, in records" show={short} lines={[line(history, "lag", group.lag)]} />
                </div>
            );
        }} />
    );
}
