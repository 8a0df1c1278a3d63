// tools/console/produce.tsx: the forms that write records: a new one, or an existing one again.
import { Component, h } from "preact";
import { ask, at, Failure, Items, StreamedRecord } from "./api";
import { Long } from "./json_text";
import { TopicField } from "./pages";
import { Action, AS_TYPED, Select, Text } from "./parts";
import { base64_of } from "./record_text";

const HEADERS_MAX = 100;
const FORMATS = [
    { value: "text", name: "text" },
    { value: "hex", name: "hex" },
    { value: "base64", name: "Base64" },
    { value: "null", name: "null" },
];
/// JSON that the node encodes by the subject TOPIC-key or TOPIC-value.
const WITH_SCHEMA = [...FORMATS, { value: "schema", name: "JSON, by schema" }];

interface Typed { text: string; format: string }
interface TypedHeader extends Typed { name: string }
const NOTHING: Typed = { text: "", format: FORMATS[0].value };

interface Produced { topic: string; partition: number; offset: Long }
const place_of = ({ topic, partition, offset }: Produced): string => `${topic}-${partition} at offset ${offset}`;

/// The member of a record's JSON for what was typed; the node checks Base64.
function member(name: "key" | "value", typed: Typed, label: string): Record<string, string | null> {
    if (typed.format === "null") return { [name]: null };
    if (typed.format === "text" || typed.format === "schema") return { [name]: typed.text };
    const digits = typed.text.replace(/\s/g, "");
    if (typed.format === "base64") return { [name + "Base64"]: digits };
    if (digits.length % 2 !== 0 || /[^0-9a-f]/i.test(digits)) throw new Failure(0, `${label} is not valid hex`, "Write two digits for each byte, such as 00 ff 2a.");
    return { [name + "Base64"]: base64_of(Uint8Array.from(digits.match(/../g) ?? [], (pair) => parseInt(pair, 16))) };
}

interface ProduceProps { topic: string; done: () => void }
interface ProduceState { key: Typed; value: Typed; headers: TypedHeader[]; partition: string; sent: string }

export class Produce extends Component<ProduceProps, ProduceState> {
    constructor(props: ProduceProps) {
        super(props);
        this.state = { key: NOTHING, value: NOTHING, headers: [], partition: "", sent: "" };
    }
    render(): JSX.Element {
        const { key, value, headers, partition, sent } = this.state;
        return (
            <section data-testid="produce">
                <h2>Produce a record</h2>
                <div class="controls">
                    <Text label="Key" hint={key.format === "text" ? "none" : ""} value={key.text} type={(text) => this.setState({ key: { ...key, text } })} />
                    <Select label="Key format" value={key.format} choices={WITH_SCHEMA} pick={(format) => this.setState({ key: { ...key, format } })} />
                    <Text label="To partition" narrow hint="by key" value={partition} type={(text) => this.setState({ partition: text })} />
                </div>
                <div class="controls">
                    <label class="field grow"><span>Value</span>
                        <textarea rows={2} value={value.text} disabled={value.format === "null"} {...AS_TYPED}
                                  onInput={(event: Event) => this.setState({ value: { ...value, text: (event.target as HTMLTextAreaElement).value } })} />
                    </label>
                    <Select label="Value format" value={value.format} choices={WITH_SCHEMA} pick={(format) => this.setState({ value: { ...value, format } })} />
                </div>
                <div>{headers.map((header, index) => this.header_row(header, index))}</div>
                <div class="results">
                    <button disabled={headers.length >= HEADERS_MAX} onClick={() => this.setState({ headers: [...headers, { ...NOTHING, name: "" }] })}>Add header</button>
                    <Action name="Produce" kind="main" needs={{ operation: "WRITE", topic: this.props.topic }} run={this.send} />
                    <span class="good" role="status">{sent}</span>
                </div>
            </section>
        );
    }

    private header_row(header: TypedHeader, index: number): JSX.Element {
        const replace = (...rows: TypedHeader[]): void => this.setState({ headers: this.state.headers.flatMap((one, place) => (place === index ? rows : [one])) });
        const label = `Header ${index + 1}`;
        return (
            <div class="controls">
                <Text label={`${label} name`} value={header.name} type={(name) => replace({ ...header, name })} />
                <Text label={`${label} value`} value={header.text} type={(text) => replace({ ...header, text })} />
                <Select label={`${label} format`} value={header.format} choices={FORMATS} pick={(format) => replace({ ...header, format })} />
                <button aria-label={`Remove header ${index + 1}`} onClick={() => replace()}>Remove</button>
            </div>
        );
    }
    private send = async (): Promise<void> => {
        const { key, value, headers, partition } = this.state;
        this.setState({ sent: "" });
        const record = {
            ...(key.format === "text" && !key.text ? { key: null } : member("key", key, "the key")),
            ...member("value", value, "the value"),
            headers: headers.map((header, index) => {
                if (!header.name) throw new Failure(0, `header ${index + 1} has no name`, "Enter a name, or remove the header.");
                return { key: header.name, ...member("value", header, `header ${index + 1}`) };
            }),
        };
        const query = new URLSearchParams({ partition: partition.trim() });
        if (key.format === "schema") query.set("keySchema", `${this.props.topic}-key`);
        if (value.format === "schema") query.set("schema", `${this.props.topic}-value`);
        const path = `${at("topics", this.props.topic, "records")}?${query}`;
        const produced = await ask<Items<Produced>>(path, "POST", [record]);
        this.setState({ value: { ...value, text: "" }, sent: `Record produced to ${place_of(produced.items[0])}.` });
        this.props.done();
    };
}

interface ResendState { topic: string; partition: string; sent: string }

/// The node copies the record, so its bytes do not pass through the browser.
export class Resend extends Component<{ record: StreamedRecord }, ResendState> {
    constructor(props: { record: StreamedRecord }) {
        super(props);
        this.state = { topic: "", partition: "", sent: "" };
    }
    render(): JSX.Element {
        const { record } = this.props;
        const { partition, sent } = this.state;
        const topic = this.state.topic.trim() || record.topic;
        return (
            <div class="controls resend">
                <TopicField label="Resend to topic" hint={record.topic} value={this.state.topic} type={(text) => this.setState({ topic: text, sent: "" })} />
                <Text label="In partition" narrow hint={topic === record.topic ? String(record.partition) : "by key"} value={partition}
                      type={(text) => this.setState({ partition: text, sent: "" })} />
                <Action name="Resend" confirm={`Produce this record again to ${topic}?`} run={async () => {
                    this.setState({ sent: "" });
                    const fields = { partition: record.partition, offset: record.offset, toTopic: topic, toPartition: partition.trim() };
                    const produced = await ask<Items<Produced>>(at("topics", record.topic, "resend"), "POST", fields);
                    this.setState({ sent: `Resent to ${place_of(produced.items[0])}.` });
                }} />
                <span class="good" role="status">{sent}</span>
            </div>
        );
    }
}
