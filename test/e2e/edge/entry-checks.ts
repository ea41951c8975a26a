import { createPublicKey } from "node:crypto";
import { once } from "node:events";
import { connect } from "node:net";
import { SignJWT, UnsecuredJWT } from "jose";
import { WebSocket } from "ws";
import {
  aKeyServer,
  aSigningKey,
  bearerHeader,
  validClaims,
} from "../../support/identity/token-issuer.ts";
import { sendRoutedHttp1, sendRoutedHttp2 } from "../../support/mesh/routed-mesh.ts";
import { startServer } from "../../support/proxy/proxy.ts";
import type { Stage } from "../harness/stage.ts";
import { checkCorsInBrowser } from "./entry-checks-browser.ts";
import { type AccessTestSite, startAccessTestSite } from "./entry-checks-site.ts";

type SigningKey = Awaited<ReturnType<typeof aSigningKey>>;
type KeyServer = Awaited<ReturnType<typeof aKeyServer>>;

const TO_SHOP = { backends: [{ service: "shop" }] };
const CLAIM_HEADERS = { "x-user": "sub" };

/** Tests a gateway's access control: JWTs, external authentication and CORS. Needs Chromium. */
export async function checkGatewayAccess(
  stage: Stage,
): Promise<{ checks: number; wrong: string[] }> {
  const site = await startAccessTestSite(stage);
  const key = await aSigningKey("first", "RS256");
  const keys = await aKeyServer([key.jwk]);
  stage.onClose(keys.stop);
  const jwt = { ...keys.jwt, claimHeaders: CLAIM_HEADERS, refresh: "5s" };
  await checkCorsInBrowser(site, { ...TO_SHOP, jwt }, await key.sign());
  await site.apply({ rules: [{ ...TO_SHOP, jwt }] });
  await tokenChecks(site, key);
  await keyChecks(site, keys, key);
  await keyServiceChecks(stage, site, jwt);
  await serviceChecks(site);
  return site.result;
}

/** Sends a request. Returns the status and, for a 200, the user that the service received. */
async function outcome(
  { ask }: AccessTestSite,
  headers: Record<string, string>,
  client = sendRoutedHttp1,
) {
  const { status, body } = await ask("/", { headers }, client);
  return status === 200 ? `200 ${body}` : String(status);
}

function webSocketOutcome(
  { gateway }: AccessTestSite,
  headers: Record<string, string>,
): Promise<string> {
  return new Promise((resolve) => {
    const socket = new WebSocket(`ws://${gateway.address}/`, { headers });
    socket
      .on("message", (data) => resolve(String(data)))
      .on("error", ({ message }) => resolve(message.slice(-3)));
  });
}

async function tokenChecks(site: AccessTestSite, key: SigningKey): Promise<void> {
  const nowSeconds = Math.floor(Date.now() / 1_000);
  const good = await key.sign();
  const [header, , signature] = good.split(".");
  const publicKey = createPublicKey({ key: key.jwk as never, format: "jwk" }).export({
    type: "spki",
    format: "pem",
  });
  const refused = {
    expired: await key.sign({ exp: nowSeconds - 60 }),
    "not valid yet": await key.sign({ nbf: nowSeconds + 3_600 }),
    "without an expiry": await key.sign({ exp: undefined as never }),
    "of another audience": await key.sign({ aud: "other" }),
    "of another issuer": await key.sign({ iss: "https://other.example.com/" }),
    unsigned: new UnsecuredJWT(validClaims()).encode(),
    "signed by HMAC with the public key": await new SignJWT(validClaims())
      .setProtectedHeader({ alg: "HS256", kid: "first" })
      .sign(Buffer.from(publicKey)),
    "with changed claims": `${header}.${(await key.sign({ sub: "root" })).split(".")[1]}.${signature}`,
    "not a token": "a.b.c",
  };
  for (const [protocol, client] of [
    ["HTTP/1.1", sendRoutedHttp1],
    ["HTTP/2", sendRoutedHttp2],
  ] as const) {
    const forged = { ...bearerHeader(good), "x-user": "root" };
    site.check(`a good token by ${protocol}`, await outcome(site, forged, client), "200 ann");
    site.check(`no token by ${protocol}`, await outcome(site, {}, client), "401");
    for (const [what, token] of Object.entries(refused))
      site.check(
        `a token ${what} by ${protocol}`,
        await outcome(site, bearerHeader(token), client),
        "401",
      );
  }
  const sockets = [
    await webSocketOutcome(site, bearerHeader(good)),
    await webSocketOutcome(site, {}),
  ];
  site.check("a WebSocket with and without a token", sockets, ["ann", "401"]);
}

async function keyChecks(site: AccessTestSite, keys: KeyServer, first: SigningKey): Promise<void> {
  const [second, unknown] = [await aSigningKey("second"), await aSigningKey("unknown")];
  const by = async (key: SigningKey, header?: object) =>
    outcome(site, bearerHeader(await key.sign({ jti: crypto.randomUUID() }, header)));
  const cached = bearerHeader(await first.sign());
  keys.keys = [first.jwk, second.jwk];
  await site.checkSoon("a token of a new key", () => by(second), "200 ann");
  site.check("a token of the former key", await outcome(site, cached), "200 ann");
  keys.keys = [second.jwk];
  await site.checkSoon("the same once its key is withdrawn", () => outcome(site, cached), "401");

  const [countBefore, startedAtMs] = [keys.requestCount, performance.now()];
  const flood = new Set<string>();
  for (let i = 0; i < 300; i++) flood.add(await by(unknown, { kid: `k${i}` }));
  const allowed = 3 + Math.ceil((performance.now() - startedAtMs) / 5_000);
  site.check("a flood of unknown keys", [...flood], ["401"]);
  site.check("it causes few downloads", keys.requestCount - countBefore <= allowed, true);

  keys.isSilent = true;
  await site.checkSoon("an unknown key while the key server hangs", () => by(unknown), "503");
  site.check("a known key while it hangs", await by(second), "200 ann");
  keys.stop();
  await site.gateway.restart();
  const outcomes = [await by(second), await by(first), await outcome(site, {})];
  site.check("a known key, a withdrawn one and none, after a restart while it is down", outcomes, [
    "200 ann",
    "503",
    "401",
  ]);
  await site.apply({
    rules: [{ ...TO_SHOP, jwt: { ...keys.jwt, jwksUri: `${keys.jwt.jwksUri}?new` } }],
  });
  site.check("a key server that was never up", await by(second), "503");
}

async function keyServiceChecks(stage: Stage, site: AccessTestSite, jwt: object): Promise<void> {
  const key = await aSigningKey("inner", "EdDSA");
  const keys = await aKeyServer([key.jwk]);
  stage.onClose(keys.stop);
  await site.register("keys", keys.port);
  await site.apply({
    rules: [{ ...TO_SHOP, jwt: { ...jwt, jwksUri: "http://keys.weir/jwks", from: "cookie:t" } }],
  });
  site.check(
    "keys from a service, and a token in a cookie",
    await outcome(site, { cookie: `a=1; t=${await key.sign()}` }),
    "200 ann",
  );
}

async function serviceChecks(site: AccessTestSite): Promise<void> {
  const slow = Promise.withResolvers<() => void>();
  const login = await startServer(({ headers: { cookie } }, response) => {
    const admit = () => void response.writeHead(202, { "x-user": "bob" }).end();
    if (cookie === "s=good") admit();
    else if (cookie === "s=slow") slow.resolve(admit);
    else if (cookie === "s=huge") response.writeHead(200).end("x".repeat(1_000_000));
    else if (cookie === "s=cut")
      response.writeHead(200, { "content-length": 9 }).write("a", () => response.destroy());
    else if (cookie !== "s=silent") response.writeHead(302, { location: "/login" }).end();
  });
  await site.register("login", login.port);
  const externalAuth = { service: "login", allowedResponseHeaders: ["x-user"], timeout: "2s" };
  await site.apply({ rules: [{ ...TO_SHOP, externalAuth }] });
  const as = (session: string) => outcome(site, { cookie: `s=${session}`, "x-user": "root" });
  site.check("a session that the service admits", await as("good"), "200 bob");
  site.check(
    "a WebSocket of that session",
    await webSocketOutcome(site, { cookie: "s=good" }),
    "bob",
  );
  const call = { method: "POST", headers: { "content-type": "application/grpc" } };
  site.check(
    "a gRPC call without a session",
    (await site.ask("/a/B", call, sendRoutedHttp2)).headers["grpc-status"],
    "16",
  );

  site.reached.length = 0;
  site.check("no session", await as("none"), "302");
  for (const fault of ["silent", "huge", "cut"])
    site.check(`a verdict that is ${fault}`, await as(fault), "503");
  const leaving = connect(Number(site.gateway.address.split(":")[1]), "127.0.0.1");
  leaving.write(
    "POST /left HTTP/1.1\r\nhost: a\r\ncookie: s=slow\r\ncontent-length: 9\r\n\r\npart",
  );
  const admit = await slow.promise;
  await once(leaving.end().resume(), "close");
  admit();
  await site.ask("/after", { headers: { cookie: "s=good" } });
  await login.stop();
  site.check("the authentication service is down", await as("good"), "503");
  site.check("only admitted requests of clients that stayed reach the shop", site.reached, [
    "GET /after",
  ]);
}
