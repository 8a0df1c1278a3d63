// tools/console/traffic.tsx: the throughput of all brokers, from the samples since the page was opened.
import { Component, h } from "preact";
import { Flow, Sample } from "./api";
import { rate } from "./format";
import { Line, Plot } from "./plot";

const SAMPLES_MAX = 1800;
/// As many as the style sheet has colours. With more brokers, the last line is the sum of the others.
const LINES_MAX = 6;

interface Point { time: number; total: Flow; produced: Map<number, number | null> }

/// Outlives the page, so that a return to the overview continues the plots.
const points: Point[] = [];

function remember(sample: Sample | null): void {
    const time = sample?.measured ? Date.parse(sample.time) : 0;
    if (!sample || time <= (points[points.length - 1]?.time ?? 0)) return;
    points.push({ time, total: sample.throughput, produced: new Map(sample.brokers.map((one) => [one.id, one.bytesInPerSecond])) });
    if (points.length > SAMPLES_MAX) points.shift();
}

const line = (name: string, of: (point: Point) => number | null): Line => ({ name, points: points.map((point) => [point.time, of(point)]) });

function lines_by_broker(): Line[] {
    const sums = new Map<number, number>();
    for (const point of points) point.produced.forEach((value, id) => sums.set(id, (sums.get(id) ?? 0) + (value ?? 0)));
    const busiest = [...sums].sort((a, b) => b[1] - a[1] || a[0] - b[0]).map(([id]) => id);
    const others = busiest.length > LINES_MAX ? busiest.splice(LINES_MAX - 1) : [];
    const lines = busiest.sort((a, b) => a - b).map((id) => line(`broker ${id}`, (point) => point.produced.get(id) ?? null));
    const rest = (point: Point): number => others.reduce((sum, id) => sum + (point.produced.get(id) ?? 0), 0);
    return others.length ? [...lines, line(`${others.length} others`, rest)] : lines;
}

export class Traffic extends Component<{ sample: Sample | null }, {}> {
    render(): JSX.Element {
        remember(this.props.sample);
        return (
            <div class="pair">
                <Plot title="Throughput of the cluster" show={rate} lines={[
                    line("produced", (point) => point.total.bytesInPerSecond),
                    line("consumed (from commits)", (point) => point.total.bytesOutPerSecond),
                ]} />
                <Plot title="Produced, by leader" show={rate} lines={lines_by_broker()} />
            </div>
        );
    }
}
