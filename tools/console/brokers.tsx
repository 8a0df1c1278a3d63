// tools/console/brokers.tsx: all registered brokers, with their state, load and version.
import { h } from "preact";
import { Broker, Items } from "./api";
import { bytes, count, percent } from "./format";
import { Load } from "./load";
import { Table } from "./parts";

function state_of(broker: Broker): string {
    if (broker.state === "down") return "down";
    if (!broker.answers) return "not responding";
    return broker.maintenance ? "in maintenance" : broker.drain ?? broker.state;
}
const tone_of = (broker: Broker): string => (broker.state === "down" || !broker.answers ? "bad" : state_of(broker) === "up" ? "good" : "warn");
const disk_use = (broker: Broker): number => percent(broker.diskUsedBytes ?? 0, broker.diskBytes ?? 0);

export function Brokers(): JSX.Element {
    return (
        <div>
            <h1>Brokers</h1>
            <Load<Items<Broker>> path="/brokers" every={5} show={(answer) => (
                <Table<Broker> label="brokers" rows={answer.items} sorted="id" search={(one) => `${one.id} ${one.host} ${one.rack ?? ""} ${one.version ?? ""}`} columns={[
                    { name: "id", number: true, by: (one) => one.id, show: (one) => one.id },
                    { name: "address", wide: true, by: (one) => one.host, show: (one) => `${one.host}:${one.port}` },
                    { name: "rack", by: (one) => one.rack ?? "", show: (one) => one.rack ?? "–" },
                    { name: "state", by: state_of, show: (one) => <span class={`state ${tone_of(one)}`}>{state_of(one)}</span> },
                    { name: "leaders", number: true, wide: true, by: (one) => one.leaders, show: (one) => count(one.leaders) },
                    { name: "replicas", number: true, wide: true, by: (one) => one.replicas, show: (one) => count(one.replicas) },
                    { name: "out of sync", number: true, wide: true, by: (one) => one.replicasOutOfSync, show: (one) => count(one.replicasOutOfSync) },
                    { name: "disk", number: true, wide: true, by: disk_use, show: (one) => (one.diskBytes ? `${disk_use(one)} % of ${bytes(one.diskBytes)}` : "–") },
                    { name: "version", by: (one) => one.version ?? "", show: (one) => one.version ?? "–" },
                    { name: "configs", wide: true, show: (one) => (one.answers ? <a href={`/configs?broker=${one.id}`}>show</a> : "–") },
                ]} />
            )} />
            <p class="quiet">A broker shows no version if it does not respond, or runs Apache Kafka or Millrace 0.1.0.</p>
        </div>
    );
}
