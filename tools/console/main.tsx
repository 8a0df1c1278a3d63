// tools/console/main.tsx: the frame around every page, and which path shows which.
import { Component, h, render } from "preact";
import { Balancer } from "./balancer";
import { Brokers } from "./brokers";
import { Configs } from "./configs";
import { GroupPage, Groups } from "./groups";
import { HeatMap } from "./heat_map";
import { live } from "./live";
import { Trouble } from "./load";
import { Maintenance } from "./maintenance";
import { MirrorPage, Mirrors } from "./mirrors";
import { Overview } from "./overview";
import { add_prefix, follow, here } from "./place";
import { Quorum } from "./quorum";
import { Reassign } from "./reassign";
import { SubjectPage, Subjects } from "./schemas";
import { Security } from "./security";
import { session } from "./session";
import { TablePage, Tables } from "./tables";
import { Tiers } from "./tiers";
import { Topics } from "./topics";
import { TopicPage } from "./topic";
import { Topology } from "./topology";
import { LogIn, UserName } from "./user";

interface Page {
    path: string;
    name: string;
    show: (parts: string[]) => JSX.Element;
    /// Of a page that shows live samples: how long its own questions have the node to themselves.
    samples_after?: (parts: string[]) => number | undefined;
}
const HEAD_START_MS = 1000;

const SECTIONS: Record<string, Page[]> = {
    Cluster: [
        { path: "", name: "Overview", show: () => <Overview />, samples_after: () => 0 },
        { path: "brokers", name: "Brokers", show: () => <Brokers /> },
        { path: "topology", name: "Topology", show: () => <Topology />, samples_after: () => HEAD_START_MS },
        { path: "heat-map", name: "Heat map", show: () => <HeatMap /> },
        { path: "quorum", name: "Quorum", show: () => <Quorum /> },
    ],
    Data: [
        { path: "topics", name: "Topics", show: ([topic, tab]) => (topic ? <TopicPage topic={topic} tab={tab ?? ""} /> : <Topics />),
          samples_after: ([topic, tab]) => (topic && !tab ? HEAD_START_MS : undefined) },
        { path: "groups", name: "Groups", show: ([group]) => (group ? <GroupPage group={group} /> : <Groups />),
          samples_after: ([group]) => (group ? undefined : HEAD_START_MS) },
        { path: "registry", name: "Schemas", show: ([subject]) => (subject ? <SubjectPage subject={subject} /> : <Subjects />) },
        { path: "tables", name: "Tables", show: ([topic]) => (topic ? <TablePage topic={topic} /> : <Tables />) },
        { path: "tiers", name: "Tiers", show: () => <Tiers /> },
    ],
    Operations: [
        { path: "reassign", name: "Reassign", show: () => <Reassign /> },
        { path: "balancer", name: "Balancer", show: () => <Balancer /> },
        { path: "maintenance", name: "Maintenance", show: () => <Maintenance /> },
        { path: "mirrors", name: "Mirrors", show: ([name]) => (name ? <MirrorPage name={name} /> : <Mirrors />) },
    ],
    Settings: [
        { path: "configs", name: "Configs", show: () => <Configs /> },
        { path: "security", name: "Security", show: () => <Security /> },
    ],
};
const PAGES = Object.values(SECTIONS).flat();

class Frame extends Component<{}, {}> {
    componentDidMount(): void {
        follow(() => this.forceUpdate());
        live.listen(() => this.forceUpdate());
        session.start(() => this.forceUpdate());
    }
    render(): JSX.Element {
        const { parts } = here();
        const page = PAGES.find((one) => one.path === (parts[0] ?? ""));
        live.want(session.user ? page?.samples_after?.(parts.slice(1)) : undefined);
        document.title = `${session.needs_log_in ? "Log in" : parts[1] ?? page?.name ?? "Page not found"} · Millrace`;
        return (
            <div id="frame">
                <a class="skip" href="#page" data-leave="">Skip to the page</a>
                <header>
                    <a class="brand" href="/">millrace</a>
                    {session.user && (
                        <small data-testid="cluster" title="The cluster's id, and the version of the node that serves this page">
                            cluster {session.user.clusterId} · version {session.user.version}
                        </small>
                    )}
                    {session.read_only && <span class="mode" data-testid="mode" title="This node has admin.read.only=true">read-only</span>}
                    <Health />
                    <UserName />
                    <nav aria-label="pages">
                        {Object.entries(SECTIONS).map(([name, pages]) => (
                            <div role="group" aria-label={name}>
                                <small aria-hidden="true">{name}</small>
                                {pages.map((one) => <a href={"/" + one.path} aria-current={one === page ? "page" : undefined}>{one.name}</a>)}
                            </div>
                        ))}
                    </nav>
                </header>
                <main id="page" tabIndex={-1}>
                    {!session.user ? <NoSession />
                          : page ? <Steady key={location.pathname} show={() => page.show(parts.slice(1))} at={location.href} />
                          : <div><h1>Page not found</h1><p><a href="/">Overview</a></p></div>}
                </main>
            </div>
        );
    }
}

function NoSession(): JSX.Element {
    if (session.needs_log_in) return <LogIn />;
    if (session.failure) return <div><h1>The console is not available</h1><Trouble failure={session.failure} /></div>;
    return <p class="quiet" role="status">reading …</p>;
}

/// A page draws itself anew when its address changes, not with every sample of the frame.
class Steady extends Component<{ show: () => JSX.Element; at: string }, {}> {
    shouldComponentUpdate(next: { at: string }): boolean {
        return next.at !== this.props.at;
    }
    render(): JSX.Element {
        return <div>{this.props.show()}</div>;
    }
}

function Health(): JSX.Element {
    const { sample, verdict, connected, refused } = live;
    const say = (tone: string, text: string): JSX.Element =>
        <span class={`health ${tone}`} role="status" data-testid="health">{text.replace(/\s{2,}/g, " · ")}</span>;
    if (refused) return say("quiet", "cluster health requires DESCRIBE permission on the cluster");
    if (sample && connected) {
        const { healthy, headline, notRackSafePartitions } = sample.cluster;
        const fine = sample.cluster.unknown?.includes("topics") ? "quiet" : "good";
        return say(!healthy ? "bad" : sample.trouble || notRackSafePartitions > 0 ? "warn" : fine, sample.trouble ?? headline);
    }
    if (verdict) return say(verdict.healthy && !verdict.brokersDown ? "good" : "bad", verdict.headline);
    if (verdict === null) return say("warn", "this node is not responding; open the console on another broker");
    return <span class="health quiet" role="status">connecting …</span>;
}

add_prefix();
live.start();
render(<Frame />, document.body);
