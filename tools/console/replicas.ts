// tools/console/replicas.ts: the state of a partition's replicas, with planned reassignments told from faults.
import { TopicPartition } from "./api";

/// A reassignment is adding this replica, and it has not caught up yet.
export const is_being_added = (partition: TopicPartition, id: number): boolean =>
    !partition.isr.includes(id) && (partition.addingReplicas ?? []).includes(id);

export const is_behind = (partition: TopicPartition, id: number): boolean => !partition.isr.includes(id) && !is_being_added(partition, id);

export function partition_state(partition: TopicPartition): { name: string; tone: string } {
    if (partition.leader < 0) return { name: "offline", tone: "bad" };
    if (partition.replicas.some((id) => is_behind(partition, id))) return { name: "under-replicated", tone: "warn" };
    if (partition.addingReplicas?.length || partition.removingReplicas?.length) return { name: "reassigning", tone: "" };
    return partition.rackSafe === false ? { name: "not rack-safe", tone: "warn" } : { name: "ok", tone: "good" };
}
