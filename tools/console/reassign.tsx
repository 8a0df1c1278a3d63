// tools/console/reassign.tsx: moves planned, read, started, watched, stopped and undone.
import { Component, h } from "preact";
import { ask, Broker, Failure, Items, Plan, PlannedMove, Rack, StoredPlan } from "./api";
import { bytes, count, duration, moment, plural } from "./format";
import { forget, Load, Trouble } from "./load";
import { TopicField } from "./pages";
import { Action, Bar, download, Figure, Name, Select, Table, Text } from "./parts";
import { choose, here } from "./place";
import { broker_changes, BrokerChange, parse_rate, undo_file } from "./plan_sums";
import { author_of, is_over, plan_link, Progress, state_of } from "./reassign_progress";
import { Repair, stranded } from "./repair";
import { ALTER } from "./rights";
import { session } from "./session";

const GOALS = [
    { value: "safe", name: "make every partition rack-safe" },
    { value: "away", name: "move all replicas off brokers" },
    { value: "dead", name: "replace failed brokers" },
    { value: "even", name: "make rack-safe and balance replicas" },
];
const THROTTLE = "50MB/s";
/// What the node takes in one request; a plan of some thousand moves is larger.
const REQUEST_BYTES_MAX = 1_000_000;

export function Reassign(): JSX.Element {
    const watched = here().query.get("id");
    return (
        <div>
            <h1>Reassign partitions</h1>
            <Load<Items<StoredPlan>> path="/reassignments" every={3} show={(plans, again) => {
                const id = watched ?? plans.items.find((plan) => !is_over(plan))?.id;
                return (
                    <div>
                        {id && <Progress key={id} id={id} changed={again} />}
                        {/* A user's plan takes the place of the balancer's. */}
                        <Planner busy={plans.items.some((plan) => !is_over(plan) && plan.origin !== "balancer")} started={again} />
                        {plans.items.length > 0 && <History plans={plans.items} />}
                    </div>
                );
            }} />
        </div>
    );
}

function History(props: { plans: StoredPlan[] }): JSX.Element {
    return (
        <section>
            <h2>Reassignment history</h2>
            <Table<StoredPlan> label="plans" rows={props.plans} columns={[
                { name: "started", show: (plan) => <a href={plan_link(plan.id)}>{moment(plan.started)}</a> },
                { name: "state", show: (plan) => <span class={`state ${state_of(plan).tone}`}>{state_of(plan).name}</span> },
                { name: "partitions", number: true, show: (plan) => count(plan.partitions) },
                { name: "started by", wide: true, show: author_of },
                { name: "note", wide: true, show: (plan) => [plan.reason, plan.note || (plan.undo_of && `undoes ${plan.undo_of}`)].filter(Boolean).join("; ") },
            ]} />
        </section>
    );
}

function BrokerChoice(props: { racks: Rack[]; chosen: string[]; pick: (ids: string[]) => void }): JSX.Element {
    const { racks, chosen, pick } = props;
    return (
        <div class="chips" role="group" aria-label="brokers to move replicas off">
            {racks.map(({ broker, rack, answers }) => {
                const id = String(broker);
                return (
                    <button type="button" class={answers ? "" : "bad"} aria-pressed={String(chosen.includes(id))} title={rack ?? ""}
                            onClick={() => pick(chosen.includes(id) ? chosen.filter((one) => one !== id) : [...chosen, id])}>{id}{!answers && " down"}</button>
                );
            })}
        </div>
    );
}

interface PlannerProps { busy: boolean; started: () => void }
interface PlannerState {
    topics: string;
    plan: Plan | null;
    busy: boolean;
    failure: Failure | null;
}

class Planner extends Component<PlannerProps, PlannerState> {
    private address = "";

    constructor(props: PlannerProps) {
        super(props);
        this.state = { topics: here().query.get("topics") ?? "", plan: null, busy: false, failure: null };
    }
    componentDidMount(): void {
        this.componentDidUpdate();
    }
    /// From a link "plan a move", also one of this page: it changes nothing, so it need not be asked for twice.
    componentDidUpdate(): void {
        const before = this.address;
        this.address = location.search;
        if (this.address !== before && here().query.get("plan")) void this.make();
    }
    render(): JSX.Element {
        const { topics, plan, busy, failure } = this.state;
        const { query } = here();
        const goal = query.get("goal") ?? "safe";
        const needs_broker = goal === "away" || goal === "dead";
        return (
            <section>
                <h2>{plan ? "Reassignment plan" : "Plan a reassignment"}</h2>
                <form class="controls" onSubmit={(event: Event) => { event.preventDefault(); void this.make(); }}>
                    <Select label="Goal" value={goal} choices={GOALS} pick={(value) => this.change({ goal: value })} />
                    {needs_broker && (
                        <Load<Items<Rack>> path="/racks" show={(racks) => (
                            <BrokerChoice racks={racks.items} chosen={query.get("broker")?.split(",") ?? []} pick={(ids) => this.change({ broker: ids.join(",") })} />
                        )} />
                    )}
                    <TopicField label="Topics" value={topics} hint="all" type={(value) => this.setState({ topics: value, plan: null })} />
                    <button class={plan ? "" : "main"} type="submit" disabled={busy || (needs_broker && !query.get("broker"))}>
                        {busy ? "planning …" : plan ? "Plan again" : "Make a plan"}
                    </button>
                </form>
                {!plan && !failure && <p class="quiet">A plan moves the fewest replicas that reach the goal. Nothing changes until you review and start it.</p>}
                {failure && <Trouble failure={failure} />}
                {plan && <PlanPage plan={plan} busy={this.props.busy} start={this.start} />}
            </section>
        );
    }
    private change(values: Record<string, string>): void {
        choose({ ...values, plan: null });
        this.setState({ plan: null });
    }
    private make = async (): Promise<void> => {
        const { query } = here();
        const goal = query.get("goal") ?? "safe";
        const wanted: Record<string, unknown> = {};
        const topics = this.state.topics.trim();
        if (topics) wanted.topics = topics;
        if (goal === "even") wanted.balance = true;
        if (goal === "away") wanted.awayFrom = query.get("broker");
        if (goal === "dead") wanted.dead = query.get("broker");
        this.setState({ busy: true, failure: null, plan: null });
        try {
            this.setState({ plan: await ask<Plan>("/reassignments/plan", "POST", wanted), busy: false });
        } catch (error) {
            this.setState({ failure: error as Failure, busy: false });
        }
    };
    private start = async (throttle: string): Promise<void> => {
        const begun = await ask<{ id?: string }>("/reassignments", "POST", { plan: this.state.plan, throttle });
        forget("/");
        this.setState({ plan: null });
        choose({ id: begun.id ?? null, plan: null, goal: null, broker: null, topics: null });
        this.props.started();
    };
}

interface PlanProps { plan: Plan; busy: boolean; start: (throttle: string) => Promise<void> }

class PlanPage extends Component<PlanProps, { throttle: string }> {
    constructor(props: PlanProps) {
        super(props);
        this.state = { throttle: THROTTLE };
    }
    render(): JSX.Element {
        const { plan, busy } = this.props;
        const { summary, moves } = plan;
        if (moves.length === 0) return <Load<Items<Broker>> path="/brokers" every={5} show={(brokers) => <NoMoves plan={plan} brokers={brokers.items} />} />;
        return (
            <div class="plan">
                <div class="figures">
                    <Figure name="not rack-safe" value={`${count(summary.violations_before)} → ${count(summary.violations_after)}`} tone={summary.violations_after ? "warn" : "good"} />
                    <Figure name={summary.replica_moves === 1 ? "new replica" : "new replicas"} value={count(summary.replica_moves)} />
                    <Figure name="to copy" value={bytes(summary.bytes_moved)} />
                    <Figure name={summary.leader_changes === 1 ? "leader change" : "leader changes"} value={count(summary.leader_changes)} />
                </div>
                {plan.warnings?.map((warning) => <p class="warn">Warning: {warning}</p>)}
                {skipped(plan)}
                <Load<Items<Broker>> path="/brokers" show={(brokers) => this.brokers(broker_changes(plan, brokers.items))} />
                <Table<PlannedMove> label="planned moves" rows={moves} search={(move) => `${move.topic}-${move.partition}`} columns={[
                    { name: "partition", by: (move) => move.topic, show: (move) => <Name of={`${move.topic}-${move.partition}`} /> },
                    { name: "change", show: (move) => <Change from={move.from} to={move.to} /> },
                    { name: "to copy", number: true, by: (move) => move.bytes, show: (move) => bytes(move.bytes) },
                    { name: "reason", wide: true, show: (move) => move.reason },
                ]} />
                <p>
                    <button onClick={() => download("plan.json", JSON.stringify(plan, null, 2) + "\n")}>Download plan</button>{" "}
                    <button onClick={() => download("plan.undo.json", undo_file(plan))}>Download undo plan</button>
                </p>
                {busy && <p class="warn">Another reassignment is in progress. You can start this one when it has finished.</p>}
            </div>
        );
    }
    private brokers(changes: BrokerChange[]): JSX.Element {
        const { plan, busy, start } = this.props;
        const speed = parse_rate(this.state.throttle);
        const most = Math.max(1, ...changes.map((one) => one.bytes_in));
        const slowest = changes.find((one) => one.bytes_in === most);
        const time = speed && most > 1 ? `about ${duration(Math.max(1000, (1000 * most) / speed))}; broker ${slowest?.id} receives the most data` : "";
        return (
            <div>
                {session.read_only || JSON.stringify(plan).length > REQUEST_BYTES_MAX ? (
                    <p class="warn">{session.read_only ? "This console is read-only and cannot start the plan." : "This plan is too large to start from the console."} Download it and run: <code>millrace reassign-partitions apply plan.json --throttle {this.state.throttle}</code></p>
                ) : <div class="start card">
                    <Text label="Throttle per broker" value={this.state.throttle} narrow type={(value) => this.setState({ throttle: value })} />
                    <Action name="Start" kind="main" needs={ALTER} disabled={busy || speed === null} run={() => start(this.state.throttle)}
                            confirm={`Copy ${bytes(plan.summary.bytes_moved)} to ${plural(plan.summary.replica_moves, "new replica")}?`} />
                    <span class="quiet">{speed === null ? "Enter a rate such as 50MB/s, or 0 for no throttle." : time}</span>
                </div>}
                <Table<BrokerChange> label="brokers" rows={changes} columns={[
                    { name: "broker", show: (one) => <span><b>{one.id}</b> <span class="quiet">{one.rack}</span></span> },
                    { name: "replicas", number: true, show: (one) => from_to(count(one.replicas_before), count(one.replicas_after)) },
                    { name: "leaders", number: true, show: (one) => from_to(count(one.leaders_before), count(one.leaders_after)) },
                    { name: "size", number: true, show: (one) => from_to(bytes(one.bytes_before), bytes(one.bytes_after)) },
                    { name: "receives", number: true, show: (one) => (one.bytes_in > 0 ? bytes(one.bytes_in) : "–") },
                    { name: "relative amount", wide: true, show: (one) => <Bar part={one.bytes_in / most} label={bytes(one.bytes_in)} /> },
                ]} />
            </div>
        );
    }
}

/// Green only where no copy is missing either.
function from_to(before: string, after: string): JSX.Element | string {
    return before === after ? before : <span>{before} → <b>{after}</b></span>;
}

function NoMoves(props: { plan: Plan; brokers: Broker[] }): JSX.Element {
    const { plan, brokers } = props;
    if (stranded(brokers).length + plan.skipped.length === 0) {
        return <p class="good" data-testid="nothing"><strong>Nothing to move:</strong> every partition already meets the goal.</p>;
    }
    return <div><p class="warn"><strong>This plan moves nothing,</strong> but problems remain.</p>{skipped(plan)}<Repair brokers={brokers} /></div>;
}

function skipped(plan: Plan): JSX.Element | null {
    if (plan.skipped.length === 0) return null;
    return <p class="warn">{plural(plan.skipped.length, "partition")} skipped: {plan.skipped.slice(0, 5).map((one) => `${one.topic}-${one.partition}${one.reason ? ` (${one.reason})` : ""}`).join(", ")}</p>;
}

/// The replicas that come and go; those that stay are quiet.
export function Change(props: { from: number[]; to: number[] }): JSX.Element {
    const { from, to } = props;
    return (
        <span class="change">
            {from.filter((id) => to.includes(id)).map((id) => <span class="quiet">{id} </span>)}
            {from.filter((id) => !to.includes(id)).map((id) => <del>−{id} </del>)}
            {to.filter((id) => !from.includes(id)).map((id) => <ins>+{id} </ins>)}
        </span>
    );
}
