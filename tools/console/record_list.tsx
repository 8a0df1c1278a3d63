// tools/console/record_list.tsx: records as a list, always as text, and the partitions that the list lacks.
import { Component, h } from "preact";
import { StreamedRecord } from "./api";
import { duration, moment, plural, utc } from "./format";
import { Resend } from "./produce";
import { MissingPartition } from "./record_search";
import { Form, key_text, record_line, row_texts, text_of, value_text } from "./record_text";
import { Permitted } from "./rights";

const NAMED_PARTITIONS_MAX = 50;

interface Props { records: StreamedRecord[]; form: Form; newest_first: boolean }

export class RecordList extends Component<Props, { open: string }> {
    constructor(props: Props) {
        super(props);
        this.state = { open: "" };
    }
    render(): JSX.Element {
        const { records, form, newest_first } = this.props;
        const { open } = this.state;
        return (
            <ol class="records" data-testid="records">
                {records.map((record, index) => {
                    const id = `${record.partition}-${record.offset}`;
                    const [key, value] = row_texts(record, form);
                    return (
                        <li key={id}>
                            <button aria-expanded={String(open === id)} onClick={() => this.setState({ open: open === id ? "" : id })}>
                                <span class="quiet">{id}</span> <time title={record.timestamp ? utc(record.timestamp) : undefined}>{record.timestamp ? moment(record.timestamp) : "no timestamp"}</time> <small class="since" title={`time since the record ${newest_first ? "below" : "above"}`}>{since(record, records[newest_first ? index + 1 : index - 1])}</small>
                                {key !== null && <b>{key}</b>}
                                {open !== id && <span class="value">{value}</span>}
                            </button>
                            {open === id && <Whole record={record} form={form} />}
                        </li>
                    );
                })}
            </ol>
        );
    }
}

function since(record: StreamedRecord, before: StreamedRecord | undefined): string {
    if (!before?.timestamp || !record.timestamp) return "";
    const ms = Date.parse(record.timestamp) - Date.parse(before.timestamp);
    return Number.isNaN(ms) || ms === 0 ? "" : `${ms < 0 ? "−" : "+"}${duration(Math.abs(ms))}`;
}

function Whole(props: { record: StreamedRecord; form: Form }): JSX.Element {
    const { record, form } = props;
    const key = key_text(record);
    return (
        <div class="whole">
            {record.timestamp && <p class="quiet">{utc(record.timestamp)}</p>}
            {key !== null && <p class="record-key"><span class="quiet">key</span> {key}</p>}
            {record.headers.length > 0 && (
                <dl>{record.headers.map((header) => [<dt>{header.key}</dt>, <dd>{text_of(header.value, header.valueBase64) ?? "null"}</dd>])}</dl>
            )}
            {record.valueSchemaId !== undefined && <p class="quiet">schema id {record.valueSchemaId}</p>}
            {record.keyDecodeError && <p class="quiet">Cannot decode the key: {record.keyDecodeError}.</p>}
            {record.valueDecodeError && <p class="quiet">Cannot decode the value: {record.valueDecodeError}.</p>}
            <pre tabIndex={0}>{value_text(record, form, true)}</pre>
            <div class="controls">
                <button onClick={() => void navigator.clipboard?.writeText(record_line(record))}>Copy as JSON</button>
                <Permitted show={() => <Resend record={record} />} />
            </div>
        </div>
    );
}

/// "partition 2" or "partitions 2, 5".
export function partition_names(missing: MissingPartition[]): string {
    const named = missing.slice(0, NAMED_PARTITIONS_MAX).map((one) => one.partition).join(", ");
    const rest = missing.length - NAMED_PARTITIONS_MAX;
    return `${missing.length === 1 ? "partition" : "partitions"} ${named}${rest > 0 ? ` and ${rest} more` : ""}`;
}

export function MissingPartitions(props: { missing: MissingPartition[] }): JSX.Element {
    const { missing } = props;
    const reasons = [...new Set(missing.map((one) => one.reason))].slice(0, NAMED_PARTITIONS_MAX);
    return (
        <div>
            {missing.length > 0 && (
                <div class="trouble partial" role="alert" data-testid="missing">
                    <strong>The records of {plural(missing.length, "partition")} are missing from this list.</strong>
                    {reasons.map((reason) => <span>Cannot read {partition_names(missing.filter((one) => one.reason === reason))}: {reason}.</span>)}
                </div>
            )}
        </div>
    );
}
