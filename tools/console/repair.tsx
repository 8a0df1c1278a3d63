// tools/console/repair.tsx: brokers that are down with replicas on them, and the way to a plan that replaces them.
import { h } from "preact";
import { Broker, Domain } from "./api";
import { plural } from "./format";

/// A broker in maintenance is expected to return.
const is_missing = (broker: Broker): boolean => !broker.answers && !broker.maintenance;
export const stranded = (brokers: Broker[]): Broker[] => brokers.filter((one) => is_missing(one) && one.replicas > 0);

/// `leaderless`: no controller leads, so nothing can be moved.
export function Repair(props: { brokers: Broker[]; domains?: Domain[]; leaderless?: boolean }): JSX.Element | null {
    const gone = stranded(props.brokers);
    if (gone.length === 0) return null;
    const ids = gone.map((one) => one.id);
    // A broker without replicas needs no repair, but must not be given any.
    const down = props.brokers.filter(is_missing).map((one) => one.id);
    const whole = props.domains?.find((one) => one.brokers.length === down.length && one.brokers.every((id) => down.includes(id)));
    return (
        <section class="card" data-testid="repair">
            <h2 class="bad">{whole ? `${whole.name} is` : `${plural(down.length, "broker")} ${down.length === 1 ? "is" : "are"}`} down</h2>
            <p>Unavailable: {plural(gone.reduce((sum, one) => sum + one.replicas, 0), "replica")} on {ids.length === 1 ? "broker" : "brokers"} {ids.join(", ")}.
                A broker that restarts catches up automatically. If a broker is permanently down, reassign its replicas,
                unless the <a href="/balancer">balancer</a> is about to.</p>
            {props.leaderless ? <p class="bad">Replicas cannot be reassigned until a majority of the <a href="/quorum">controllers</a> is running.</p>
                : <a class="button main" href={`/reassign?plan=1&goal=dead&broker=${down.join(",")}`}>Plan the repair</a>}
        </section>
    );
}
