// tools/console/groups.tsx: who reads, how far behind, in records and in time; offsets moved.
import { Component, h } from "preact";
import { ask, at, Group, GroupDetails, GroupLag, Items } from "./api";
import { count, duration, lag_of } from "./format";
import { GroupReset } from "./group_reset";
import { ShareFigures, SharePartitions, StreamsTasks } from "./group_types";
import { GroupPlots } from "./history";
import { live } from "./live";
import { forget, Load } from "./load";
import { Pages } from "./pages";
import { Action, Figure, Name, Table } from "./parts";
import { go } from "./place";
import { Permitted } from "./rights";

/// The node orders up to so many groups by their lag at once.
const ORDERED_MAX = 1000;
const WORST = 10;

/// Of very many groups, those that somebody should look at.
class Furthest extends Component<{}, {}> {
    private leave = (): void => {};

    componentDidMount(): void {
        this.leave = live.listen(() => this.forceUpdate());
    }
    componentWillUnmount(): void {
        this.leave();
    }
    render(): JSX.Element | null {
        const { sample } = live;
        const worst = sample?.groups.filter((one) => Number(one.lag) > 0).slice(0, WORST) ?? [];
        if (!sample || (sample.cluster.groups ?? 0) <= ORDERED_MAX || worst.length === 0) return null;
        return (
            <section>
                <h2>Highest consumer lag</h2>
                <Table<GroupLag> label="groups with the highest lag" rows={worst} columns={[
                    { name: "group", show: (one) => <Name of={one.group} href={at("groups", one.group)} /> },
                    { name: "lag", number: true, show: lag_of },
                    { name: "time lag", number: true, show: (one) => duration(one.behindMs) },
                ]} />
                <h2>All groups</h2>
            </section>
        );
    }
}

export function Groups(): JSX.Element {
    return (
        <div>
            <h1>Groups</h1>
            <Furthest />
            <Pages<Group> label="groups" path="/groups?lag=true" every={5} empty="No consumer groups, or none that you may describe." columns={[
                { name: "group", by: (one) => one.group, show: (one) => <Name of={one.group} href={at("groups", one.group)} /> },
                { name: "state", by: (one) => one.state, show: (one) => <span class="state">{one.state}</span> },
                { name: "type", wide: true, by: (one) => one.type, show: (one) => one.type },
                { name: "lag", number: true, by: (one) => Number(one.lag ?? -1), show: lag_of },
                { name: "time lag", sort: "behind", number: true, by: (one) => one.behindMs ?? -1, show: (one) => duration(one.behindMs) },
            ]} />
        </div>
    );
}

export function GroupPage(props: { group: string }): JSX.Element {
    return (
        <div>
            <p class="crumb"><a href="/groups">Groups</a></p>
            <h1>{props.group}</h1>
            <Load<Items<GroupDetails>> path={at("groups", props.group)} every={3} show={(answer, again) => {
                const group = answer.items[0];
                return (
                    <div>
                        <div class="figures">
                            <Figure name="time lag" value={duration(group.behindMs)} tone={(group.behindMs ?? 0) > 60000 ? "warn" : ""} />
                            <Figure name="lag in records" value={lag_of(group)} />
                            <Figure name={group.members.length === 1 ? "member" : "members"} value={count(group.members.length)} />
                            <Figure name={`state of this ${group.type} group`} value={group.state} />
                        </div>
                        {group.type === "share" && <ShareFigures group={group} />}
                        <GroupPlots group={group.group} />
                        {group.type === "streams" && <StreamsTasks group={group} />}
                        <h2>Partitions</h2>
                        {group.type === "share" ? <SharePartitions group={group} /> : <CommittedPartitions group={group} />}
                        {group.members.length > 0 && <h2>Members</h2>}
                        {group.members.length > 0 && (
                            <Table<GroupDetails["members"][0]> label="members" rows={group.members} columns={[
                                { name: "client id", show: (one) => one.clientId },
                                { name: "host", show: (one) => one.host.replace(/^\//, "") },
                                { name: "partitions", number: true, show: (one) => count(one.partitions?.length) },
                                { name: "member id", wide: true, show: (one) => <small>{one.memberId}</small> },
                            ]} />
                        )}
                        <Permitted key="reset" needs={{ operation: "READ", group: group.group }} show={() => <GroupReset group={group} changed={again} />} />
                        <Permitted key="delete" needs={{ operation: "DELETE", group: group.group }} show={() => <DeleteGroup group={group} />} />
                    </div>
                );
            }} />
        </div>
    );
}

function CommittedPartitions({ group }: { group: GroupDetails }): JSX.Element {
    const clients = new Map(group.members.map((member) => [member.memberId, member.clientId]));
    return (
        <Table<GroupDetails["partitions"][0]> label="partitions" rows={group.partitions} sorted="-lag" empty="No committed offsets on topics that you may describe."
                                              search={(one) => `${one.topic}-${one.partition}`} columns={[
            { name: "partition", by: (one) => one.topic, show: (one) => <Name of={`${one.topic}-${one.partition}`} href={at("topics", one.topic)} /> },
            { name: "committed offset", number: true, wide: true, show: (one) => count(one.committed) },
            { name: "end offset", number: true, wide: true, show: (one) => count(one.end) },
            { name: "lag", number: true, by: (one) => Number(one.lag ?? -1), show: (one) => count(one.lag) },
            { name: "time lag", number: true, by: (one) => one.behindMs ?? -1, show: (one) => duration(one.behindMs) },
            { name: "client id", wide: true, show: (one) => (one.memberId && clients.get(one.memberId)) ?? "–" },
        ]} />
    );
}

function DeleteGroup(props: { group: GroupDetails }): JSX.Element {
    const { group, members } = props.group;
    return (
        <div class="results changes">
            <Action name="Delete group" kind="danger" disabled={members.length > 0} confirm={`Delete ${group} and its committed offsets? This cannot be undone.`} run={async () => {
                await ask(at("groups", group), "DELETE");
                forget("/groups");
                forget("/readers");
                go("/groups");
            }} />
            {members.length > 0 && <span class="quiet">Only a group without members can be deleted.</span>}
        </div>
    );
}
