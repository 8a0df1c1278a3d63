// tools/console/security.tsx: who may do what, who has a password, who is held back; changed as whoever asks.
import { Component, h } from "preact";
import { ask, at, Items } from "./api";
import { rate } from "./format";
import { forget, Load } from "./load";
import { Action, Select, Table, Text } from "./parts";
import { ALTER, ALTER_CONFIGS, Right } from "./rights";
import { session } from "./session";

interface Acl {
    principal: string;
    permission: string;
    operation: string;
    resourceType: string;
    resourceName: string;
    patternType: string;
    host: string;
}
interface User { name: string; mechanisms: { mechanism: string; iterations: number }[] }
interface Quota { entity: Record<string, string | null>; limits: Record<string, number> }

const WORDS: Record<string, string> = { user: "user", clientId: "client id", ip: "IP address" };
const who = (quota: Quota): string =>
    Object.entries(quota.entity).map(([kind, name]) => (name === null ? `default ${WORDS[kind] ?? kind}` : `${WORDS[kind] ?? kind} ${name}`)).join(", ");
const limit = (name: string, value: number): string =>
    name.endsWith("_byte_rate") ? rate(value) : name === "request_percentage" ? `${value} %` : `${value}/s`;

/// The rule in the words of `acl remove`.
function rule_query(acl: Acl): URLSearchParams {
    const type = acl.resourceType.toLowerCase().replace(/_/g, "-");
    const prefixed = acl.patternType === "PREFIXED";
    const query = new URLSearchParams({ user: acl.principal, operations: acl.operation.toLowerCase().replace(/_/g, "-"),
                                        resource: type === "cluster" ? type : `${type}:${acl.resourceName}${prefixed ? "*" : ""}`,
                                        host: acl.host });
    query.set(acl.permission === "DENY" ? "deny" : "allow", "true");
    if (!prefixed && acl.resourceName.endsWith("*") && acl.resourceName !== "*") query.set("literal", "true");
    return query;
}
/// `default` stands for all clients without a quota of their own.
function quota_query(quota: Quota): Record<string, string> {
    return Object.fromEntries(Object.entries(quota.entity).map(([kind, name]) =>
        (name === null ? ["default" + kind[0].toUpperCase() + kind.slice(1), "true"] : [kind, name])));
}

type Change = (method: string, path: string, body?: unknown) => Promise<void>;

/// A list that is read anew after each change of it.
function Changed<T>(props: { path: string; show: (items: T[], change: Change) => JSX.Element }): JSX.Element {
    return (
        <Load<Items<T>> path={props.path} calm={true} show={(answer, again) => props.show(answer.items, async (method, path, body) => {
            await ask(path, method, body);
            forget(props.path);
            again();
        })} />
    );
}

export function Security(): JSX.Element {
    return (
        <div>
            <h1>Security</h1>
            <h2>ACLs</h2>
            <Changed<Acl> path="/acls" show={(acls, change) => (
                <div>
                    <Table<Acl> label="ACLs" rows={acls} sorted="principal" search={(acl) => Object.values(acl).join(" ")} empty="No ACLs." columns={[
                        { name: "principal", by: (acl) => acl.principal, show: (acl) => acl.principal.replace(/^User:/, "") },
                        { name: "operation", by: (acl) => acl.operation, show: (acl) => (acl.permission === "DENY" ? <b class="bad">DENY {acl.operation}</b> : acl.operation) },
                        { name: "resource", by: (acl) => acl.resourceName, show: (acl) => `${acl.resourceType.toLowerCase()} ${acl.resourceName}${acl.patternType === "PREFIXED" ? " (prefixed)" : ""}` },
                        { name: "host", wide: true, show: (acl) => (acl.host === "*" ? "any" : acl.host) },
                        { name: "", number: true, show: (acl) => <Action name="Remove" needs={ALTER} confirm="Remove this ACL?" run={() => change("DELETE", `/acls?${rule_query(acl)}`)} /> },
                    ]} />
                    {!session.read_only && <NewAcl change={change} />}
                </div>
            )} />
            <h2>SCRAM users</h2>
            <Changed<User> path="/users" show={(users, change) => (
                <div>
                    <Table<User> label="users" rows={users} search={(user) => user.name} empty="No SCRAM users." columns={[
                        { name: "name", show: (user) => user.name },
                        { name: "mechanisms", wide: true, show: (user) => user.mechanisms.map((one) => one.mechanism).join(", ") },
                        { name: "", number: true, show: (user) => <Action name="Remove" needs={ALTER} confirm={`Remove ${user.name}?`} run={() => change("DELETE", at("users", user.name))} /> },
                    ]} />
                    <Form fields={{ name: "alice", password: "" }} name="Save user" needs={ALTER} run={({ name, password }) => (
                        users.some((user) => user.name === name) ? change("PATCH", at("users", name), { password }) : change("POST", "/users", { name, password })
                    )} />
                </div>
            )} />
            <h2>Quotas</h2>
            <Changed<Quota> path="/quotas" show={(quotas, change) => (
                <div>
                    <Table<Quota> label="quotas" rows={quotas} search={who} empty="No quotas." columns={[
                        { name: "entity", show: who },
                        { name: "limits", show: (quota) => <span>{Object.entries(quota.limits).map(([name, value]) => <span class="limit">{name} <b>{limit(name, value)}</b></span>)}</span> },
                        { name: "", number: true, show: (quota) => <Action name="Remove" needs={ALTER_CONFIGS} confirm={`Remove the quotas of ${who(quota)}?`} run={() => change("DELETE", `/quotas?${new URLSearchParams(quota_query(quota))}`)} /> },
                    ]} />
                    {!session.read_only && <NewQuota change={change} />}
                </div>
            )} />
        </div>
    );
}

interface FormProps { fields: Record<string, string>; name: string; needs: Right; run: (values: Record<string, string>) => Promise<void> }

/// A few words and a button; empty again when they were taken.
class Form extends Component<FormProps, { values: Record<string, string> }> {
    constructor(props: FormProps) {
        super(props);
        this.state = { values: {} };
    }
    render(): JSX.Element {
        const { fields, name, needs, run } = this.props;
        const { values } = this.state;
        if (session.read_only) return <div hidden={true} />;
        return (
            <div class="controls form">
                {Object.entries(fields).map(([field, hint]) => (
                    <Text label={field[0].toUpperCase() + field.slice(1)} value={values[field] ?? ""} hint={hint} secret={field === "password"}
                          type={(value) => this.setState({ values: { ...values, [field]: value } })} />
                ))}
                <Action name={name} needs={needs} disabled={Object.keys(fields).some((field) => !values[field])} run={async () => {
                    await run(values);
                    this.setState({ values: {} });
                }} />
            </div>
        );
    }
}

class NewAcl extends Component<{ change: Change }, { permission: string }> {
    constructor(props: { change: Change }) {
        super(props);
        this.state = { permission: "Allow" };
    }
    render(): JSX.Element {
        const { permission } = this.state;
        return (
            <div class="controls form">
                <Select label="Permission" value={permission} choices={["Allow", "Deny"].map((value) => ({ value, name: value }))} pick={(value) => this.setState({ permission: value })} />
                <Form fields={{ user: "alice, or * for all", operations: "read,write or consumer", resource: "topic:orders-*" }} name={permission} needs={ALTER}
                      run={(values) => this.props.change("POST", "/acls", permission === "Deny" ? { ...values, deny: true } : values)} />
            </div>
        );
    }
}

const LIMITS = ["producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate"];

class NewQuota extends Component<{ change: Change }, { key: string; kind: string }> {
    constructor(props: { change: Change }) {
        super(props);
        this.state = { key: LIMITS[0], kind: "user" };
    }
    render(): JSX.Element {
        const { key, kind } = this.state;
        return (
            <div class="controls form">
                <Select label="Entity type" value={kind} choices={[{ value: "user", name: "user" }, { value: "clientId", name: "client id" }]} pick={(value) => this.setState({ kind: value })} />
                <Select label="Quota" value={key} choices={LIMITS.map((value) => ({ value, name: value }))} pick={(value) => this.setState({ key: value })} />
                <Form fields={{ name: "alice", limit: "10MB/s" }} name="Set quota" needs={ALTER_CONFIGS}
                      run={(values) => this.props.change("PATCH", "/quotas", { [kind]: values.name, limit: `${key}=${values.limit}` })} />
            </div>
        );
    }
}
