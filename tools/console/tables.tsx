// tools/console/tables.tsx: the data lake tables of topics: rows, lag, rejected records, and why one is paused.
import { h } from "preact";
import { at, Items } from "./api";
import { count, duration } from "./format";
import { Long } from "./json_text";
import { Load } from "./load";
import { Name, Table } from "./parts";

interface TableStatus {
    topic: string;
    format: string;
    location: string;
    state: "ok" | "behind" | "paused" | "unknown";
    version: number | null;
    rows: Long;
    files: number;
    deadLetters: Long;
    lagRecords: Long;
    lagMs: number;
    misfits: { column: string; count: Long }[];
    pause: { cause: string; fix: string } | null;
    upkeepProblem: string | null;
    unknownPartitions: number[];
}

const TONES = { ok: "good", behind: "warn", paused: "bad", unknown: "warn" };

export function Tables(): JSX.Element {
    return (
        <div>
            <h1>Tables</h1>
            <Load<Items<TableStatus>> path="/tables" every={3} show={(answer) => <Listing tables={answer.items} />} />
        </div>
    );
}

/// A part of the page of a topic that has a table.
export function TopicTable(props: { topic: string }): JSX.Element {
    return (
        <section>
            <h2><a href="/tables">Table</a></h2>
            <Load<Items<TableStatus>> path={at("tables", props.topic)} every={5} calm={true} show={(answer) => <Listing tables={answer.items} />} />
        </section>
    );
}

function Listing(props: { tables: TableStatus[] }): JSX.Element {
    const { tables } = props;
    if (tables.length === 0) {
        return <p class="quiet">No topic has a table. To add one, run: <code>millrace topic alter TOPIC -c table.enable=true</code></p>;
    }
    return (
        <div>
            <Table<TableStatus> label="tables" rows={tables} columns={[
                { name: "topic", by: (table) => table.topic, show: (table) => <Name of={table.topic} href={`/topics/${encodeURIComponent(table.topic)}`} /> },
                { name: "state", by: (table) => table.state, show: (table) => <span class={`state ${TONES[table.state]}`}>{table.state}</span> },
                { name: "rows", number: true, by: (table) => Number(table.rows), show: (table) => count(table.rows) },
                { name: "lag", number: true, by: (table) => Number(table.lagRecords),
                  show: (table) => (table.unknownPartitions.length > 0 ? "≥ " : "") + count(table.lagRecords) },
                { name: "lag time", number: true, wide: true, by: (table) => table.lagMs, show: (table) => duration(table.lagMs) },
                { name: "rejected records", number: true, by: (table) => Number(table.deadLetters), show: (table) => count(table.deadLetters) },
                { name: "files", number: true, wide: true, by: (table) => table.files, show: (table) => count(table.files) },
                { name: "version", number: true, wide: true, show: (table) => count(table.version) },
                { name: "format", wide: true, show: (table) => table.format },
                { name: "location", wide: true, show: (table) => <Name of={table.location} /> },
            ]} />
            {tables.filter((table) => table.pause || table.upkeepProblem || table.misfits.length > 0).map((table) => (
                <section class="card" key={table.topic} data-testid="table-trouble">
                    <h2><Name of={table.topic} /></h2>
                    <dl>
                        {table.pause && [<dt>paused</dt>, <dd>{table.pause.cause}</dd>, <dt>fix</dt>, <dd>{table.pause.fix}</dd>]}
                        {table.upkeepProblem && [<dt>maintenance fails</dt>, <dd>{table.upkeepProblem}</dd>]}
                        {table.misfits.length > 0 && [
                            <dt>values of another type, in kafka_extra</dt>,
                            <dd>{table.misfits.map((misfit) => `${misfit.column}: ${count(misfit.count)}`).join(", ")}</dd>,
                        ]}
                    </dl>
                </section>
            ))}
        </div>
    );
}
