// tools/console/user.tsx: the log-in form, and the user's name in the header.
import { Component, h } from "preact";
import { Failure } from "./api";
import { Load, Trouble } from "./load";
import { Action, AS_TYPED } from "./parts";
import { session } from "./session";

/// Why there is no log-out.
const KEPT_BY_BROWSER: Record<string, string> = {
    basic: "The browser or a proxy sends this user's password. Close the browser to log out.",
    bearer: "A proxy sends this user's token.",
    certificate: "Authenticated by the browser's client certificate. Close the browser to log out.",
};

export function UserName(): JSX.Element {
    const { user } = session;
    if (!user || user.authentication === "none") return <span hidden={true} />;
    return (
        <div class="user">
            <span data-testid="user" title={KEPT_BY_BROWSER[user.authentication]}>{user.principal.replace(/^User:/, "")}</span>
            {user.authentication === "cookie" && <Action name="Log out" reads={true} run={() => session.log_out()} />}
        </div>
    );
}

export class LogIn extends Component<{}, { busy: boolean; failure: Failure | null }> {
    constructor(props: {}) {
        super(props);
        this.state = { busy: false, failure: session.take_sign_on_failure() };
    }
    render(): JSX.Element {
        const { busy, failure } = this.state;
        return (
            <Load<{ password: boolean; singleSignOn: boolean }> path="/session/sign-on" show={({ password, singleSignOn }) => (
                <form class="log-in card" method="post" onSubmit={this.submit}>
                    <h1>Log in</h1>
                    {singleSignOn && <Action name="Use single sign-on" kind="main" reads={true} run={() => session.sign_on()} />}
                    {password && [
                        <label class="field"><span>User name</span><input name="user" autocomplete="username" required={true} {...AS_TYPED} /></label>,
                        <label class="field"><span>Password</span><input name="password" type="password" autocomplete="current-password" required={true} /></label>,
                        <button class={singleSignOn ? "" : "main"} disabled={busy}>Log in</button>,
                    ]}
                    {!password && !singleSignOn && <p>This cluster accepts only tokens. For single sign-on, set <code>admin.oidc.client.id</code> on the brokers.</p>}
                    {failure && <Trouble failure={failure} />}
                </form>
            )} />
        );
    }

    private submit = async (event: Event): Promise<void> => {
        event.preventDefault();
        const fields = new FormData(event.target as HTMLFormElement);
        this.setState({ busy: true, failure: null });
        try {
            await session.log_in(String(fields.get("user")), String(fields.get("password")));
        } catch (error) {
            this.setState({ busy: false, failure: error as Failure });
        }
    };
}
