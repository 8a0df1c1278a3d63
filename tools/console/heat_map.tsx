// tools/console/heat_map.tsx: every replica at once: brokers down, partitions across, on one canvas.
import { Component, h } from "preact";
import { at, Heat } from "./api";
import { bytes, count, plural, rate } from "./format";
import { Load } from "./load";
import { TopicField } from "./pages";
import { Select } from "./parts";
import { choose, go, here } from "./place";
import { broker_status } from "./racks";

const ROW = 26;  // pixels of a broker
const COLOURS = [
    { value: "size", name: "size" },
    { value: "traffic", name: "throughput" },
    { value: "lag", name: "consumer lag" },
    { value: "role", name: "replica role" },
];
const ORDERS = [
    { value: "topic", name: "topic" },
    { value: "heat", name: "highest value first" },
];
/// Asked of the node; a screen has no more pixels for them.
const COLUMNS = 1000;
const COLUMNS_NARROW = 300;
const HOTTEST = 100;
/// What the node says of a role: followers, leaders, out of sync.
const ROLES = [0, 0.35, 1, 1];
const LATE = 3;

export function HeatMap(): JSX.Element {
    const { query } = here();
    const by = query.get("colour") ?? "size";
    const wanted = new URLSearchParams({ by, order: query.get("order") ?? "topic", find: query.get("topic") ?? "",
                                         columns: String(window.innerWidth < 640 ? COLUMNS_NARROW : COLUMNS) });
    return (
        <div>
            <h1>Heat map</h1>
            <div class="controls">
                <Select label="Colour by" value={by} choices={COLOURS} pick={(value) => choose({ colour: value })} />
                <Select label="Order by" value={query.get("order") ?? "topic"} choices={ORDERS} pick={(value) => choose({ order: value })} />
                <TopicField label="Topic name contains" hint="all" value={query.get("topic") ?? ""} pick={(value) => choose({ topic: value })} />
            </div>
            <Load<Heat> path={`/cluster/heat?${wanted}`} every={10} keep={true} show={(heat) => <Canvas heat={heat} />} />
        </div>
    );
}

function shown(heat: Heat, value: number | null): string {
    if (value === null) return "unknown";
    return heat.by === "size" ? bytes(value) : heat.by === "traffic" ? rate(value) : heat.by === "lag" ? `lag of ${count(value)} records` : "";
}

class Canvas extends Component<{ heat: Heat }, { at: number }> {
    private canvas: HTMLCanvasElement | null = null;
    private readonly scheme = window.matchMedia("(prefers-color-scheme: dark)");

    constructor(props: { heat: Heat }) {
        super(props);
        this.state = { at: -1 };
    }
    componentDidMount(): void {
        window.addEventListener("resize", this.draw);
        this.scheme.addEventListener("change", this.draw);
        this.draw();
    }
    componentDidUpdate(before: { heat: Heat }): void {
        if (before.heat !== this.props.heat) this.draw();
    }
    componentWillUnmount(): void {
        window.removeEventListener("resize", this.draw);
        this.scheme.removeEventListener("change", this.draw);
    }
    render(): JSX.Element {
        const { heat } = this.props;
        const column = heat.columns[this.state.at];
        const part = 100 / Math.max(1, heat.columns.length);
        const told = column
            ? [`${column.topic}-${column.partition}`, column.partitions > 1 && `grouped with ${plural(column.partitions - 1, "adjacent partition")}`, shown(heat, column.value)].filter(Boolean).join(", ")
            : `${plural(heat.partitions, "partition")}. Point at a column to see its partition. Click to open the topic.`;
        return (
            <div class="heat">
                <p role="status">{told}</p>
                <div class="heat-rows">
                    <ol>{heat.brokers.map((broker) => <li><b>{broker.id}</b> <small class={broker_status(broker) && "warn"}>{broker_status(broker) || broker.rack}</small></li>)}</ol>
                    <div class="heat-map">
                        <canvas ref={(element?: Element) => { this.canvas = (element as HTMLCanvasElement) ?? null; }} tabIndex={0} role="application"
                                aria-label="replicas by broker and partition; the arrow keys select a partition, and Enter opens the topic"
                                onMouseMove={(event: Event) => this.point((event as MouseEvent).clientX)} onMouseLeave={() => this.setState({ at: -1 })}
                                onClick={this.open} onKeyDown={(event: Event) => this.press(event as KeyboardEvent)} />
                        {column && <i class="cursor" style={{ left: `${part * this.state.at}%`, width: `${part}%` }} />}
                    </div>
                </div>
                <p class="legend">
                    {heat.hottest === null ? "This view requires DESCRIBE permission on the cluster."
                        : heat.by !== "role" ? [<i class="ramp" />, <span>0 to {shown(heat, heat.hottest)}</span>]
                        : [<i class="leader" />, <span>leader</span>, <i class="follower" />, <span>in sync</span>, <i class="late" />, <span>out of sync</span>]}
                </p>
            </div>
        );
    }

    private draw = (): void => {
        const { canvas } = this;
        const { brokers, columns, by } = this.props.heat;
        const pen = canvas?.getContext("2d");
        if (!canvas || !pen) return;
        const pixels = window.devicePixelRatio || 1;
        const width = Math.max(1, canvas.clientWidth);
        canvas.width = width * pixels;
        canvas.height = ROW * brokers.length * pixels;
        pen.scale(pixels, pixels);
        const style = getComputedStyle(canvas);
        const [accent, bad] = [style.getPropertyValue("--accent"), style.getPropertyValue("--bad")];
        const wide = width / columns.length;
        const gap = wide > 4 ? 1 : 0;
        brokers.forEach((broker, row) => broker.heat.forEach((heat, column) => {
            if (heat === 0) return;
            pen.globalAlpha = by === "role" ? ROLES[heat] : 0.12 + 0.88 * (heat / HOTTEST) ** 0.7;
            pen.fillStyle = by === "role" && heat === LATE ? bad : accent;
            pen.fillRect(column * wide, row * ROW, Math.max(wide - gap, 0.5), ROW - 2);
        }));
    };
    private move(column: number): void {
        this.setState({ at: Math.max(0, Math.min(this.props.heat.columns.length - 1, column)) });
    }
    private point(x: number): void {
        if (!this.canvas) return;
        const { left, width } = this.canvas.getBoundingClientRect();
        this.move(Math.floor((this.props.heat.columns.length * (x - left)) / width));
    }
    private press(event: KeyboardEvent): void {
        const step = event.key === "ArrowRight" ? 1 : event.key === "ArrowLeft" ? -1 : 0;
        if (event.key === "Enter") this.open();
        if (!step) return;
        event.preventDefault();
        this.move(this.state.at + step);
    }
    private open = (): void => {
        const column = this.props.heat.columns[this.state.at];
        if (column) go(at("topics", column.topic));
    };
}
