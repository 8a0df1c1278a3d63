// tools/console/balancer.tsx: what the balancer does or waits for, and its pause.
import { h } from "preact";
import { AdvisedMove, ask, BalancerStatus, Items } from "./api";
import { bytes, count, duration, plural, rate } from "./format";
import { forget, Load } from "./load";
import { Action, Figure, Name, Table } from "./parts";
import { Change } from "./reassign";
import { plan_link } from "./reassign_progress";
import { ALTER_CONFIGS } from "./rights";

const TONES: Record<string, string> = { balanced: "good", paused: "warn", advice: "warn", blocked: "bad" };

export function Balancer(): JSX.Element {
    return (
        <div>
            <h1>Balancer</h1>
            <Load<Items<BalancerStatus>> path="/balancer" every={3} show={(answer, again) => <Status status={answer.items[0]} changed={again} />} />
        </div>
    );
}

function Status(props: { status: BalancerStatus; changed: () => void }): JSX.Element {
    const { status, changed } = props;
    const { plan, advice, findings, holds } = status;
    const order = (name: string, body: unknown = {}) => async (): Promise<void> => {
        await ask(`/balancer/${name}`, "POST", body);
        forget("/");
        changed();
    };
    return (
        <div>
            <section class="card" data-testid="balancer" data-state={status.state}>
                <h2>State: <span class={`state ${TONES[status.state] ?? ""}`}>{status.state}</span> <span class="quiet">(balancer.mode={status.mode})</span></h2>
                <p>{status.reason}</p>
                {status.state === "off" && <p class="quiet">To turn it on, run: <code>millrace config set broker all balancer.mode=continuous</code></p>}
                {status.state !== "off" && status.broker !== null && (
                    <dl>
                        <dt>runs on</dt><dd>broker {status.broker}</dd>
                        <dt>cluster stable for</dt><dd>{duration(status.stableForMs)}{status.lastChange && `; last change: ${status.lastChange}`}</dd>
                        <dt>planned in 24 hours</dt><dd>{bytes(status.bytesToday)}, to even out the cluster</dd>
                    </dl>
                )}
                <div class="controls">
                    {status.paused && <Action name="Resume" kind="main" needs={ALTER_CONFIGS} run={order("resume")} />}
                    {!status.paused && status.state !== "off" && (
                        <Action name="Pause" needs={ALTER_CONFIGS} run={order("pause")}
                                confirm={plan ? "Pause the balancer and cancel its plan?" : "Pause the balancer until somebody resumes it?"} />
                    )}
                    <a href="/reassign">Earlier plans</a>
                </div>
            </section>
            {findings && (
                <div class="figures">
                    <Figure name="brokers down" value={count(findings.brokersDown)} tone={findings.brokersDown ? "bad" : ""} />
                    <Figure name="under-replicated" value={count(findings.underReplicated)} tone={findings.underReplicated ? "warn" : ""} />
                    <Figure name="not rack-safe" value={count(findings.notSeparated)} tone={findings.notSeparated ? "warn" : ""} />
                    <Figure name="log directories too full" value={count(findings.fullDirs)} tone={findings.fullDirs ? "warn" : ""} />
                    <Figure name="replica spread" value={count(findings.replicaSpread)} />
                    <Figure name="size imbalance" value={`${count(findings.bytesImbalancePercent)} %`} />
                    <Figure name="leader imbalance" value={`${count(findings.leaderImbalancePercent)} %`} />
                </div>
            )}
            {plan && (
                <section>
                    <h2>Current plan</h2>
                    <p><a href={plan_link(plan.id)}>{plan.reason || plan.id}</a></p>
                    <p class="quiet">
                        {plural(plan.moves, "partition")} · {bytes(plan.bytes)} · wave {plan.wave} of {plan.waves}
                        {plan.throttle > 0 && ` · throttle ${rate(plan.throttle)}`}{plan.throttleReason && ` (${plan.throttleReason})`}
                    </p>
                </section>
            )}
            {advice && (
                <section>
                    <h2>Advice: {plural(advice.count, "partition")}, {bytes(advice.bytes)} to copy</h2>
                    {advice.moves.length < advice.count && <p class="quiet">The first {count(advice.moves.length)} are shown.</p>}
                    <Table<AdvisedMove> label="advised moves" rows={advice.moves} columns={[
                        { name: "partition", show: (move) => <Name of={`${move.topic}-${move.partition}`} /> },
                        { name: "change", show: advised_change },
                        { name: "size", number: true, show: (move) => bytes(move.bytes) },
                    ]} />
                </section>
            )}
            {holds.length > 0 && (
                <section>
                    <h2>Moves that it will not repeat</h2>
                    <Table<BalancerStatus["holds"][0]> label="moves that the balancer will not repeat" rows={holds} columns={[
                        { name: "plan", show: (hold) => <Name of={hold.plan} href={plan_link(hold.plan)} /> },
                        { name: "reason", show: (hold) => hold.text },
                    ]} />
                    <p><Action name="Forget and resume" needs={ALTER_CONFIGS} confirm="Allow the balancer to make these moves again?" run={order("resume", { forget: true })} /></p>
                </section>
            )}
        </div>
    );
}

function advised_change(move: AdvisedMove): JSX.Element | string {
    const { from, to } = move;
    if (from.length !== to.length || to.some((id) => !from.includes(id))) return <Change from={from} to={to} />;
    return from[0] !== to[0] ? `leader ${from[0]} → ${to[0]}` : "to another log directory";
}
