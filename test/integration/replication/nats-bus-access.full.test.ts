import { readFileSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { createServer } from "node:tls";
import { nkeys } from "nats";
import { describe, expect, test } from "vitest";
import type { NatsBusOptions } from "../../../src/replication/bus/nats-bus.ts";
import { systemClock } from "../../../src/shared/timing/system-clock.ts";
import { ClientCertificateFiles } from "../../../src/shared/tls/client-certificates.ts";
import { FakeLog } from "../../support/client/fake-streams.ts";
import { serveLocally } from "../../support/harness/local-server.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { TestCa } from "../../support/identity/certificates.ts";
import { openNatsBus, startNatsServer } from "../../support/replication/nats-bus.ts";
import { findNatsServer } from "../../support/replication/nats-server.ts";

/** A generous timeout that only ends a hung wait. */
const LIMIT_MS = 20_000;

const bytes = (content: string): Uint8Array => Buffer.from(content);

function fileOf(content: string): string {
  const path = join(scratchFolder(), "secret");
  writeFileSync(path, content);
  return path;
}

/** Returns NATS configuration for two users: `us`, restricted by the permissions in `forbidden`, and `root`. */
function users(forbidden: string): string {
  return `authorization { users: [
    { user: "us", password: "pw", permissions: { ${forbidden} } }
    { user: "root", password: "pw" }
  ] }`;
}

const NOTHING_FORBIDDEN = `publish: { allow: [">"] }`;

describe.skipIf(findNatsServer() === undefined)("NATS bus authentication and permissions", () => {
  test("the bus logs in after a wrong password file is corrected, without a restart", async () => {
    const server = await startNatsServer({ config: users(NOTHING_FORBIDDEN) });
    const passwordFile = fileOf("w0rd-of-secrecy\n");
    const { bus, log, changes, problem, connected } = openNatsBus({
      servers: [server.url],
      user: "us",
      passwordFile,
    });
    const change = await problem(/refused the login: check user, password/);
    expect(change).toMatchObject({ kind: "problem", problem: { kind: "auth" } });
    writeFileSync(passwordFile, "pw");
    await connected();
    expect(JSON.stringify([changes, log.lines, bus.state])).not.toContain("w0rd-of-secrecy");
  });

  test("credentials in the NATS URL are accepted, and never appear in logs or state", async () => {
    const server = await startNatsServer({
      config: `authorization { user: "us", password: "s3cret/&" }`,
    });
    const url = `nats://us:s3cret%2F%26@127.0.0.1:${server.port}`;
    const { bus, log, changes, connected } = openNatsBus({ servers: [url] });
    await connected();
    await server.kill();
    await waitUntil("it is noticed", () => changes.length >= 2);
    expect(bus.state.server).toBe(server.url);
    expect(JSON.stringify([changes, log.lines, bus.state])).not.toMatch(/s3cret|us:/);
  });

  test("the bus authenticates with a token from a file or from the URL", async () => {
    const server = await startNatsServer({ config: `authorization { token: "t0ken" }` });
    const byFile = openNatsBus({ servers: [server.url], tokenFile: fileOf("t0ken\n") });
    const byUrl = openNatsBus({ servers: [`nats://t0ken@127.0.0.1:${server.port}`] });
    await Promise.all([byFile.connected(), byUrl.connected()]);
    expect(byUrl.bus.state.server).toBe(server.url);
  });

  test("the bus authenticates with an nkey file, and reports an invalid seed", async () => {
    const key = nkeys.createUser();
    const server = await startNatsServer({
      config: `authorization { users: [ { nkey: "${key.getPublicKey()}" } ] }`,
    });
    const nkeyFile = fileOf("SUABROKEN");
    const { problem, connected } = openNatsBus({ servers: [server.url], nkeyFile });
    await problem(/contains no valid nkey seed: check the file/);
    writeFileSync(nkeyFile, `${Buffer.from(key.getSeed()).toString()}\n`);
    await connected();
  });

  test("the bus reports a missing credentials file", async () => {
    const { problem } = openNatsBus({ servers: ["127.0.0.1:1"], credsFile: "/nowhere/weir.creds" });
    const change = await problem(/cannot read \/nowhere\/weir.creds \(ENOENT\): check the path/);
    expect(change).toMatchObject({ problem: { kind: "auth" } });
  });

  test("a denied publish is reported with its fix, and works again once it is permitted", async () => {
    const server = await startNatsServer({
      config: users(`publish: { deny: ["weir.test.secret.>"] }`),
    });
    const auth = { user: "us", passwordFile: fileOf("pw") };
    const { bus, problem, connected } = openNatsBus({ servers: [server.url], ...auth });
    await connected();
    // The publish succeeds locally, because the server has not reported the denial yet.
    expect(bus.publish("weir.test.secret.x", bytes("1"))).toBe(true);
    const change = await problem(/forbids publishing to weir\.test\.secret\.x: add it to/);
    expect(change).toMatchObject({ kind: "problem", problem: { kind: "permission" } });
    expect(bus.state.denied).toEqual([
      {
        operation: "publish",
        subject: "weir.test.secret.x",
        fix: expect.stringContaining(`permissions { publish: { allow: ["weir.test.>"] } }`),
      },
    ]);
    expect(bus.publish("weir.test.secret.x", bytes("2"))).toBe(false);
    expect(bus.publish("weir.test.open", bytes("3"))).toBe(true);
    const asked = bus.request("weir.test.secret.x", bytes(""), LIMIT_MS);
    await expect(asked).rejects.toMatchObject({ reason: "denied" });
    expect(bus.state).toMatchObject({ isConnected: true, reconnectCount: 0 });
    await server.configure(users(NOTHING_FORBIDDEN));
    server.signal("SIGHUP");
    await waitUntil("it is permitted", () => bus.state.denied.length === 0);
    expect(bus.publish("weir.test.secret.x", bytes("4"))).toBe(true);
  });

  test("a denied subscription is reported, and restored once it is permitted", async () => {
    const server = await startNatsServer({
      config: users(`subscribe: { deny: ["weir.test.v1.>"] }`),
    });
    const passwordFile = fileOf("pw");
    const us = openNatsBus({ servers: [server.url], user: "us", passwordFile });
    const root = openNatsBus({ servers: [server.url], user: "root", passwordFile });
    await Promise.all([us.connected(), root.connected()]);
    const got: string[] = [];
    us.bus.subscribe("weir.test.v1.*", ({ subject }) => got.push(subject));
    await us.problem(/forbids subscribing to weir\.test\.v1\.\*: add it to the user's/);
    expect(us.bus.state.denied).toMatchObject([
      { operation: "subscribe", subject: "weir.test.v1.*" },
    ]);
    await server.configure(users(NOTHING_FORBIDDEN));
    server.signal("SIGHUP");
    await waitUntil("it is heard", () => {
      root.bus.publish("weir.test.v1.x", bytes(""));
      return got.length > 0;
    });
    await waitUntil("nothing is denied", () => us.bus.state.denied.length === 0);
  });

  test("bus requests fail immediately if the subscription for replies is denied", async () => {
    const server = await startNatsServer({
      config: users(`subscribe: { deny: ["weir.test.inbox.>"] }`),
    });
    const { bus, problem, connected } = openNatsBus({
      servers: [server.url],
      user: "us",
      passwordFile: fileOf("pw"),
    });
    await connected();
    const asked = bus.request("weir.test.x", bytes(""), 600_000);
    await expect(asked).rejects.toMatchObject({ reason: "denied" });
    await problem(/forbids subscribing to weir\.test\.inbox\./);
  });
});

describe.skipIf(findNatsServer() === undefined)("the bus over TLS", () => {
  const ca = (): TestCa => new TestCa(scratchFolder());

  function tls(files: { cert: string; key: string }, more = ""): string {
    return `tls { cert_file: "${files.cert}", key_file: "${files.key}", ${more} }`;
  }

  function certificates(paths: ConstructorParameters<typeof ClientCertificateFiles>[0]): {
    certificates: NatsBusOptions["certificates"];
  } {
    return { certificates: new ClientCertificateFiles(paths, systemClock, new FakeLog()) };
  }

  test("the certificate of a NATS server given by IP address is verified against that address", async () => {
    const authority = ca();
    const server = await startNatsServer({
      config: tls(authority.issue({ names: "IP:127.0.0.1" })),
    });
    const { connected } = openNatsBus({
      servers: [server.url],
      ...certificates({ ca: authority.path }),
    });
    await connected();
  });

  test("the bus reports a wrong host name, an unknown CA and an expired certificate as distinct problems", async () => {
    const authority = ca();
    const options = certificates({ ca: authority.path });
    const named = await startNatsServer({
      config: tls(authority.issue({ names: "DNS:localhost" })),
    });
    const wrongName = openNatsBus({ servers: [named.url], ...options });
    const problem = await wrongName.problem(/certificate is not for this host name/);
    expect(problem).toMatchObject({ kind: "problem", problem: { kind: "tls" } });

    const rightName = openNatsBus({ servers: [`nats://localhost:${named.port}`], ...options });
    await rightName.connected();

    for (const scheme of ["tls", "nats"]) {
      const unknown = openNatsBus({ servers: [`${scheme}://127.0.0.1:${named.port}`] });
      await unknown.problem(/the CA of the server's certificate is unknown: configure it/);
    }

    const expired = await startNatsServer({ config: tls(authority.issue({ days: -1 })) });
    const late = openNatsBus({ servers: [expired.url], ...options });
    await late.problem(/certificate has expired: renew it/);
    expect(late.bus.state).toMatchObject({ isConnected: false, reconnectCount: 0 });
  });

  test("the bus presents a client certificate when the server requires one, and reports a missing certificate", async () => {
    const authority = ca();
    const config = tls(authority.issue(), `ca_file: "${authority.path}", verify: true`);
    const server = await startNatsServer({ config });
    const bare = openNatsBus({ servers: [server.url], ...certificates({ ca: authority.path }) });
    const problem = await bare.problem(
      /requires a client certificate that it trusts \(.*\): configure a cert/,
    );
    expect(problem).toMatchObject({ problem: { kind: "tls" } });
    const shown = openNatsBus({
      servers: [server.url],
      ...certificates({ ca: authority.path, ...authority.issue({ commonName: "replica" }) }),
    });
    await shown.connected();
  });

  /** Emulates `handshake_first` with a TLS proxy in front of a NATS server of any version. @returns the proxy's port */
  async function tlsFirst(files: { cert: string; key: string }): Promise<number> {
    const server = await startNatsServer();
    const keys = { cert: readFileSync(files.cert), key: readFileSync(files.key) };
    const front = createServer(keys, (client) => {
      const back = connect(server.port, "127.0.0.1");
      back.once("data", (info) => {
        client.write(String(info).replace("{", '{"tls_required":true,'));
        back.pipe(client).pipe(back);
      });
      client.on("error", () => {}).on("close", () => back.destroy());
      back.on("error", () => {}).on("close", () => client.destroy());
    });
    return (await serveLocally(front)).port;
  }

  test("the bus connects to a server that requires TLS before its greeting, and verifies its certificate", async () => {
    const authority = ca();
    const port = await tlsFirst(authority.issue({ names: "IP:127.0.0.1" }));
    const options = certificates({ ca: authority.path });
    const trusting = openNatsBus({ servers: [`tls://127.0.0.1:${port}`], ...options });
    const unknown = openNatsBus({ servers: [`tls://127.0.0.1:${port}`] });
    const wrongName = openNatsBus({ servers: [`tls://localhost:${port}`], ...options });
    await trusting.connected();
    await unknown.problem(/the CA of the server's certificate is unknown/);
    await wrongName.problem(/certificate is not for this host name/);
  });

  test("the bus rejects a server without TLS when TLS is configured", async () => {
    const server = await startNatsServer();
    const { problem } = openNatsBus({ servers: [`tls://127.0.0.1:${server.port}`] });
    await problem(/TLS is configured here, but the server offers none/);
  });
});
