// tools/console/rights.ts: what whoever looks may do, so that a page offers no button that would be refused.
import { Component, h } from "preact";
import { ask, Items } from "./api";
import { session } from "./session";

/// What an action takes, on the cluster, on a topic or on a group.
export interface Right { operation: string; topic?: string; group?: string }
export const ALTER: Right = { operation: "ALTER" };
export const ALTER_CONFIGS: Right = { operation: "ALTER_CONFIGS" };

interface OwnRights { resource: string; operations: string[] }

const ASKED_AGAIN_MS = 30000;  // somebody may have given a right meanwhile

let known: Promise<Map<string, string[]>> | null = null;
let path_of_known = "";
let known_at = 0;

/// Whether `operation` is allowed on the cluster, on `topic` or on `group`. What nobody tells is left to the node to
/// refuse: it decides in any case.
export async function may({ operation, topic = "", group = "" }: Right): Promise<boolean> {
    const [kind, name] = group ? ["group", group] : ["topic", topic];
    const path = "/rights" + (name && `?${kind}=${encodeURIComponent(name)}`);
    if (!known || path !== path_of_known || Date.now() - known_at > ASKED_AGAIN_MS) {
        path_of_known = path;
        known_at = Date.now();
        known = ask<Items<OwnRights>>(path)
            .then((rights) => new Map(rights.items.map((one) => [one.resource, one.operations])), () => new Map());
    }
    const operations = (await known).get(name ? `${kind}:${name}` : "cluster");
    // Alter implies Describe: an empty list says that the user has neither, but nothing of other rights.
    if (!operations || (!operations.length && !name && operation !== "ALTER" && operation !== "DESCRIBE")) return true;
    return operations.includes(operation);
}

interface PermittedProps { needs?: Right; show: () => JSX.Element }

/// Controls that change something. They are hidden in read-only mode, and without the permission that they need.
export class Permitted extends Component<PermittedProps, { allowed: boolean }> {
    constructor(props: PermittedProps) {
        super(props);
        this.state = { allowed: !props.needs };
    }
    async componentDidMount(): Promise<void> {
        const { needs } = this.props;
        if (needs && !session.read_only) this.setState({ allowed: await may(needs) });
    }
    render(): JSX.Element {
        return h("div", { class: "permitted" }, this.state.allowed && !session.read_only ? [this.props.show()] : []);
    }
}
