// tools/console/tables.tsx: the data lake tables of topics: rows, lag, rejected records, and why one is paused.
import { h } from "preact";
import { at, Items } from "./api";
import { count, duration } from "./format";
import { Long } from "./json_text";
import { Load } from "./load";
import { Name, Table } from "./parts";

interface TableColumn { name: string; type: string }
interface Rejected { partition: number; offset: Long; cause: string }
interface Difference { id: string; kind: string; cause: string; fix: string; accepted: boolean }
interface TableStatus {
    topic: string;
    format: string;
    mode: string;
    current: { version: number | null; rows: Long; files: number; lagMs: number } | null;
    location: string;
    state: "ok" | "behind" | "differs" | "paused" | "unknown";
    version: number | null;
    rows: Long;
    files: number;
    deadLetters: Long;
    lagRecords: Long;
    lagMs: number;
    misfits: { column: string; count: Long }[];
    columns: TableColumn[];
    latestRejected: Rejected[];
    pause: { cause: string; fix: string } | null;
    differences: Difference[] | null;
    upkeepProblem: string | null;
    unknownPartitions: number[];
}

const TONES = { ok: "good", behind: "warn", differs: "bad", paused: "bad", unknown: "warn" };

function openDifferences(table: TableStatus): Difference[] {
    return (table.differences ?? []).filter((one) => !one.accepted);
}

export function Tables(): JSX.Element {
    return (
        <div>
            <h1>Tables</h1>
            <Load<Items<TableStatus>> path="/tables" every={3} show={(answer) => <Listing tables={answer.items} />} />
        </div>
    );
}

export function TablePage(props: { topic: string }): JSX.Element {
    return (
        <div>
            <h1><a href="/tables">Tables</a> / <Name of={props.topic} /></h1>
            <Load<Items<TableStatus>> path={at("tables", props.topic)} every={5} show={({ items }) => (
                <div>
                    <Listing tables={items} />
                    {items.map((table) => <Details table={table} />)}
                </div>
            )} />
        </div>
    );
}

function Details(props: { table: TableStatus }): JSX.Element {
    const { topic, location, columns, latestRejected } = props.table;
    const place = JSON.stringify(location);
    return (
        <div>
            <h2>Read it</h2>
            <pre tabIndex={0}>{`spark.read.format("delta").load(${place})\ndeltalake.DeltaTable(${place}).to_pandas()`}</pre>
            {props.table.current && <p class="quiet">The table has the current row of each key. Every change is in the table <code>{location}__changes</code>, whose columns are below.</p>}
            <h2>Latest rejected records</h2>
            <Table<Rejected> label="rejected records" rows={[...latestRejected].reverse()} columns={[
                { name: "partition", number: true, show: (one) => one.partition },
                { name: "offset", number: true,
                  show: (one) => <a href={`${at("topics", topic, "messages")}?partition=${one.partition}&from=${one.offset}`}>{String(one.offset)}</a> },
                { name: "cause", show: (one) => one.cause },
            ]} />
            <p class="quiet">All rejected records are in the table <code>{location}__errors</code>.</p>
            <h2>Columns</h2>
            <Table<TableColumn> label="columns" rows={columns} search={(one) => one.name} empty="The table has no commit yet." columns={[
                { name: "name", show: (one) => <Name of={one.name} /> },
                { name: "type", show: (one) => <code>{one.type}</code> },
            ]} />
        </div>
    );
}

/// A part of the page of a topic that has a table.
export function TopicTable(props: { topic: string }): JSX.Element {
    return (
        <section>
            <h2><a href={at("tables", props.topic)}>Table</a></h2>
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
                { name: "table", show: (table) => <a href={at("tables", table.topic)}>columns</a> },
                { name: "state", by: (table) => table.state, show: (table) => <span class={`state ${TONES[table.state]}`}>{table.state}</span> },
                { name: "rows", number: true, by: (table) => Number((table.current ?? table).rows), show: (table) => count((table.current ?? table).rows) },
                { name: "lag", number: true, by: (table) => Number(table.lagRecords),
                  show: (table) => (table.unknownPartitions.length > 0 ? "≥ " : "") + count(table.lagRecords) },
                { name: "lag time", number: true, wide: true, by: (table) => table.lagMs, show: (table) => duration(table.lagMs) },
                ...tables.some((table) => table.current)
                    ? [{ name: "fold lag", number: true, show: (table: TableStatus) => table.current ? duration(table.current.lagMs) : "" }] : [],
                { name: "rejected records", number: true, by: (table) => Number(table.deadLetters), show: (table) => count(table.deadLetters) },
                { name: "files", number: true, wide: true, by: (table) => (table.current ?? table).files, show: (table) => count((table.current ?? table).files) },
                { name: "version", number: true, wide: true, show: (table) => count((table.current ?? table).version) },
                { name: "format", wide: true, show: (table) => table.current ? `${table.format}, ${table.mode}` : table.format },
                { name: "location", wide: true, show: (table) => <Name of={table.location} /> },
            ]} />
            {tables.filter((table) => table.pause || openDifferences(table).length > 0 || table.upkeepProblem || table.misfits.length > 0).map((table) => (
                <section class="card" key={table.topic} data-testid="table-trouble">
                    <h2><Name of={table.topic} /></h2>
                    <dl>
                        {table.pause && [<dt>paused</dt>, <dd>{table.pause.cause}</dd>, <dt>fix</dt>, <dd>{table.pause.fix}</dd>]}
                        {openDifferences(table).map((one) => [
                            <dt>may differ from its source</dt>, <dd>{one.cause}</dd>,
                            <dt>fix</dt>, <dd>{one.fix} To accept the difference: <code>millrace table accept {table.topic} {one.id}</code></dd>,
                        ])}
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
