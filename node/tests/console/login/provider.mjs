// @ts-check
// An OpenID provider for the tests: npm's oidc-provider with its defaults, and one confidential client.
// usage: node provider.mjs PACKAGE_DIRECTORY PORT REDIRECT_URL

import { createServer } from "node:http";
import process from "node:process";
import { pathToFileURL } from "node:url";

const [directory, port, redirect] = process.argv.slice(2);
const { default: Provider } = await import(pathToFileURL(`${directory}/lib/index.js`).href);

/** @type {Record<string, string[]>} */
const GROUPS = { ann: ["staff", "sre"], bob: ["staff"] };

// Another site than the console's 127.0.0.1, so that the browser applies its SameSite rules.
const issuer = `http://localhost:${port}`;
const provider = new Provider(issuer, {
  clients: [{ client_id: "farad", client_secret: "client secret/+", redirect_uris: [redirect] }],
  claims: { profile: ["preferred_username"], groups: ["groups"] },
  pkce: { required: () => true },
  /** @type {(context: unknown, id: string) => object} */
  findAccount: (_, id) => ({
    accountId: id,
    claims: () => ({ sub: id, preferred_username: `${id}@example.com`, groups: GROUPS[id] }),
  }),
  // The built-in pages load a font from the internet.
  features: { devInteractions: { enabled: false } },
  /** @type {(context: { body: unknown }, error: object) => void} */
  renderError: (context, error) => {
    context.body = error;
  },
});

const protocol = provider.callback();
createServer(async (request, response) => {
  const url = new URL(request.url ?? "/", issuer);
  if (!url.pathname.startsWith("/interaction/")) return protocol(request, response);
  const accountId = url.searchParams.get("user");
  if (!accountId) {
    response.setHeader("Content-Type", "text/html");
    return response.end('<!DOCTYPE html><form><input name="user"><button>Continue</button></form>');
  }
  const { params } = await provider.interactionDetails(request, response);
  const grant = new provider.Grant({ accountId, clientId: params.client_id });
  grant.addOIDCScope(params.scope);
  await provider.interactionFinished(request, response, { login: { accountId }, consent: { grantId: await grant.save() } });
}).listen(Number(port), "127.0.0.1");
