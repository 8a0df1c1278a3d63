// tools/console/schemas.tsx: the latest schemas of a topic's values and keys, from the schema registry.
import { h } from "preact";
import { at, Items } from "./api";
import { Load } from "./load";

interface Schema { subject: string; version: number; id: number; type: string; schema: string }

export function TopicSchemas(props: { topic: string }): JSX.Element {
    return (
        <div>
            {["value", "key"].map((part) => (
                <section key={part}>
                    <h2>Subject {props.topic}-{part}</h2>
                    <Load<Items<Schema>> path={at("schemas", `${props.topic}-${part}`)} calm={true} show={({ items: [one] }) => (
                        <div>
                            <p>{one.type}, version {one.version}, id {one.id}</p>
                            <pre tabIndex={0}>{one.schema}</pre>
                        </div>
                    )} />
                </section>
            ))}
        </div>
    );
}
