import { readFileSync, writeFileSync } from "node:fs";
import { request } from "node:https";
import { join } from "node:path";
import { beforeAll, beforeEach, describe, expect, test } from "vitest";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { TestCa } from "../../support/identity/certificates.ts";
import { writeTokens } from "../../support/identity/secure-server.ts";
import { WeirProcess } from "../../support/programs/weir-process.ts";
import { echoRequestAsJson } from "../../support/proxy/http-client.ts";
import { startServer } from "../../support/proxy/proxy.ts";

/** Tests the server, the agent and the CLI as real processes, with mutual TLS and tokens enabled. */

const SERVER_TOKEN = "server-0123456789abcdef";
const APP_TOKEN = "app-0123456789abcdef";

const ANY_PORT = ["--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0"];

let folder: string;
let ca: TestCa;
let server: WeirProcess;
let address: string;
let serverTokens: string;
let clientFlags: readonly string[];

function start(args: readonly string[], env: Record<string, string> = {}): WeirProcess {
  return new WeirProcess(args, { cwd: folder, env });
}

/** Returns the flags that protect a process's own ports with mutual TLS and tokens. */
function ports(tokenFile: string): string[] {
  const { cert, key } = ca.issue();
  const tls = ["--tls-cert", cert, "--tls-key", key];
  return [...tls, "--tls-client-ca", ca.path, "--token-file", tokenFile];
}

beforeAll(async () => {
  folder = scratchFolder();
  ca = new TestCa(folder);
  serverTokens = writeTokens(join(folder, "server-tokens"), `ops:${SERVER_TOKEN}`);
  const security = ports(serverTokens);
  server = new WeirProcess(["server", ...ANY_PORT, "--settle-after", "0s", ...security], {
    cwd: folder,
  });
  [, address = ""] = await server.line(/gRPC API +(\S+)/);
});

beforeEach(() => {
  const { cert, key } = ca.issue({ commonName: "ops" });
  clientFlags = ["--server", address, "--ca", ca.path, "--cert", cert, "--key", key];
});

/** Sends one HTTPS request with a client certificate. */
function ask(where: string, path: string, headers: Record<string, string>) {
  const { cert, key } = ca.issue();
  const identity = { ca: ca.pem, cert: readFileSync(cert), key: readFileSync(key) };
  return new Promise<{ status: number; body: string }>((resolve, reject) => {
    const options = { ...identity, servername: "localhost", headers, agent: false };
    request(`https://${where}${path}`, options, (response) => {
      let body = "";
      response.setEncoding("utf8").on("data", (text: string) => {
        body += text;
      });
      response.on("end", () => resolve({ status: response.statusCode ?? 0, body }));
    })
      .on("error", reject)
      .end();
  });
}

test("the CLI reports whether its certificate or its token is missing", async () => {
  const tokenFile = writeTokens(join(folder, "ops-token"), SERVER_TOKEN);
  const good = start(["services", ...clientFlags, "--token-file", tokenFile]);
  expect(await good.exited).toBe(0);
  expect(good.stderr).toMatch(/^no services;.*\n$/);

  const env = { WEIR_SERVER: address, WEIR_TOKEN: SERVER_TOKEN, WEIR_CA: ca.path };
  const pair = ca.issue();
  const byEnv = start(["health"], { ...env, WEIR_CERT: pair.cert, WEIR_KEY: pair.key });
  expect([await byEnv.exited, byEnv.stderr]).toEqual([0, ""]);

  const noToken = start(["services", ...clientFlags]);
  expect(await noToken.exited).toBe(5);
  expect(noToken.stderr).toContain("give one with --token-file");

  const watching = start(["watch", "--all", ...clientFlags]);
  expect(await watching.exited).toBe(5);
  expect(watching.stderr).toContain("give one with --token-file");

  const plain = start(["services", "--server", address]);
  expect(await plain.exited).toBe(4);
  expect(plain.stderr).toContain("uses TLS, but this client uses plaintext");

  const noCertificate = start(["services", "--server", address, "--ca", ca.path]);
  expect(await noCertificate.exited).toBe(4);
  expect(noCertificate.stderr).toContain("asks for a client certificate");
});

test("an agent registers, watches and relays with certificates and tokens on every port", async () => {
  const backend = await startServer(echoRequestAsJson);
  const { cert, key } = ca.issue({ commonName: "agent-1" });
  const config = join(folder, "agent.yaml");
  const settings = {
    id: "agent-1",
    stateDir: join(folder, "agent-1"),
    controlPlane: [address],
    controlPlaneTls: { ca: ca.path, cert, key },
    controlPlaneTokenFile: writeTokens(join(folder, "agent-token"), SERVER_TOKEN),
    subscribe: ["orders"],
    instances: [{ service: "orders", id: "o-1", port: backend.port, probe: { tcp: true } }],
  };
  writeFileSync(config, JSON.stringify(settings));
  const appTokens = writeTokens(join(folder, "app-tokens"), APP_TOKEN);
  const agent = start(["agent", "--config", config, ...ANY_PORT, ...ports(appTokens)]);
  const [, listen = ""] = await agent.line(/requests to services +https:\/\/(\S+)/);
  const [, admin = ""] = await agent.line(/readiness, metrics +https:\/\/(\S+)/);

  const shown = { host: "orders.weir", "proxy-authorization": `Bearer ${APP_TOKEN}` };
  const answer = await waitUntil("a relayed request", async () => {
    const got = await ask(listen, "/x", shown);
    return got.status === 200 && got;
  });
  expect(answer.body).not.toContain(APP_TOKEN);
  expect((await ask(listen, "/x", { host: "orders.weir" })).status).toBe(407);

  expect((await ask(admin, "/ready", {})).status).toBe(200);
  expect((await ask(admin, "/metrics", {})).status).toBe(401);
  expect((await ask(admin, "/metrics", { authorization: `Bearer ${APP_TOKEN}` })).status).toBe(200);
  const config2 = await ask(admin, "/config", { authorization: `Bearer ${APP_TOKEN}` });
  expect(config2.body).toContain("app-tokens");
  expect(config2.body).not.toContain(APP_TOKEN);

  const health = start(["health", "--agent", admin, ...clientFlags.slice(2)]);
  expect([await health.exited, health.stderr]).toEqual([0, ""]);

  agent.child.kill("SIGHUP");
  await agent.line(/SIGHUP: reloaded/);
  writeTokens(appTokens, "not a token");
  agent.child.kill("SIGHUP");
  await agent.line(
    /SIGHUP: not reloaded, the previous files stay in use: cannot use .*app-tokens: line 1/,
  );
  expect((await ask(listen, "/x", shown)).status).toBe(200);
  await backend.stop();
});

test("an agent with a wrong token logs how to fix it, and keeps running", async () => {
  const { cert, key } = ca.issue();
  const tokenFile = writeTokens(join(folder, "wrong-token"), "wrong-0123456789abcdef");
  const tls = ["--control-plane-tls-ca", ca.path, "--control-plane-tls-cert", cert];
  const towards = [...tls, "--control-plane-tls-key", key, "--control-plane-token-file", tokenFile];
  const agent = start(["agent", "--control-plane", address, ...ANY_PORT, ...towards]);
  await agent.line(/does not accept that token.*repair its configuration/);
  expect(agent.child.exitCode).toBeNull();
  expect(agent.stderr).not.toContain("wrong-0123456789abcdef");
});

test("an agent starts its wrapped command even when its own ports require mutual TLS and a token", async () => {
  const tokenFile = writeTokens(join(folder, "own-tokens"), APP_TOKEN);
  const own = [...ANY_PORT, ...ports(tokenFile), "--state-dir", join(folder, "agent-2")];
  const print = "console.log(process.env.WEIR_AGENT)";
  const agent = start(["agent", ...own, "--", process.execPath, "-e", print]);
  await agent.line(/^https:\/\/127\.0\.0\.1:\d+$/m);
  expect(await agent.exited).toBe(0);
});

describe("startup with invalid security settings", () => {
  test.each([
    [["--tls-cert", "a.crt"], "give both --tls-cert FILE and --tls-key FILE"],
    [["--tls-client-ca", "a.crt"], "which needs --tls-cert and --tls-key"],
    [["--tls-cert", "a.crt", "--tls-key", "a.key"], "cannot use a.crt: there is no such file"],
    [["--token-file", "no-tokens"], "cannot use no-tokens: there is no such file"],
    [["--admin", "0.0.0.0:0"], "admin: 0.0.0.0:0 would accept plaintext from other machines"],
  ])("the server and the agent fail to start with %j, and explain why", async (flags, why) => {
    for (const program of ["server", "agent"]) {
      const weir = start([program, ...ANY_PORT, ...flags]);
      expect(await weir.exited).not.toBe(0);
      expect(weir.stderr).toContain(why);
    }
  });

  test("an agent fails to start if its token would cross a network in plaintext", async () => {
    const tokenFile = writeTokens(join(folder, "far-token"), SERVER_TOKEN);
    const far = ["--control-plane", "192.0.2.1:7400", "--control-plane-token-file", tokenFile];
    const agent = start(["agent", ...ANY_PORT, ...far]);
    expect(await agent.exited).toBe(64);
    expect(agent.stderr).toContain("the token would cross the network to 192.0.2.1:7400");
  });
});
