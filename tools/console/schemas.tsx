// tools/console/schemas.tsx: the subjects of the schema registry: versions, differences, and new versions.
// The pages are below /registry, because /schemas and /subjects belong to the registry's REST API.
import { Component, h } from "preact";
import { ask, at, Items } from "./api";
import { indented } from "./json_text";
import { line_changes } from "./line_changes";
import { forget, Load } from "./load";
import { Action, AS_TYPED, Name, Select, Table, Text } from "./parts";
import { choose, go, here } from "./place";

interface Version { subject: string; version: number; id: number; type: string }
interface Schema extends Version { schema: string; references: { name: string; subject: string; version: number }[] }
interface Check { compatible: boolean; messages: string[] }

const TYPES = [{ value: "avro", name: "Avro" }, { value: "protobuf", name: "Protobuf" }, { value: "json", name: "JSON Schema" }];
const LINES_MAX = 5000;

const text_of = (one: Schema): string => (one.type === "PROTOBUF" ? one.schema : indented(one.schema));
const path_of = (subject: string, version: number): string => `${at("schemas", subject)}?version=${version}`;

export function Subjects(): JSX.Element {
    return (
        <div>
            <h1>Schemas</h1>
            <Load<Items<Version>> path="/schemas" calm={true} show={(answer) => (
                <div>
                    <Table<Version> label="subjects" rows={answer.items} search={(one) => one.subject} empty="No subject is registered." columns={[
                        { name: "subject", by: (one) => one.subject, show: (one) => <Name of={one.subject} href={at("registry", one.subject)} /> },
                        { name: "type", by: (one) => one.type, show: (one) => one.type },
                        { name: "latest version", number: true, by: (one) => one.version, show: (one) => one.version },
                        { name: "id", number: true, by: (one) => one.id, show: (one) => one.id },
                    ]} />
                    <NewSchema done={(subject) => go(at("registry", subject))} />
                </div>
            )} />
        </div>
    );
}

export function SubjectPage(props: { subject: string }): JSX.Element {
    const { subject } = props;
    return (
        <div>
            <h1><a href="/registry">Schemas</a> / <Name of={subject} /></h1>
            <Load<Items<Version>> path={at("schemas", subject, "versions")} show={({ items }, again) => {
                const numbers = items.map((one) => one.version);
                const chosen = (name: string): number | undefined => numbers.find((one) => String(one) === here().query.get(name));
                const version = chosen("version") ?? numbers[numbers.length - 1];
                const other = chosen("against");
                const choices = items.map((one) => ({ value: String(one.version), name: `${one.version} (id ${one.id})` })).reverse();
                return (
                    <div>
                        <div class="controls">
                            <Select label="Version" value={String(version)} choices={choices} pick={(value) => choose({ version: value })} />
                            <Select label="Changes since" value={String(other ?? "")} choices={[{ value: "", name: "none" }, ...choices]}
                                    pick={(value) => choose({ against: value })} />
                        </div>
                        <Load<Items<Schema>> key={version} path={path_of(subject, version)} show={({ items: [one] }) => (
                            <div>
                                {other === undefined ? <SchemaText of={one} /> : (
                                    <Load<Items<Schema>> key={other} path={path_of(subject, other)}
                                                         show={({ items: [old] }) => <Changes from={old} to={one} />} />
                                )}
                                <NewSchema from={one} done={() => {
                                    choose({ version: null, against: String(version) });
                                    again();
                                }} />
                            </div>
                        )} />
                    </div>
                );
            }} />
        </div>
    );
}

export function TopicSchemas(props: { topic: string }): JSX.Element {
    return (
        <div>
            {["value", "key"].map((part) => `${props.topic}-${part}`).map((subject) => (
                <section key={subject}>
                    <h2>Subject {subject}</h2>
                    <Load<Items<Schema>> path={at("schemas", subject)} calm={true} show={({ items: [one] }) => (
                        <div>
                            <SchemaText of={one} />
                            <p><a href={at("registry", subject)}>All versions</a></p>
                        </div>
                    )} />
                </section>
            ))}
        </div>
    );
}

function SchemaText(props: { of: Schema }): JSX.Element {
    const one = props.of;
    return (
        <div>
            <p>{one.type}, version {one.version}, id {one.id}</p>
            {one.references.map(({ name, subject, version }) => (
                <p>References {name}: <a href={`${at("registry", subject)}?version=${version}`}>{subject}, version {version}</a></p>
            ))}
            <pre tabIndex={0}>{text_of(one)}</pre>
        </div>
    );
}

function Changes(props: { from: Schema; to: Schema }): JSX.Element {
    const lines = line_changes(text_of(props.from), text_of(props.to));
    const first = Math.max(0, Math.min(lines.findIndex((line) => line.mark !== " ") - 10, lines.length - LINES_MAX));
    return (
        <div data-testid="changes">
            <p>Changes from version {props.from.version} to {props.to.version}</p>
            <pre tabIndex={0}>
                {lines.slice(first, first + LINES_MAX).map(({ mark, text }) => (
                    <span class={mark === "+" ? "good" : mark === "-" ? "bad" : ""}>{`${mark} ${text}\n`}</span>
                ))}
            </pre>
            {lines.length > LINES_MAX && <p class="quiet">Only {LINES_MAX} of {lines.length} lines are shown.</p>}
        </div>
    );
}

interface NewProps { from?: Schema; done: (subject: string) => void }
interface NewState { subject: string; type: string; schema: string; references: string; check: Check | null }

/// Without `from`, the first version of a subject.
class NewSchema extends Component<NewProps, NewState> {
    constructor(props: NewProps) {
        super(props);
        const { from } = props;
        this.state = {
            subject: from?.subject ?? "",
            type: from?.type.toLowerCase() ?? TYPES[0].value,
            schema: from ? text_of(from) : "",
            references: from?.references.map((one) => `${one.name}=${one.subject}:${one.version}`).join(" ") ?? "",
            check: null,
        };
    }
    render(): JSX.Element {
        const { subject, type, schema, references, check } = this.state;
        const incomplete = !subject || !schema.trim();
        return (
            <section data-testid="new-schema">
                <h2>{this.props.from ? "New version" : "New subject"}</h2>
                <div class="controls">
                    {!this.props.from && <Text label="Subject" hint="orders-value" value={subject} type={(text) => this.setState({ subject: text, check: null })} />}
                    <Select label="Type" value={type} choices={TYPES} pick={(value) => this.setState({ type: value, check: null })} />
                    <Text label="References" hint="NAME=SUBJECT:VERSION" value={references} type={(text) => this.setState({ references: text, check: null })} />
                </div>
                <div class="controls">
                    <label class="field grow"><span>Schema</span>
                        <textarea rows={12} value={schema} {...AS_TYPED}
                                  onInput={(event: Event) => this.setState({ schema: (event.target as HTMLTextAreaElement).value, check: null })} />
                    </label>
                </div>
                <div class="results">
                    <Action name="Check compatibility" reads={true} disabled={incomplete}
                            run={async () => this.setState({ check: (await this.post<Check>("check")).items[0] })} />
                    <Action name="Register" kind="main" disabled={incomplete} run={async () => {
                        await this.post<Version>("versions");
                        forget("/schemas");
                        this.props.done(subject);
                    }} />
                    <span class={check?.compatible ? "good" : "bad"} role="status">{check && (check.compatible ? "Compatible." : "Incompatible.")}</span>
                </div>
                {check?.messages.map((message) => <p>{message}</p>)}
            </section>
        );
    }
    private post<T>(action: string): Promise<Items<T>> {
        const { subject, type, schema, references } = this.state;
        return ask<Items<T>>(at("schemas", subject, action), "POST", { type, schema, reference: references.split(/\s+/).filter(Boolean) });
    }
}
