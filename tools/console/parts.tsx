// tools/console/parts.tsx: the few pieces that all pages are made of.
import { Component, h } from "preact";
import { Failure } from "./api";
import { Trouble } from "./load";
import { may, Right } from "./rights";
import { session } from "./session";

/// A page never draws more rows than somebody scrolls to.
export const ROWS_A_PART = 100;

export interface Column<T> {
    name: string;
    show: (row: T) => JSX.Element | string | number | null;
    /// Makes the column sortable.
    by?: (row: T) => string | number;
    number?: boolean;
    /// Left out where the screen is narrow.
    wide?: boolean;
}
interface ViewProps<T> {
    label: string;
    columns: Column<T>[];
    rows: T[];
    /// Of which `rows` are the first.
    total: number;
    typed: string;
    /// Without it there is no field to search with.
    type?: (text: string) => void;
    /// A column's name, with - in front the largest first.
    sorted: string;
    sort: (sorted: string) => void;
    more: () => void;
    empty?: string;
}

/// A table as it looks; who has the rows, finds and orders them is its owner's business.
export class TableView<T> extends Component<ViewProps<T>, {}> {
    private last: Element | null = null;
    private watcher: IntersectionObserver | null = null;

    componentDidMount(): void {
        this.watcher = new IntersectionObserver((seen) => seen.some((one) => one.isIntersecting) && this.props.more());
        this.componentDidUpdate();
    }
    componentDidUpdate(): void {
        this.watcher?.disconnect();
        if (this.last) this.watcher?.observe(this.last);
    }
    componentWillUnmount(): void {
        this.watcher?.disconnect();
    }
    render(): JSX.Element {
        const { label, columns, rows, total, typed, type, empty, more } = this.props;
        return (
            <div>
                {type && (total > 8 || typed) && (
                    <input class="search" type="search" aria-label={`find in ${label}`} value={typed}
                           placeholder={`find in ${total.toLocaleString("en-US")} ${label}`}
                           onInput={(event: Event) => type((event.target as HTMLInputElement).value)} />
                )}
                {rows.length === 0 ? <p class="quiet">{typed ? `No matches for “${typed}”.` : empty ?? "None."}</p> : (
                    <div class="table" tabIndex={0} role="region" aria-label={label}>
                        <table>
                            <thead><tr>{columns.map((column) => this.head(column))}</tr></thead>
                            <tbody>
                                {rows.map((row) => (
                                    <tr>{columns.map((column) => <td class={classes(column)}>{column.show(row)}</td>)}</tr>
                                ))}
                            </tbody>
                        </table>
                    </div>
                )}
                {total > rows.length && rows.length > 0 && (
                    <button class="more" ref={(element?: Element) => { this.last = element ?? null; }} onClick={more}>
                        {`${(total - rows.length).toLocaleString("en-US")} more`}
                    </button>
                )}
            </div>
        );
    }

    private head(column: Column<T>): JSX.Element {
        if (!column.by) return <th scope="col" class={classes(column)}>{column.name}</th>;
        const { sorted, sort } = this.props;
        const down = sorted === "-" + column.name;
        const here = down || sorted === column.name;
        return (
            <th scope="col" class={classes(column)} aria-sort={here ? (down ? "descending" : "ascending") : "none"}>
                <button onClick={() => sort((here ? !down : column.number) ? "-" + column.name : column.name)}>
                    {column.name}<span aria-hidden="true">{here ? (down ? " ↓" : " ↑") : ""}</span>
                </button>
            </th>
        );
    }
}

interface TableProps<T> {
    label: string;
    columns: Column<T>[];
    rows: T[];
    /// With it a field narrows the rows to those whose text has what is typed.
    search?: (row: T) => string;
    sorted?: string;
    empty?: string;
}

/// Rows that are all here.
export class Table<T> extends Component<TableProps<T>, { sorted: string; drawn: number; typed: string }> {
    constructor(props: TableProps<T>) {
        super(props);
        this.state = { sorted: props.sorted ?? "", drawn: ROWS_A_PART, typed: "" };
    }
    render(): JSX.Element {
        const { label, columns, search, empty } = this.props;
        const { sorted, drawn, typed } = this.state;
        const rows = this.rows();
        return <TableView<T> label={label} columns={columns} rows={rows.slice(0, drawn)} total={rows.length} empty={empty}
                             typed={typed} type={search && ((text) => this.setState({ typed: text, drawn: ROWS_A_PART }))}
                             sorted={sorted} sort={(name) => this.setState({ sorted: name })}
                             more={() => this.setState({ drawn: drawn + ROWS_A_PART })} />;
    }
    private rows(): T[] {
        const { search, columns } = this.props;
        const { sorted } = this.state;
        const typed = this.state.typed.toLowerCase();
        const rows = search && typed ? this.props.rows.filter((row) => search(row).toLowerCase().includes(typed)) : this.props.rows;
        const by = columns.find((column) => column.name === sorted.replace(/^-/, ""))?.by;
        if (!by) return rows;
        const sign = sorted.startsWith("-") ? -1 : 1;
        return rows.map((row) => ({ row, key: by(row) }))
            .sort((a, b) => sign * (a.key < b.key ? -1 : a.key > b.key ? 1 : 0))
            .map(({ row }) => row);
    }
}
const classes = <T,>(column: Column<T>): string => (column.number ? "number " : "") + (column.wide ? "wide" : "");

export function Bar(props: { part: number; label: string; tone?: string }): JSX.Element {
    const percent = Math.max(0, Math.min(100, 100 * props.part));
    return (
        <span class="bar" role="img" aria-label={props.label}>
            <span class={props.tone ?? ""} style={{ width: `${percent}%` }} />
        </span>
    );
}

/// Breaks only where it could never fit into one line.
export function Name(props: { of: string; href?: string }): JSX.Element {
    const look = props.of.length > 28 ? "name-of long" : "name-of";
    return props.href ? <a class={look} href={props.href}>{props.of}</a> : <span class={look}>{props.of}</span>;
}

/// One figure that a glance should find.
export function Figure(props: { value: string; name: string; tone?: string; href?: string }): JSX.Element {
    const inside = [<strong>{props.value}</strong>, <span>{props.name}</span>];
    return props.href ? <a class={`figure ${props.tone ?? ""}`} href={props.href}>{inside}</a>
                      : <div class={`figure ${props.tone ?? ""}`}>{inside}</div>;
}

interface ActionProps {
    name: string;
    /// What it will do, asked before it is done.
    confirm?: string;
    kind?: "main" | "danger";
    disabled?: boolean;
    needs?: Right;
    /// It changes nothing in the cluster, so read-only mode keeps it.
    reads?: boolean;
    run: () => Promise<void>;
}
interface ActionState { asks: boolean; busy: boolean; forbidden: boolean; failure: Failure | null }

/// A button that changes something: asks first where told to, and says what went wrong.
export class Action extends Component<ActionProps, ActionState> {
    private there = true;
    constructor(props: ActionProps) {
        super(props);
        this.state = { asks: false, busy: false, forbidden: false, failure: null };
    }
    async componentDidMount(): Promise<void> {
        const { needs } = this.props;
        if (needs && !(await may(needs)) && this.there) this.setState({ forbidden: true });
    }
    componentWillUnmount(): void {
        this.there = false;
    }
    render(): JSX.Element {
        const { name, confirm, kind, disabled, needs } = this.props;
        const { asks, busy, forbidden, failure } = this.state;
        if (session.read_only && !this.props.reads) return <span hidden={true} />;
        if (forbidden && needs) {
            const why = `Requires ${needs.operation} permission on the ${needs.topic ? "topic" : "cluster"}`;
            return <span class="action"><button class={kind ?? ""} disabled={true} title={why}>{name}</button></span>;
        }
        return (
            <span class="action">
                {asks ? (
                    <span class="question" role="group" aria-label={confirm}>
                        <span>{confirm}</span>
                        <button class={kind ?? ""} disabled={busy} onClick={this.run}>{busy ? "…" : `Yes, ${name.toLowerCase()}`}</button>
                        <button disabled={busy} onClick={() => this.setState({ asks: false })}>No</button>
                    </span>
                ) : (
                    <button type="button" class={kind ?? ""} disabled={disabled || busy}
                            onClick={() => (confirm ? this.setState({ asks: true, failure: null }) : this.run())}>{name}</button>
                )}
                {failure && <Trouble failure={failure} />}
            </span>
        );
    }
    private run = async (): Promise<void> => {
        this.setState({ busy: true, failure: null });
        let failure: Failure | null = null;
        try {
            await this.props.run();
        } catch (error) {
            failure = error as Failure;
        }
        if (this.there) this.setState({ busy: false, asks: false, failure });
    };
}

/// Keys and names are no words of a language.
export const AS_TYPED = { spellcheck: false };

export interface Choice { value: string; name: string }

export function Select(props: { label: string; value: string; choices: Choice[]; pick: (value: string) => void }): JSX.Element {
    return (
        <label class="field">
            <span>{props.label}</span>
            <select onChange={(event: Event) => props.pick((event.target as HTMLSelectElement).value)}>
                {props.choices.map((choice) => (
                    <option value={choice.value} selected={choice.value === props.value}>{choice.name}</option>
                ))}
            </select>
        </label>
    );
}
export function Text(props: {
    label: string; value: string; type?: (value: string) => void; hint?: string; narrow?: boolean; list?: string[]; secret?: boolean;
    /// When it is complete: chosen from the list, or left.
    pick?: (value: string) => void;
}): JSX.Element {
    const id = "list-" + props.label.replace(/\W/g, "-");
    return (
        <label class={`field${props.narrow ? " narrow" : ""}`}>
            <span>{props.label}</span>
            <input value={props.value} placeholder={props.hint ?? ""} autocomplete={props.secret ? "new-password" : "off"} {...AS_TYPED}
                   type={props.secret ? "password" : "text"} list={props.list ? id : undefined}
                   onChange={(event: Event) => props.pick?.((event.target as HTMLInputElement).value)}
                   onInput={(event: Event) => props.type?.((event.target as HTMLInputElement).value)} />
            {props.list && <datalist id={id}>{props.list.map((name) => <option value={name} />)}</datalist>}
        </label>
    );
}

/// Hands a text to the browser as a file.
export function download(name: string, text: string): void {
    const link = document.createElement("a");
    link.href = URL.createObjectURL(new Blob([text], { type: "application/json" }));
    link.download = name;
    link.click();
    window.setTimeout(() => URL.revokeObjectURL(link.href), 1000);
}
