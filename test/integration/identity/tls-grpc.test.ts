import { readFileSync } from "node:fs";
import { createSecureServer } from "node:http2";
import { beforeEach, describe, expect, onTestFinished, test } from "vitest";
import type { ControlPlaneAccessSettings } from "../../../src/client/control-plane-access.ts";
import { connectApi } from "../../../src/client/grpc/api-client.ts";
import { grpcAttachSource } from "../../../src/client/grpc/attach-client.ts";
import { grpcWatchSource } from "../../../src/client/grpc/watch-client.ts";
import { openControlPlaneAccess } from "../../../src/client/open-control-plane-access.ts";
import { NO_LOCALITY } from "../../../src/shared/core/instance.ts";
import type { StreamEnd } from "../../../src/shared/grpc/stream-end.ts";
import { systemClock } from "../../../src/shared/timing/system-clock.ts";
import { destinationAt } from "../../support/client/fake-streams.ts";
import { quietLog } from "../../support/control-plane/control-plane.ts";
import { serveLocally } from "../../support/harness/local-server.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { type KeyPairFiles, TestCa } from "../../support/identity/certificates.ts";
import { aSecureServer, type SecureServer } from "../../support/identity/secure-server.ts";

let folder: string;
let ca: TestCa;

beforeEach(() => {
  folder = scratchFolder();
  ca = new TestCa(folder);
});

const accessOf = (settings: ControlPlaneAccessSettings) =>
  openControlPlaneAccess(settings, systemClock, quietLog);

/** Tests the connection by listing the services. Returns their number. */
async function list(address: string, settings: ControlPlaneAccessSettings): Promise<number> {
  const api = connectApi(address, accessOf(settings));
  try {
    return (await api.registry.listServices({ namespace: "" })).services.length;
  } finally {
    api.close();
  }
}

const serve = (pair: KeyPairFiles, clientCa?: string): Promise<SecureServer> =>
  aSecureServer({ tls: { ...pair, clientCa } });

/** Opens a Watch stream that is expected to fail, and resolves with how the stream ended. */
function watchEnd(address: string, settings: ControlPlaneAccessSettings): Promise<StreamEnd> {
  return new Promise((resolve) => {
    const hello = {
      agentId: "agent-1",
      isDataPlane: true,
      locality: NO_LOCALITY,
      softwareVersion: "1",
    };
    const stream = grpcWatchSource(accessOf(settings)).open(destinationAt(address), hello, {
      welcome: () => undefined,
      update: () => undefined,
      heartbeat: () => undefined,
      drain: () => undefined,
      end: resolve,
    });
    onTestFinished(() => stream.close());
  });
}

describe("a server's certificate", () => {
  test("a client accepts a server certificate from its CA, by address and by host name", async () => {
    const { address } = await serve(ca.issue());
    expect(await list(address, { ca: ca.path })).toBe(0);
    const byName = address.replace("127.0.0.1", "localhost");
    expect(await list(byName, { ca: ca.path })).toBe(0);
  });

  test("a client rejects a server certificate from another CA, and names the CA file that it trusts", async () => {
    const { address } = await serve(new TestCa(folder, "other").issue());
    await expect(list(address, { ca: ca.path })).rejects.toThrow(
      `the certificate of ${address} is not signed by ${ca.path}`,
    );
  });

  test("a client rejects a server certificate for another host, unless serverName matches", async () => {
    const { address } = await serve(ca.issue({ names: "DNS:weir.example" }));
    await expect(list(address, { ca: ca.path })).rejects.toThrow(
      'is not for "127.0.0.1" but for DNS:weir.example; connect by one of its names, or say which one to expect with --server-name',
    );
    expect(await list(address, { ca: ca.path, serverName: "weir.example" })).toBe(0);
  });

  test("a server does not start with an expired certificate", async () => {
    await expect(serve(ca.issue({ days: -1 }))).rejects.toThrow(
      /\.crt: .* expired on .*; renew it/,
    );
  });

  test("a client rejects an expired server certificate, and reports the expiry date", async () => {
    const expired = ca.issue({ days: -1 });
    const server = createSecureServer({
      cert: readFileSync(expired.cert),
      key: readFileSync(expired.key),
    });
    const { address } = await serveLocally(server);
    await expect(list(address, { ca: ca.path })).rejects.toThrow(
      /has expired \(.* GMT\); renew it on the server/,
    );
  });

  test("a plaintext client of a TLS port gets an error that explains the mismatch", async () => {
    const { address } = await serve(ca.issue());
    await expect(list(address, {})).rejects.toThrow(
      `${address} uses TLS, but this client uses plaintext; name the CA`,
    );
    expect((await watchEnd(address, { program: "agent" })).message).toContain(
      "uses TLS, but this client uses plaintext; name the CA that signed its certificate with --control-plane-tls-ca FILE",
    );
  });

  test("a TLS client of a plaintext port gets an error that explains the mismatch", async () => {
    const { address } = await aSecureServer({});
    const message = `${address} uses plaintext, but this client uses TLS`;
    await expect(list(address, { ca: ca.path })).rejects.toThrow(message);
    expect((await watchEnd(address, { ca: ca.path })).message).toContain(message);
  });

  test("a TLS client of a closed port reports a refused connection", async () => {
    const { address, stop } = await serve(ca.issue());
    await stop();
    await expect(list(address, { ca: ca.path })).rejects.toThrow("connection refused");
  });
});

describe("client certificates", () => {
  test("a client certificate names its caller by URI, else by DNS name, else by common name", async () => {
    const server = await serve(ca.issue(), ca.path);
    const names = ["DNS:x.example,URI:spiffe://weir/a", "DNS:b.example", "IP:127.0.0.1"];
    for (const [i, san] of names.entries()) {
      const client = ca.issue({ commonName: `client-${i}`, names: san });
      await list(server.address, { ca: ca.path, ...client });
    }
    expect(server.principals.map(({ name }) => name)).toEqual([
      "spiffe://weir/a",
      "b.example",
      "client-2",
    ]);
  });

  test("a server with a client CA requires a client certificate", async () => {
    const { address, principals } = await serve(ca.issue(), ca.path);
    await expect(list(address, { ca: ca.path })).rejects.toThrow(
      `${address} asks for a client certificate; give one with --cert FILE and --key FILE`,
    );
    expect((await watchEnd(address, { ca: ca.path })).message).toContain("--cert FILE");
    expect(principals).toEqual([]);
  });

  test("a server rejects a client certificate from another CA, with an explanatory error", async () => {
    const { address, principals } = await serve(ca.issue(), ca.path);
    const foreign = new TestCa(folder, "other").issue();
    await expect(list(address, { ca: ca.path, ...foreign })).rejects.toThrow(
      "does not accept this client's certificate",
    );
    expect(principals).toEqual([]);
  });

  test("a server without a client CA ignores client certificates", async () => {
    const { address } = await serve(ca.issue());
    expect(await list(address, { ca: ca.path, ...ca.issue() })).toBe(0);
  });

  test("a client certificate without its key is a configuration error", () => {
    const { cert } = ca.issue();
    expect(() => accessOf({ ca: ca.path, cert })).toThrow("give both --cert FILE and --key FILE");
  });
});

test("an attach session authenticates with a client certificate", async () => {
  const server = await serve(ca.issue(), ca.path);
  const source = grpcAttachSource(accessOf({ ca: ca.path, ...ca.issue() }));
  const welcome = await new Promise((resolve, reject) => {
    const hello = { clientId: "agent-1", softwareVersion: "1" };
    const session = source.open(destinationAt(server.address), hello, {
      welcome: resolve,
      registered: () => undefined,
      deregistered: () => undefined,
      beat: () => undefined,
      notice: () => undefined,
      drain: () => undefined,
      end: reject,
    });
    onTestFinished(() => session.close());
  });
  expect(welcome).toMatchObject({ replicaId: "cp" });
});
