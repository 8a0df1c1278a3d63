// tools/console/topics.tsx: every topic, and a new one.
import { Component, h } from "preact";
import { ask, at, Items, Topic } from "./api";
import { bytes, count } from "./format";
import { forget } from "./load";
import { Pages } from "./pages";
import { Action, AS_TYPED, Name, Text } from "./parts";
import { go } from "./place";
import { Permitted } from "./rights";
import { session } from "./session";
import { TieredTopic } from "./tiers";

/// The size is that of the leader replicas; null without DESCRIBE on the cluster.
interface SizedTopic extends Topic { sizeBytes: number | null; unknownPartitions: number }

/// A lower bound where the size of some partitions is unknown.
const size_of = (topic: SizedTopic): string => (topic.sizeBytes !== null && topic.unknownPartitions ? "≥ " : "") + bytes(topic.sizeBytes);

/// Lists the topics before their remote sizes are known, and without them if the user may not read them.
class TopicList extends Component<{ internal: boolean }, { remote: Map<string, number> }> {
    constructor(props: { internal: boolean }) {
        super(props);
        this.state = { remote: new Map() };
    }
    async componentDidMount(): Promise<void> {
        const tiers = await ask<Items<TieredTopic>>("/tiers").catch(() => null);
        if (tiers?.items.length) this.setState({ remote: new Map(tiers.items.map((one) => [one.topic, Number(one.remoteBytes)])) });
    }
    render(): JSX.Element {
        const { internal } = this.props;
        const { remote } = this.state;
        const size = (topic: SizedTopic): string => (remote.has(topic.name) ? `${size_of(topic)} local, ${bytes(remote.get(topic.name))} remote` : size_of(topic));
        return (
            <Pages<SizedTopic> key={String(internal)} label="topics" path={`/topics?sizes=true&excludeInternal=${!internal}`} every={10} sorted="name"
                               empty={session.read_only ? "No topics yet." : "No topics yet. Create one below."} columns={[
                { name: "name", by: (topic) => topic.name, show: (topic) => <Name of={topic.name} href={at("topics", topic.name)} /> },
                { name: "partitions", number: true, by: (topic) => topic.partitions, show: (topic) => count(topic.partitions) },
                { name: "replication factor", sort: "replication-factor", number: true, wide: true, by: (topic) => topic.replicationFactor, show: (topic) => count(topic.replicationFactor) },
                { name: "size without replication", sort: "size", number: true, by: (topic) => topic.sizeBytes ?? -1, show: size },
                { name: "records", number: true, wide: true, show: (topic) => <a href={at("topics", topic.name, "messages")}>read</a> },
            ]} />
        );
    }
}

export class Topics extends Component<{}, { internal: boolean }> {
    constructor(props: {}) {
        super(props);
        this.state = { internal: false };
    }
    render(): JSX.Element {
        const { internal } = this.state;
        return (
            <div>
                <h1>Topics</h1>
                <TopicList internal={internal} />
                <label class="check-field">
                    <input type="checkbox" checked={internal} onChange={() => this.setState({ internal: !internal })} /> Show internal topics
                </label>
                <Permitted show={() => <NewTopic />} />
            </div>
        );
    }
}

class NewTopic extends Component<{}, { name: string; partitions: string; replicationFactor: string; configs: string }> {
    constructor(props: {}) {
        super(props);
        this.state = { name: "", partitions: "", replicationFactor: "", configs: "" };
    }
    render(): JSX.Element {
        const { name, partitions, replicationFactor, configs } = this.state;
        return (
            <section>
                <h2>New topic</h2>
                <div class="controls">
                    <Text label="Name" value={name} type={(value) => this.setState({ name: value })} />
                    <Text label="Partitions" narrow hint="default" value={partitions} type={(value) => this.setState({ partitions: value })} />
                    <Text label="Replication factor" narrow hint="default" value={replicationFactor} type={(value) => this.setState({ replicationFactor: value })} />
                    <label class="field grow">
                        <span>Configs, one key=value on each line</span>
                        <textarea rows={2} value={configs} placeholder={"retention.ms=14d\ncleanup.policy=compact"} {...AS_TYPED}
                                  onInput={(event: Event) => this.setState({ configs: (event.target as HTMLTextAreaElement).value })} />
                    </label>
                    <Action name="Create" kind="main" disabled={!name} run={async () => {
                        const config = configs.split("\n").map((line) => line.trim().replace(/\s*=\s*/, "=")).filter(Boolean);
                        const fields: Record<string, string | string[]> = config.length ? { name, config } : { name };
                        if (partitions) fields.partitions = partitions;
                        if (replicationFactor) fields.replicationFactor = replicationFactor;
                        await ask("/topics", "POST", fields);
                        forget("/topics");
                        go(at("topics", name));
                    }} />
                </div>
            </section>
        );
    }
}
