// tools/console/topology.tsx: brokers where they stand, and what a loss would take.
import { Component, h } from "preact";
import { at, Broker, Cluster, Domain, Flow, Items, PartitionName, Rack, TopicDetails, TopicPartition } from "./api";
import { bytes, count, percent, plural, rate } from "./format";
import { live } from "./live";
import { Load } from "./load";
import { TopicField } from "./pages";
import { Bar, Select, Text } from "./parts";
import { choose, here } from "./place";
import { broker_status, crowded, rack_map, sketch } from "./racks";
import { Repair } from "./repair";
import { is_being_added, partition_state } from "./replicas";

type Shown = Broker & Partial<Flow>;

const COLOURS = [
    { value: "disk", name: "disk used", of: (b: Shown) => (b.diskBytes && b.diskBytes > 0 ? percent(b.diskUsedBytes ?? 0, b.diskBytes) : null), show: (v: number) => `${v} %`, full: 100 },
    { value: "leaders", name: "leaders", of: (b: Shown) => b.leaders, show: count },
    { value: "traffic", name: "bytes in", of: (b: Shown) => b.bytesInPerSecond ?? null, show: rate },
    { value: "behind", name: "out-of-sync replicas", of: (b: Shown) => b.replicasOutOfSync ?? 0, show: count },
];
const LISTED_MAX = 12;

export function Topology(): JSX.Element {
    const topic = here().query.get("topic") ?? "";
    const page = (cluster: Cluster): JSX.Element => (topic
        ? <Load<Items<TopicDetails>> path={at("topics", topic)} every={5} show={(details) => <RackPage cluster={cluster} topic={details.items[0]} />} />
        : <RackPage cluster={cluster} topic={null} />);
    return (
        <div>
            <h1>Topology</h1>
            <Load<Items<Rack>> path="/racks" show={(racks) => (
                <Load<Items<Cluster>> path={`/cluster?names=${LISTED_MAX}`} every={4} meanwhile={page(sketch(racks.items))} show={(answer) => page(answer.items[0])} />
            )} />
        </div>
    );
}

interface Props { cluster: Cluster; topic: TopicDetails | null }

class RackPage extends Component<Props, {}> {
    private leave = (): void => {};

    componentDidMount(): void {
        this.leave = live.listen(() => this.forceUpdate());
    }
    componentWillUnmount(): void {
        this.leave();
    }
    render(): JSX.Element {
        const { cluster, topic } = this.props;
        const { query } = here();
        const colour = COLOURS.find((one) => one.value === query.get("colour")) ?? COLOURS[0];
        const lost = cluster.domains.find((domain) => domain.name === query.get("lose")) ?? null;
        const chosen = topic?.partitions.find((one) => String(one.partition) === query.get("partition")) ?? null;
        // The stream is ahead of the slower question for domains.
        const now = new Map((live.sample?.brokers ?? []).map((broker) => [broker.id, broker]));
        const brokers: Shown[] = cluster.brokers.map((broker) => ({ ...broker, ...now.get(broker.id) }));
        const most = colour.full ?? Math.max(1, ...brokers.map((broker) => colour.of(broker) ?? 0));
        const map = rack_map(brokers, cluster.domains);
        const tight = chosen ? crowded(chosen, cluster.domains).map((one) => one.domain) : [];
        const card = (broker: Shown): JSX.Element => (
            <BrokerCard broker={broker} colour={colour} most={most} lost={lost?.brokers.includes(broker.id) ?? false} topic={topic} partition={chosen}
                        leads={broker.id === cluster.quorumLeader} chosen={query.get("broker") === String(broker.id)}
                        tight={Boolean(chosen?.replicas.includes(broker.id)) && tight.some((domain) => domain.brokers.includes(broker.id))} />
        );
        return (
            <div>
                <div class="controls">
                    <Select label="Colour by" value={colour.value} choices={COLOURS} pick={(value) => choose({ colour: value })} />
                    <TopicField label="Highlight topic" hint="none" value={query.get("topic") ?? ""} pick={(value) => choose({ topic: value, partition: null })} />
                    <Select label="Simulate loss of" value={lost?.name ?? ""} pick={(value) => choose({ lose: value })}
                            choices={[{ value: "", name: "nothing" }, ...cluster.domains.map((domain) => ({ value: domain.name, name: domain.name }))]} />
                </div>
                <div class="topology">
                    <div>
                        {map.rows.length > 0 && (
                            <div class={`racks columns-${Math.min(Math.max(map.columns.length, 1), 12)}`} role="group" aria-label="brokers by fault and update domain">
                                {map.columns.length > 0 && <span class="corner" />}
                                {map.columns.map((domain) => <DomainHead domain={domain} lost={lost} />)}
                                {map.rows.map((domain, row) => [
                                    <DomainHead domain={domain} lost={lost} />,
                                    ...map.cells[row].map((cell) => (
                                        <div class="cell">{cell.length ? cell.map(card) : <span class="nobody" aria-label="no broker here">–</span>}</div>
                                    )),
                                ])}
                            </div>
                        )}
                        {map.elsewhere.length > 0 && (
                            <section class="elsewhere">
                                <h2>{map.rows.length ? "Brokers without a rack" : "No broker has a rack"}</h2>
                                <p class="quiet">Set broker.rack to place replicas in different racks: millrace rack set FD0UD0 --config FILE</p>
                                <div class="cell">{map.elsewhere.map(card)}</div>
                            </section>
                        )}
                    </div>
                    <aside aria-live="polite">
                        <Repair brokers={brokers} domains={cluster.domains} leaderless={(live.sample?.cluster ?? cluster).quorumLeader === -1} />
                        {lost && <Loss domain={lost} cluster={cluster} />}
                        {topic && <Placement topic={topic} partition={chosen} domains={cluster.domains} />}
                        {query.get("broker") && <BrokerFacts broker={brokers.find((one) => String(one.id) === query.get("broker"))} />}
                        {!lost && !topic && <Losses cluster={cluster} />}
                    </aside>
                </div>
            </div>
        );
    }
}

interface CardProps {
    broker: Shown;
    colour: (typeof COLOURS)[0];
    most: number;
    lost: boolean;
    leads: boolean;
    chosen: boolean;
    tight: boolean;
    topic: TopicDetails | null;
    partition: TopicPartition | null;
}
function BrokerCard(props: CardProps): JSX.Element {
    const { broker, colour, most, lost, topic, partition } = props;
    const up = broker.answers && broker.state !== "down";
    const known = colour.of(broker);
    const value = known ?? 0;
    const shown = known === null ? "unknown" : colour.show(known);
    const held = partition ? partition.replicas.includes(broker.id) : topic?.partitions.some((one) => one.replicas.includes(broker.id));
    const marks = ["broker", up ? "" : "down", lost ? "lost" : "", topic ? (held ? "held" : "dim") : "", props.tight ? "tight" : "",
                   up && broker.replicasOutOfSync > 0 ? "behind" : "", props.chosen ? "chosen" : ""];
    return (
        <button class={marks.filter(Boolean).join(" ")} aria-pressed={String(props.chosen)} data-broker={broker.id}
                onClick={() => choose({ broker: props.chosen ? null : String(broker.id) })}>
            <span class="tint" style={{ opacity: up && !topic ? 0.32 * (value / most) : 0 }} />
            <span class="name">{broker.id}{props.leads && <abbr title="active controller">★</abbr>}</span>
            {!up ? <span class="state">✖ down</span>
                : topic ? <span class="state">{role_of(broker.id, topic, partition)}</span>
                : <span class="value">{shown}</span>}
            {broker_status(broker) && <small class="warn" data-testid="broker-status">{broker_status(broker)}</small>}
            {up && !topic && <small class="wide">{plural(broker.replicas, "replica")}, leads {count(broker.leaders)}</small>}
            {up && !topic && <Bar part={value / most} label={`${colour.name} ${shown}`} tone={colour.value === "disk" && value >= 85 ? "warn" : ""} />}
        </button>
    );
}
function role_of(id: number, topic: TopicDetails, partition: TopicPartition | null): string {
    if (!partition) {
        const here = topic.partitions.filter((one) => one.replicas.includes(id));
        return here.length ? plural(here.length, "replica") : "–";
    }
    if (!partition.replicas.includes(id)) return "–";
    if (partition.leader === id) return "● leader";
    if (is_being_added(partition, id)) return "+ being added";
    return partition.isr.includes(id) ? "○ in sync" : "◌ out of sync";
}

/// Names a row or column, says what its loss would cost, and loses it when pressed.
function DomainHead(props: { domain: Domain; lost: Domain | null }): JSX.Element {
    const { domain, lost } = props;
    const { offlinePartitionsAtLeast: offlinePartitions = 0, underMinIsrPartitions = 0, quorumLost = false } = domain.ifLost ?? {};
    const pressed = lost?.name === domain.name;
    const [cost, word] = offlinePartitions ? [offlinePartitions, "offline"] : [underMinIsrPartitions ?? 0, "below min ISR"];
    const effect = quorumLost ? "no quorum" : cost > 0 ? `${count(cost)} ${word}` : null;
    return (
        <button class={`domain ${offlinePartitions || quorumLost ? "bad" : underMinIsrPartitions ? "warn" : ""}`} aria-pressed={String(pressed)}
                title={`Simulate the loss of ${domain.name}` + (quorumLost === null || !domain.ifLost ? ""
                    : `: ${quorumLost ? "no quorum, " : ""}${plural(offlinePartitions, "partition")} offline, ${count(underMinIsrPartitions)} below min.insync.replicas`)}
                onClick={() => choose({ lose: pressed ? null : domain.name })}>
            <span>{domain.name}</span>
            {effect && [<small class="if-lost">if lost:</small>, <small>{effect}</small>]}
        </button>
    );
}

const names = (partitions: PartitionName[], all: number): JSX.Element => (
    <ul class="names">
        {partitions.map((one) => (
            <li><a href={`/topology?topic=${encodeURIComponent(one.topic)}&partition=${one.partition}`}>{one.topic}-{one.partition}</a></li>
        ))}
        {all > partitions.length && <li class="quiet">and {count(all - partitions.length)} more</li>}
    </ul>
);

const Counting = (): JSX.Element => <section class="card"><p class="quiet" role="status">calculating …</p></section>;

/// What this user's permissions hide from the count of a loss; empty when nothing is hidden.
function unseen_of(cluster: Cluster): string {
    const parts = [["topics", "topics that you may not describe"], ["quorum", "the controller quorum"], ["minIsr", "min.insync.replicas"]] as const;
    return parts.filter(([part]) => cluster.unknown?.includes(part)).map(([, words]) => words).join(", ");
}
const Unseen = (props: { what: string }): JSX.Element | null =>
    (props.what ? <p class="quiet">Unknown with your permissions: {props.what}.</p> : null);

const QuorumUnknown = (): JSX.Element => (
    <p class="warn">The domain of a controller is unknown. If the controllers lose their majority, the partitions whose leader is lost go offline too.</p>
);

function Loss(props: { domain: Domain; cluster: Cluster }): JSX.Element {
    const { name, brokers, ifLost } = props.domain;
    if (!ifLost) return <Counting />;
    const { offlinePartitionsAtLeast: offlinePartitions, underMinIsrPartitions, stalledPartitions, quorumLost } = ifLost;
    const unseen = unseen_of(props.cluster);
    const fine = quorumLost !== false || unseen ? "quiet" : "good";
    return (
        <section class="card" data-testid="loss">
            <h2>If {name} is lost</h2>
            <p class="quiet">Simulation with {plural(brokers.length, "broker")} down: {brokers.join(", ")}</p>
            {quorumLost && (
                <p class="bad"><strong>The controllers lose their majority.</strong> No partition leader can be elected, and acks=all
                    writes stall on partitions that lose a replica.</p>
            )}
            <p class={offlinePartitions ? "bad" : fine}><strong>{ifLost.offlinePartitions === null && "At least "}{plural(offlinePartitions, "partition")} offline</strong></p>
            {offlinePartitions > 0 && names(ifLost.offline, offlinePartitions)}
            {underMinIsrPartitions !== null && (
                <p class={underMinIsrPartitions ? "warn" : fine}><strong>{plural(underMinIsrPartitions, "partition")} below min.insync.replicas</strong></p>
            )}
            {underMinIsrPartitions ? names(ifLost.underMinIsr, underMinIsrPartitions) : null}
            {stalledPartitions ? <p class="warn"><strong>{plural(stalledPartitions, "partition")} unable to commit writes</strong></p> : null}
            {quorumLost === null && <QuorumUnknown />}
            <Unseen what={unseen} />
        </section>
    );
}

function Losses(props: { cluster: Cluster }): JSX.Element {
    const { domains, notRackSafePartitions } = props.cluster;
    if (domains.some((domain) => !domain.ifLost)) return <Counting />;
    const unseen = unseen_of(props.cluster);
    const quorum_unknown = domains.some((domain) => domain.ifLost?.quorumLost === null);
    const costly = domains.flatMap(({ name, ifLost }) => (ifLost && (ifLost.quorumLost || ifLost.offlinePartitionsAtLeast || ifLost.underMinIsrPartitions) ? [{ name, ...ifLost }] : []));
    return (
        <section class="card">
            <h2>If a domain is lost</h2>
            {domains.length === 0 ? <p class="quiet">Unknown: no broker has a rack.</p>
                : costly.length === 0 && unseen ? <p class="quiet">No effect was found with your permissions.</p>
                : costly.length === 0 && quorum_unknown ? <p class="quiet">Every partition keeps enough replicas.</p>
                : costly.length === 0 ? <p class="good"><strong>Nothing goes offline,</strong> whichever single domain is lost.</p> : (
                <ul class="losses">
                    {costly.map((domain) => (
                        <li>
                            <button class="link" onClick={() => choose({ lose: domain.name })}>{domain.name}</button>
                            {domain.quorumLost && <span class="bad">no quorum</span>}
                            {domain.offlinePartitionsAtLeast > 0 && <span class="bad">{domain.offlinePartitions === null && "at least "}{count(domain.offlinePartitionsAtLeast)} offline</span>}
                            {(domain.underMinIsrPartitions ?? 0) > 0 && <span class="warn">{count(domain.underMinIsrPartitions)} below min ISR</span>}
                        </li>
                    ))}
                </ul>
            )}
            {quorum_unknown && <QuorumUnknown />}
            <Unseen what={unseen} />
            {notRackSafePartitions > 0 && (
                <p>{plural(notRackSafePartitions, "partition")} {notRackSafePartitions === 1 ? "has" : "have"} replicas that share a domain. <a class="button main" href="/reassign?plan=1">Plan a rack-safe reassignment</a></p>
            )}
        </section>
    );
}

function Placement(props: { topic: TopicDetails; partition: TopicPartition | null; domains: Domain[] }): JSX.Element {
    const { topic, partition, domains } = props;
    const unsafe = topic.partitions.filter((one) => one.rackSafe === false);
    return (
        <section class="card" data-testid="placement">
            <h2><a href={at("topics", topic.name)}>{topic.name}</a>{partition && `-${partition.partition}`}</h2>
            <PartitionPicker topic={topic} partition={partition} />
            {partition ? (
                <div>
                    <ul class="replicas">
                        {partition.replicas.map((id) => (
                            <li><b>{id}</b> {domains.filter((domain) => domain.brokers.includes(id)).map((domain) => domain.name).join(" ")} <span class="quiet">{role_of(id, topic, partition).slice(2)}</span></li>
                        ))}
                    </ul>
                    {crowded(partition, domains).map((one) => <p class="warn">▲ {one.copies} replicas in {one.domain.name}</p>)}
                    {partition.rackSafe && <p class="good">This partition is rack-safe.</p>}
                </div>
            ) : unsafe.length === 0 && topic.partitions.some((one) => one.rackSafe === null) ? <p class="quiet">Rack safety is unknown.</p>
                : <p class={unsafe.length ? "warn" : "good"}>{unsafe.length ? `▲ ${unsafe.length} of ${plural(topic.partitions.length, "partition")} not rack-safe` : "All partitions are rack-safe."}</p>}
            {unsafe.length > 0 && <a class="button main" href={`/reassign?plan=1&topics=${encodeURIComponent(topic.name)}`}>Plan a rack-safe reassignment</a>}
        </section>
    );
}

const CHIPS_MAX = 60;

function PartitionPicker(props: { topic: TopicDetails; partition: TopicPartition | null }): JSX.Element {
    const { topic, partition } = props;
    // Those that need a look come first where not all have room.
    const shown = topic.partitions.length <= CHIPS_MAX ? topic.partitions
        : [...topic.partitions].sort((a, b) => Number(a.rackSafe !== false) - Number(b.rackSafe !== false)).slice(0, CHIPS_MAX);
    return (
        <div class="chips" role="group" aria-label="partition">
            {shown.map((one) => (
                <button class={partition_state(one).tone.replace("good", "")}
                        aria-pressed={String(one === partition)} aria-label={`partition ${one.partition}`}
                        onClick={() => choose({ partition: one === partition ? null : String(one.partition) })}>{one.partition}</button>
            ))}
            {shown.length < topic.partitions.length && (
                <Text label="Partition number" value={partition ? String(partition.partition) : ""} narrow type={(value) => choose({ partition: value })} />
            )}
        </div>
    );
}

function BrokerFacts(props: { broker?: Shown }): JSX.Element | null {
    const { broker } = props;
    if (!broker) return null;
    return (
        <section class="card">
            <h2>Broker {broker.id}</h2>
            <dl>
                <dt>address</dt><dd>{broker.host}:{broker.port}</dd>
                <dt>rack</dt><dd>{broker.rack ?? "none"}</dd>
                <dt>state</dt><dd>{broker.answers ? broker.state : "not responding"}</dd>
                {broker_status(broker) && [<dt>status</dt>, <dd>{broker_status(broker)}</dd>]}
                <dt>replicas</dt><dd>{count(broker.replicas)}, leads {count(broker.leaders)}</dd>
                <dt>disk</dt><dd>{bytes(broker.diskUsedBytes)} of {bytes(broker.diskBytes)}</dd>
            </dl>
            {broker.maintenance ? <a class="button" href="/maintenance">Maintenance</a>
                : <a class="button" href={`/reassign?goal=${broker.answers ? "away" : "dead"}&broker=${broker.id}`}>Reassign replicas</a>}{" "}
            <a class="button" href={`/configs?broker=${broker.id}`}>Configs</a>
        </section>
    );
}
