// tools/console/plan_sums.ts: what a plan means for each broker, and for the clock.
import { Broker, Plan } from "./api";

/// A row of the plan's `brokers`.
interface PlannedBroker {
    id: number;
    replicas_before: number;
    replicas_after: number;
    leaders_before: number;
    leaders_after: number;
    bytes_before: number;
    bytes_after: number;
    bytes_in: number;
}
export interface BrokerChange extends PlannedBroker { rack: string }

export function broker_changes(plan: Plan & { brokers?: PlannedBroker[] }, brokers: Broker[]): BrokerChange[] {
    const racks = new Map(brokers.map((broker) => [broker.id, broker.rack]));
    return (plan.brokers ?? []).map((one) => ({ ...one, rack: racks.get(one.id) ?? "" }));
}

/// Bytes a second of "50MB/s", "50 MiB", "50000000"; null when that is no rate.
export function parse_rate(text: string): number | null {
    const found = /^\s*([\d.]+)\s*([kmg]?)(i?)b?(\/s)?\s*$/i.exec(text);
    if (!found || Number.isNaN(Number(found[1]))) return null;
    const base = found[3] ? 1024 : 1000;
    return Number(found[1]) * base ** ["", "k", "m", "g"].indexOf(found[2].toLowerCase());
}

/// Kafka's file of the same moves backwards.
export function undo_file(plan: Plan): string {
    const partitions = plan.moves.map((move) => ({ topic: move.topic, partition: move.partition, replicas: move.from }));
    return JSON.stringify({ version: 1, partitions }, null, 2) + "\n";
}
