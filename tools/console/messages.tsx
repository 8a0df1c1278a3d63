// tools/console/messages.tsx: a topic's Messages tab: the search form, and what it finds.
import { Component, h } from "preact";
import { LiveRecords } from "./live_records";
import { AS_TYPED, Select, Text } from "./parts";
import { choose, here } from "./place";
import { Produce } from "./produce";
import { RecordExport } from "./record_export";
import { RecordPages } from "./record_pages";
import { RecordQuery } from "./record_search";
import { Form, FORMS } from "./record_text";
import { Permitted } from "./rights";

const LIVE = "now";
const PLACES = [
    { value: "", name: "most recent records" },
    { value: LIVE, name: "now (live)" },
    { value: "10m", name: "10 minutes ago" },
    { value: "1h", name: "1 hour ago" },
    { value: "earliest", name: "earliest" },
];

const is_offered = (from: string): boolean => PLACES.some((one) => one.value === from);

interface State {
    place: string;
    partition: string;
    where: string;
    contains: string;
    committed: boolean;
    form: Form;
    /// The fields as they were submitted, and how many times.
    query: RecordQuery;
    searches: number;
}

export class Messages extends Component<{ topic: string }, State> {
    constructor(props: { topic: string }) {
        super(props);
        const from = here().query.get("from") ?? "";
        const fields = { partition: here().query.get("partition") ?? "", contains: "", committed: false };
        this.state = {
            ...fields, place: is_offered(from) ? "" : from, where: "", form: { name: FORMS[0].value, schema: "" },
            query: { ...fields, topic: props.topic, from, where: [] }, searches: 0,
        };
    }
    render(): JSX.Element {
        const { place, partition, where, contains, committed, form, query, searches } = this.state;
        const { from } = query;
        return (
            <div>
                <form onSubmit={(event: Event) => { event.preventDefault(); this.read_from(place.trim() || (is_offered(from) ? from : "")); }}>
                    <div class="controls">
                        <Select label="From" value={from} choices={is_offered(from) ? PLACES : [...PLACES, { value: from, name: from }]} pick={(value) => this.read_from(value)} />
                        <Text label="Offset, or time in UTC" hint="42, 2026-11-21 09:14" value={place} type={(value) => this.setState({ place: value })} />
                        <Text label="Partition" narrow hint="all" value={partition} type={(value) => this.setState({ partition: value })} />
                        <Select label="Show as" value={form.name} choices={FORMS} pick={(name) => this.setState({ form: { ...form, name } })} />
                    </div>
                    <div class="controls">
                        <Text label="Contains" value={contains} hint="any text" type={(value) => this.setState({ contains: value })} />
                        <Text label="Filter" value={where} hint="key=abc, value.user.id=42" type={(value) => this.setState({ where: value })} />
                        <label class="check-field" title="isolation.level=read_committed">
                            <input type="checkbox" checked={committed} onChange={() => this.setState({ committed: !committed })} /> Committed records only
                        </label>
                        <button type="submit" class="main">Read</button>
                    </div>
                </form>
                {form.name === "avro" && (
                    <label class="field schema"><span>Avro schema (not needed for Avro container files)</span>
                        <textarea rows={3} value={form.schema} {...AS_TYPED} onInput={(event: Event) => this.setState({ form: { ...form, schema: (event.target as HTMLTextAreaElement).value } })} />
                    </label>
                )}
                <div key={`search ${searches}`}>
                    {from === LIVE ? <LiveRecords query={query} form={form} /> : [<RecordPages query={query} form={form} />, <RecordExport query={query} />]}
                </div>
                <Permitted key="produce" show={() => <Produce topic={this.props.topic} done={this.read_again} />} />
            </div>
        );
    }

    private read_from(from: string): void {
        const { partition, where, contains, committed, searches } = this.state;
        const conditions = where.split(",").map((condition) => condition.trim()).filter(Boolean);
        this.setState({
            place: is_offered(from) ? "" : from,
            query: { topic: this.props.topic, from, partition: partition.trim(), where: conditions, contains, committed },
            searches: searches + 1,
        });
        choose({ from });
    }
    private read_again = (): void => {
        if (this.state.query.from !== LIVE) this.setState({ searches: this.state.searches + 1 });
    };
}
