// tools/console/api.ts: /api/v1 as this page uses it: what the commands print with -o json.
import { Long, parse_answer } from "./json_text";

/// admin.path.prefix, such as "/kafka"; the node puts it into the URL of this script.
export const PREFIX = new URL((document.currentScript as HTMLScriptElement).src).pathname.replace(/\/[^/]*$/, "");
export const API = PREFIX + "/api/v1";

export interface Flow {
    recordsInPerSecond: number;
    bytesInPerSecond: number | null;
    recordsOutPerSecond: number;
    bytesOutPerSecond: number | null;
}
export interface LogDir { path: string; offline: boolean; cordoned: boolean; bytes: number }
export interface Broker {
    id: number;
    host: string;
    port: number;
    rack: string | null;
    state: "up" | "down" | "cordoned";
    answers: boolean;
    maintenance?: boolean | null;  // null: this user may not read it
    drain?: "draining" | "drained" | null;
    leaders: number;
    replicas: number;
    replicasOutOfSync: number;
    diskBytes?: number;
    diskUsedBytes?: number;
    version?: string | null;
}
export interface Rack extends Pick<Broker, "host" | "rack" | "state" | "answers" | "maintenance" | "drain"> { broker: number; labels: Record<string, string> }
export interface PartitionName { topic: string; partition: number }
export interface Domain {
    axis: string;
    name: string;
    brokers: number[];
    brokersUp: number;
    leaders: number;
    replicas: number;
    /// The first names, and how many there are; null while nobody has counted.
    ifLost: { offline: PartitionName[]; underMinIsr: PartitionName[]; offlinePartitions: number | null; offlinePartitionsAtLeast: number;
              stalledPartitions: number | null; underMinIsrPartitions: number | null; quorumLost: boolean | null } | null;
}
export interface ClusterSummary {
    id: string;
    healthy: boolean;
    /// What this user may not see; the figures that depend on it are null. With "topics" the counts cover the visible ones.
    unknown?: ("topics" | "quorum" | "logDirs" | "reassignments" | "minIsr")[];
    quorumLeader: number | null;
    controllersAway: number[] | null;
    topics: number;
    partitions: number;
    offlinePartitions: number;
    underReplicatedPartitions: number;
    underMinIsrPartitions: number | null;
    notRackSafePartitions: number;
}
export interface Cluster extends ClusterSummary { brokers: Broker[]; domains: Domain[] }

/// One event of /live.
export interface Sample {
    time: string;
    trouble: string | null;
    /// False for the first look, which tells no rates.
    measured: boolean;
    cluster: ClusterSummary & {
        headline: string;
        brokers: number;
        brokersUp: number;
        reassigningPartitions: number | null;
        groups: number | null;
    };
    throughput: Flow;
    brokers: (Broker & Flow)[];
    topics: ({ topic: string; partitions: number; bytes: number | null } & Flow)[];
    groups: GroupLag[];
    reassignments: PlanProgress[];
}

export interface Topic { name: string; id: string; partitions: number; replicationFactor: number; internal: boolean }
export interface TopicPartition {
    partition: number;
    leader: number;
    leaderEpoch: number;
    replicas: number[];
    isr: number[];
    /// Only while the partition is being reassigned.
    addingReplicas?: number[];
    removingReplicas?: number[];
    sizeBytes: number | null;
    startOffset: Long | null;
    endOffset: Long | null;
    state: string;
    rackSafe: boolean | null;
}
export interface TopicDetails { name: string; id: string; internal: boolean; configs: Record<string, string>; partitions: TopicPartition[] }

export interface GroupLag { group: string; state: string; lag: Long | null; behindMs: number | null; unknownPartitions?: number }
export interface Group extends GroupLag { type: string; protocolType: string; coordinator: number }
/// Of a share group. Null if no leader reports them.
export type Deliveries = Partial<Record<"inFlight" | "acquired" | "redelivered" | "deadLetters" | "deadLetterFailures" | "deadLettersBlocked", Long | null>>;
export interface StreamsTask { subtopology: string; partition: number; active: string | null; standby: string[]; warmup: string[] }
export interface Subtopology { id: string; sourceTopics: string[]; changelogTopics: string[] }
export interface GroupDetails extends GroupLag, Deliveries {
    type: string;
    assignor: string;
    coordinator: number;
    members: { memberId: string; clientId: string; host: string; partitions?: unknown[] }[];
    partitions: (Deliveries & {
        topic: string;
        partition: number;
        committed: Long | null;
        end: Long | null;
        lag: Long | null;
        behindMs: number | null;
        memberId: string | null;
        memberIds?: string[];
    })[];
    unreportedPartitions?: number;
    tasks?: StreamsTask[];
    subtopologies?: Subtopology[];
}

export interface Move {
    topic: string;
    partition: number;
    from: number[];
    to: number[];
    wave: number;
}
export interface PlannedMove extends Move { adding: number[]; removing: number[]; bytes: number; reason: string }
export interface Plan {
    partitions: { topic: string; partition: number; replicas: number[] }[];
    moves: PlannedMove[];
    waves: PartitionName[][];
    skipped: { topic: string; partition: number; reason?: string }[];
    warnings?: string[];
    summary: {
        violations_before: number;
        violations_after: number;
        replica_moves: number;
        bytes_moved: number;
        leader_changes: number;
    };
}
export interface PlanSummary {
    id: string;
    state: string;
    driven: boolean;
    started: string;
    by: string;
    wave: number;
    waves: number;
    throttle: number;
    undo_of: string;
    note: string;
    origin: "user" | "balancer";
    /// Why the balancer made it.
    reason: string;
    /// The Kafka principal that was authorized for it; empty if no node has recorded one.
    principal: string;
    skipped: PartitionReasons;
    stalled: PartitionReasons;
}
/// `partitions` has the first of `count`.
export interface PartitionReasons { count: number; partitions: (PartitionName & { reason: string })[] }
export interface StoredPlan extends PlanSummary { partitions: number }
export interface PlanProgress extends PlanSummary {
    done: number;
    slowest: number | null;
    bytes_done: number;
    bytes_total: number;
    bytes_per_second: number;
    eta_seconds: number | null;
    items?: (Move & { state: string; stalled: boolean; bytes_done: number; bytes_total: number; bytes_per_second: number })[];
}

export interface AdvisedMove extends PartitionName { from: number[]; to: number[]; bytes: number }
export interface BalancerStatus {
    broker: number | null;
    mode: string;
    paused: boolean;
    state: "off" | "paused" | "deciding" | "waiting" | "balanced" | "advice" | "moving" | "blocked";
    reason: string;
    stableForMs: number;
    lastChange: string;
    bytesToday: number;
    plan: { id: string; reason: string; wave: number; waves: number; moves: number; bytes: number; throttle: number; throttleReason: string } | null;
    advice: { count: number; bytes: number; moves: AdvisedMove[] } | null;
    findings: {
        brokersDown: number;
        underReplicated: number;
        notSeparated: number;
        fullDirs: number;
        replicaSpread: number;
        bytesImbalancePercent: number;
        leaderImbalancePercent: number;
    } | null;
    holds: { plan: string; text: string }[];
}
export interface MaintenanceBroker {
    broker: number;
    rack: string | null;
    state: Broker["state"];
    phase: "normal" | "entering" | "maintenance" | "returning";
    leaders: number;
    replicasOutOfSync: number;
}

export interface StreamedRecord {
    topic: string;
    partition: number;
    offset: Long;
    timestamp: string | null;
    // Bytes that are no UTF-8 come as keyBase64 and valueBase64.
    key?: string | null;
    keyBase64?: string;
    value?: string | null;
    valueBase64?: string;
    headers: { key: string; value?: string | null; valueBase64?: string }[];
    // JSON text, where the bytes name a schema of the registry.
    keyDecoded?: string;
    keyDecodeError?: string;
    valueDecoded?: string;
    valueDecodeError?: string;
    valueSchemaId?: number;
}
/// Brokers down, partitions across; a column holds neighbours.
export interface Heat {
    by: string;
    partitions: number;
    hottest: number | null;
    columns: { topic: string; partition: number; partitions: number; value: number | null }[];
    brokers: (Pick<Broker, "id" | "rack" | "maintenance" | "drain"> & { heat: number[] })[];
}
export interface QuorumReplica {
    id: number;
    role: string;
    logEndOffset: Long;
    lag: Long;
    lastCaughtUpMs: number | null;
    endpoints: string;
}
export interface Election { epoch: number; leader: number; timeMs: number }
export interface QuorumState { leader: number; epoch: number; highWatermark: Long; replicas: QuorumReplica[] }
export interface ConfigEntry { key: string; value: string | null; source: string; readOnly: boolean; sensitive: boolean }

/// What went wrong, in the words of the command, and what to do.
export class Failure extends Error {
    constructor(readonly status: number, message: string, readonly fix: string) { super(message); }
}

let on_unauthenticated = (): void => undefined;
export function when_unauthenticated(listener: () => void): void {
    on_unauthenticated = listener;
}

export async function ask<T>(path: string, method = "GET", body?: unknown): Promise<T> {
    let answer: Response;
    try {
        answer = await fetch(API + path, {
            method,
            headers: body === undefined ? {} : { "Content-Type": "application/json" },
            body: body === undefined ? undefined : JSON.stringify(body),
        });
    } catch {
        throw new Failure(0, "this node is not responding", "Wait for the node to return, or open the console on another broker.");
    }
    if (answer.status === 401 && path !== "/session") on_unauthenticated();
    if (answer.status === 204) return undefined as unknown as T;
    const text = await answer.text();
    let json: any;
    try {
        json = parse_answer(text);
    } catch {
        throw new Failure(answer.status, text.slice(0, 300) || `the node returned HTTP status ${answer.status}`, "");
    }
    if (!answer.ok) throw new Failure(answer.status, json.error ?? `the node returned HTTP status ${answer.status}`, json.fix ?? "");
    return json as T;
}

/// `total`: of how many these are a page.
export interface Items<T> { items: T[]; total?: number }

/// A path below the API: each part is escaped.
export function at(...parts: (string | number)[]): string {
    return parts.map((part) => "/" + encodeURIComponent(part)).join("");
}
