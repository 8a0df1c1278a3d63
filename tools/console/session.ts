// tools/console/session.ts: who uses the console, and whether the node allows changes.
import { ask, Failure, PREFIX, when_unauthenticated } from "./api";

const RETRY_MS = 2000;
const UNAUTHENTICATED = 401;
const FAILURE_COOKIE = "millrace_sign_on_failure=";
/// No response, or the node is starting or busy.
const TEMPORARY = [0, 502, 503, 504];

interface Description {
    principal: string;
    authentication: "none" | "basic" | "bearer" | "cookie" | "certificate";
    readOnly: boolean;
    clusterId: string;
    version: string;
}

class Session {
    /// Null until the node has accepted this browser. Pages are shown only afterwards.
    user: Description | null = null;
    needs_log_in = false;
    /// Why the console cannot be used, if a log-in would not help.
    failure: Failure | null = null;
    private reloading = false;
    private changed = (): void => undefined;

    get read_only(): boolean {
        return this.user?.readOnly ?? false;
    }
    start(changed: () => void): void {
        this.changed = changed;
        when_unauthenticated(() => this.user && this.check());
        void this.check();
    }
    /// At the start, after a 401, and after a stream has failed.
    async check(): Promise<void> {
        try {
            const user = await ask<Description>("/session");
            if (this.reloading) return;
            if (this.user && this.user.principal !== user.principal) return location.reload();
            this.user = user;
            this.failure = null;
        } catch (error) {
            const failure = error as Failure;
            if (failure.status === UNAUTHENTICATED) return this.end();
            if (this.user) return;
            this.failure = failure;
            if (TEMPORARY.includes(failure.status)) window.setTimeout(() => this.check(), RETRY_MS);
        }
        this.changed();
    }
    /// Reloads the page, so that nothing cached for another user remains.
    async log_in(user: string, password: string): Promise<void> {
        await ask("/session", "POST", { user, password });
        await ask("/session").catch((failure: Failure) => {
            if (failure.status !== UNAUTHENTICATED) throw failure;
            throw new Failure(failure.status, "the password is correct, but the session was lost",
                              "Allow cookies for this site. A load balancer must send all requests of a browser to one node.");
        });
        location.reload();
    }
    /// Leaves for the provider, which sends the browser back to this page.
    async sign_on(): Promise<void> {
        const next = (location.pathname.slice(PREFIX.length) || "/") + location.search;
        location.assign((await ask<{ url: string }>("/session/sign-on", "POST", { next })).url);
    }
    /// Why the last single sign-on failed. The node leaves that in a cookie.
    take_sign_on_failure(): Failure | null {
        const found = document.cookie.split("; ").find((cookie) => cookie.startsWith(FAILURE_COOKIE));
        if (!found) return null;
        document.cookie = `${FAILURE_COOKIE}; Path=${PREFIX}/; Max-Age=0`;
        return new Failure(UNAUTHENTICATED, new URLSearchParams(`text=${found.slice(FAILURE_COOKIE.length)}`).get("text") ?? "", "");
    }
    async log_out(): Promise<void> {
        await ask("/session", "DELETE");
        this.end();
    }

    /// The reload drops the cluster's data from the page's memory.
    private end(): void {
        if (this.reloading) return;
        this.reloading = this.user !== null;
        this.needs_log_in = !this.reloading;
        this.user = this.failure = null;
        this.changed();
        if (this.reloading) location.reload();
    }
}

export const session = new Session();
