// tests/interop/clients/openid_provider.mjs: the library oidc-provider on loopback. Any user name and password log in.
// Arguments: the library's folder, the port, and the clients' redirect URI.
import { generateKeyPairSync } from "node:crypto";

const [folder, port, redirect] = process.argv.slice(2);
const { default: Provider } = await import(`${folder}/lib/index.js`);
const client = { redirect_uris: [redirect], grant_types: ["authorization_code", "refresh_token"] };
const key = generateKeyPairSync("rsa", { modulusLength: 2048 }).privateKey.export({ format: "jwk" });
const provider = new Provider(`http://localhost:${port}`, {
    clients: [
        { ...client, client_id: "public", token_endpoint_auth_method: "none" },
        { ...client, client_id: "confidential", client_secret: "a secret: +/%" },
    ],
    jwks: { keys: [key] },
    pkce: { required: () => true },
    issueRefreshToken: () => true,
    features: {
        resourceIndicators: {
            defaultResource: () => "urn:kafka",
            useGrantedResource: () => true,
            getResourceServerInfo: () => ({ scope: "kafka", audience: "kafka", accessTokenFormat: "jwt", accessTokenTTL: 6 }),
        },
    },
});
provider.on("grant.success", (context) => console.log(JSON.stringify({ grant: context.oidc.params.grant_type, token: context.body.access_token })));
provider.listen(Number(port), "127.0.0.1", () => console.log("{}"));
