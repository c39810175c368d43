// An OpenID Connect provider for sso_test.go, with the client that docs/reference/access.md describes.
// The gateway's test of introspection uses the client "shop".
//
// Usage: node provider.js PORT MANAGER_URL SETTINGS_FILE
//
// The file is read for each request. It has "accounts", the claims of each login name,
// and "fail", the status with which a path fails.

import { readFileSync } from "node:fs";
import Provider from "oidc-provider";

const [port, manager, file] = process.argv.slice(2);
const settings = () => JSON.parse(readFileSync(file, "utf8"));

const provider = new Provider(`http://127.0.0.1:${port}`, {
  clients: [{
    client_id: "binnacle",
    client_secret: "client-secret",
    redirect_uris: [`${manager}/login/sso/callback`],
    grant_types: ["authorization_code", "refresh_token", "urn:ietf:params:oauth:grant-type:device_code"],
  }, {
    client_id: "shop",
    client_secret: "a+b:c%",
    grant_types: ["client_credentials"],
    response_types: [],
  }],
  scopes: ["openid", "offline_access", "orders"],
  claims: { email: ["email", "email_verified"], profile: ["preferred_username", "groups"] },
  features: Object.fromEntries(["deviceFlow", "clientCredentials", "introspection", "revocation"].map((name) => [name, { enabled: true }])),
  rotateRefreshToken: true,
  ttl: { IdToken: 10 }, // so that renewals are due soon
  findAccount(_, sub) {
    const claims = settings().accounts[sub];
    return claims && { accountId: sub, claims: () => ({ sub, ...claims }) };
  },
});

provider.use(async (ctx, next) => {
  const status = settings().fail?.[ctx.path];
  if (status) ctx.status = status;
  else await next();
});
provider.on("server_error", (_, err) => console.error(err));
provider.listen(port, "127.0.0.1", () => console.log("listening"));
