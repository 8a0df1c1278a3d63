// tools/console/configs.tsx: what holds on a broker or topic, where it comes from, and another value.
import { Component, h } from "preact";
import { ask, at, ConfigEntry, Items, Rack } from "./api";
import { in_units } from "./format";
import { forget, Load } from "./load";
import { Action, Select, Table, Text } from "./parts";
import { choose, here } from "./place";
import { session } from "./session";

export function Configs(): JSX.Element {
    const { query } = here();
    return (
        <div>
            <h1>Configs</h1>
            <Load<Items<Rack>> path="/racks" show={(racks) => {
                const ids = racks.items.filter((one) => one.answers).map((one) => String(one.broker));
                const id = query.get("broker") ?? ids[0];
                const other = query.get("with") ?? "";
                const choices = ids.map((one) => ({ value: one, name: one }));
                const path = at("configs", "brokers", id);
                return (
                    <div>
                        <div class="controls">
                            <Select label="Broker" value={id} choices={choices} pick={(value) => choose({ broker: value })} />
                            <Select label="Compare with" value={other} choices={[{ value: "", name: "none" }, ...choices.filter((one) => one.value !== id)]}
                                    pick={(value) => choose({ with: value })} />
                        </div>
                        <Load<Items<ConfigEntry>> path={path + "?all=true"} show={(entries, again) => (other
                            ? <Load<Items<ConfigEntry>> path={at("configs", "brokers", other) + "?all=true"}
                                    show={(theirs) => <Differences ids={[id, other]} mine={entries.items} theirs={theirs.items} />} />
                            : <ConfigTable path={path} entries={entries.items} changed={again} />)} />
                    </div>
                );
            }} />
        </div>
    );
}

function Differences(props: { ids: string[]; mine: ConfigEntry[]; theirs: ConfigEntry[] }): JSX.Element {
    const { ids, mine, theirs } = props;
    const other = new Map(theirs.map((entry) => [entry.key, entry]));
    const rows = mine.filter((entry) => other.get(entry.key)?.value !== entry.value);
    return (
        <Table<ConfigEntry> label="differences" rows={rows} search={(entry) => entry.key} empty="Both brokers have the same values." columns={[
            { name: "key", show: (entry) => <code>{breakable(entry.key)}</code> },
            { name: ids[0], show: (entry) => <Value entry={entry} /> },
            { name: ids[1], show: (entry) => <Value entry={other.get(entry.key)} /> },
        ]} />
    );
}

function Value(props: { entry?: ConfigEntry }): JSX.Element {
    const { entry } = props;
    if (!entry) return <span class="quiet">–</span>;
    if (entry.sensitive) return <span class="quiet">hidden</span>;
    const readable = in_units(entry.key, entry.value);
    if (readable) return <span class="config">{readable} <small>({entry.value})</small></span>;
    return <span class="config">{entry.value === "" || entry.value === null ? "–" : breakable(entry.value)}</span>;
}

/// A narrow screen breaks it behind a dot or comma, not within a word.
function breakable(text: string): (JSX.Element | string)[] {
    return (text.match(/[^.,/]*[.,/]?/g) ?? []).flatMap((part, index) => (index ? [<wbr />, part] : [part]));
}

interface Props { path: string; entries: ConfigEntry[]; changed: () => void }

/// What somebody set comes first; a key that may change while the node runs can be edited.
export class ConfigTable extends Component<Props, { edited: string; value: string; all: boolean }> {
    constructor(props: Props) {
        super(props);
        this.state = { edited: "", value: "", all: false };
    }
    render(): JSX.Element {
        const { all } = this.state;
        const rows = this.props.entries.filter((entry) => all || entry.source !== "default");
        return (
            <div>
                <label class="check-field">
                    <input type="checkbox" checked={all} onChange={() => this.setState({ all: !all })} /> Show defaults ({this.props.entries.length} keys)
                </label>
                <Table<ConfigEntry> key={String(all)} label="keys" rows={rows} search={(entry) => `${entry.key} ${entry.value}`} sorted="key"
                                    empty="All configs have their default values." columns={[
                    { name: "key", by: (entry) => entry.key, show: (entry) => <code>{breakable(entry.key)}</code> },
                    { name: "value", show: (entry) => this.value(entry) },
                    { name: "source", wide: true, by: (entry) => entry.source, show: (entry) => <span class="quiet">{entry.source}</span> },
                ]} />
            </div>
        );
    }
    private value(entry: ConfigEntry): JSX.Element {
        const { path, changed } = this.props;
        if (this.state.edited !== entry.key) {
            if (entry.readOnly || session.read_only) return <Value entry={entry} />;
            return (
                <button class="link" title={`change ${entry.key}`} onClick={() => this.setState({ edited: entry.key, value: entry.sensitive ? "" : entry.value ?? "" })}>
                    <Value entry={entry} /> <span aria-hidden="true">✎</span>
                </button>
            );
        }
        const done = (): void => {
            forget("/");
            this.setState({ edited: "" });
            changed();
        };
        return (
            <span class="edit">
                <Text label={`new value of ${entry.key}`} value={this.state.value} type={(value) => this.setState({ value })} />
                <Action name="Save" kind="main" run={async () => {
                    await ask(path, "PATCH", { change: `${entry.key}=${this.state.value}` });
                    done();
                }} />
                {entry.source !== "default" && <Action name="Reset to default" run={async () => {
                    await ask(`${path}?key=${encodeURIComponent(entry.key)}`, "DELETE");
                    done();
                }} />}
                <button onClick={() => this.setState({ edited: "" })}>Close</button>
            </span>
        );
    }
}
