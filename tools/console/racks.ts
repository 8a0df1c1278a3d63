// tools/console/racks.ts: where brokers stand, and what that means for the replicas of a partition.
import { Broker, Cluster, Domain, Rack, TopicPartition } from "./api";

export interface RackMap<T> {
    rows: Domain[];
    columns: Domain[];  // none where racks have one axis only
    cells: T[][][];
    elsewhere: T[];  // brokers without a place on the map
}

/// What an operator has done to a broker, such as "maintenance, draining"; empty for nothing.
export function broker_status(broker: Partial<Pick<Broker, "state" | "maintenance" | "drain">>): string {
    const cordon = broker.drain ?? (broker.state === "cordoned" ? "cordoned" : "");
    return [broker.maintenance ? "maintenance" : "", cordon].filter(Boolean).join(", ");
}

/// Fault domains down, update domains across.
export function rack_map<T extends Broker>(brokers: T[], domains: Domain[]): RackMap<T> {
    const axes = [...new Set(domains.map((domain) => domain.axis))];
    const rows = domains.filter((domain) => domain.axis === axes[0]);
    const columns = domains.filter((domain) => domain.axis === axes[1]);
    const has = (domain: Domain, broker: T): boolean => domain.brokers.includes(broker.id);
    const cells = rows.map((row) => (columns.length ? columns : [null]).map((column) =>
        brokers.filter((broker) => has(row, broker) && (column === null || has(column, broker)))));
    const placed = new Set(cells.flat(2));
    return { rows, columns, cells, elsewhere: brokers.filter((broker) => !placed.has(broker)) };
}

/// Where brokers stand, which is known long before what each loss would take: `quorumLeader` and all counts are yet to come.
export function sketch(racks: Rack[]): Cluster {
    const domains = new Map<string, Domain>();
    for (const { broker, labels } of racks) {
        for (const [axis, value] of Object.entries(labels)) {
            const name = (axis === "fd" || axis === "ud") && /^\d+$/.test(value) ? axis.toUpperCase() + value : value;
            const domain = domains.get(name) ?? { axis, name, brokers: [], brokersUp: 0, leaders: 0, replicas: 0, ifLost: null };
            domain.brokers.push(broker);
            domains.set(name, domain);
        }
    }
    const brokers = racks.map(({ broker, host, rack, state, answers, maintenance, drain }): Broker =>
        ({ id: broker, host, port: 0, rack, state, answers, maintenance, drain, leaders: 0, replicas: 0, replicasOutOfSync: 0 }));
    const in_order = [...domains.values()].sort((a, b) => (a.name.length - b.name.length) || (a.name < b.name ? -1 : 1));
    return { id: "", healthy: true, quorumLeader: null, controllersAway: null, topics: 0, partitions: 0, offlinePartitions: 0, underReplicatedPartitions: 0,
             underMinIsrPartitions: 0, notRackSafePartitions: 0, brokers, domains: in_order };
}

/// Domains that hold several replicas although another one of their axis has none.
export function crowded(partition: TopicPartition, domains: Domain[]): { domain: Domain; copies: number }[] {
    const found: { domain: Domain; copies: number }[] = [];
    const replicas = partition.replicas.filter((id) => !partition.removingReplicas?.includes(id));  // the target of a reassignment
    for (const axis of new Set(domains.map((domain) => domain.axis))) {
        const counts = domains.filter((domain) => domain.axis === axis)
            .map((domain) => ({ domain, copies: replicas.filter((id) => domain.brokers.includes(id)).length }));
        const used = counts.filter((count) => count.copies > 0).length;
        if (used < Math.min(replicas.length, counts.length)) found.push(...counts.filter((count) => count.copies > 1));
    }
    return found;
}
