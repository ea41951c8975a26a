import { X509Certificate } from "node:crypto";
import { copyFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "node:tls";
import { beforeEach, expect, onTestFinished, test } from "vitest";
import { connectApi } from "../../../src/client/grpc/api-client.ts";
import { grpcWatchSource } from "../../../src/client/grpc/watch-client.ts";
import { openControlPlaneAccess } from "../../../src/client/open-control-plane-access.ts";
import { NO_LOCALITY } from "../../../src/shared/core/instance.ts";
import type { StreamEnd } from "../../../src/shared/grpc/stream-end.ts";
import { startAdminPort } from "../../../src/shared/http/admin-listener.ts";
import { systemClock } from "../../../src/shared/timing/system-clock.ts";
import { destinationAt } from "../../support/client/fake-streams.ts";
import { quietLog } from "../../support/control-plane/control-plane.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { type KeyPairFiles, TestCa } from "../../support/identity/certificates.ts";
import { aSecureServer, type SecureServer } from "../../support/identity/secure-server.ts";
import { startLoadLoop } from "../../support/load/start-load.ts";

/** A generous timeout that only guards against hangs: a hundred handshakes can be slow on a busy machine. */
const NOTICED_WITHIN_MS = 90_000;

/** The number of concurrent connection loops: enough to have handshakes in progress throughout a certificate swap. */
const PARALLEL = 4;

let ca: TestCa;
let live: KeyPairFiles;

beforeEach(() => {
  const folder = scratchFolder();
  ca = new TestCa(folder);
  live = { cert: join(folder, "live.crt"), key: join(folder, "live.key") };
  put(ca.issue());
});

function put({ cert, key }: KeyPairFiles): void {
  copyFileSync(cert, live.cert);
  copyFileSync(key, live.key);
}

/**
 * Opens a new TLS connection.
 * @returns the serial number of the server's certificate
 */
function newConnection(address: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const [host = "", port = ""] = address.split(":");
    const ALPNProtocols = ["h2", "http/1.1"];
    const socket = connect({ host, port: Number(port), ca: ca.pem, ALPNProtocols }, () => {
      const { raw } = socket.getPeerCertificate();
      socket.destroy();
      resolve(new X509Certificate(raw).serialNumber);
    });
    socket.once("error", reject);
  });
}

function connecting(address: string) {
  return startLoadLoop({ pauseMs: 0, lanes: PARALLEL }, () => newConnection(address));
}

/** Opens a Watch stream and keeps it open. `ends` records whether the stream has ended. */
async function openStream({ address }: SecureServer) {
  const ends: StreamEnd[] = [];
  const access = openControlPlaneAccess({ ca: ca.path }, systemClock, quietLog);
  await new Promise<void>((resolve) => {
    const hello = {
      agentId: "agent-1",
      isDataPlane: true,
      locality: NO_LOCALITY,
      softwareVersion: "1",
    };
    const stream = grpcWatchSource(access).open(destinationAt(address), hello, {
      welcome: () => resolve(),
      update: () => undefined,
      heartbeat: () => undefined,
      drain: () => undefined,
      end: (end) => ends.push(end),
    });
    onTestFinished(() => stream.close());
    stream.subscribe(true, []);
  });
  return { ends };
}

test("a server keeps serving while its certificate file is replaced before its key file", async () => {
  const server = await aSecureServer({ tls: live });
  const stream = await openStream(server);
  const clients = connecting(server.address);
  await waitUntil("some connections before", () => clients.endedCount > 50, {
    timeoutMs: NOTICED_WITHIN_MS,
  });

  const next = ca.issue();
  const before = await newConnection(server.address);
  copyFileSync(next.cert, live.cert);
  // The new certificate is in place but its key is not, so a reload keeps the previous pair.
  expect(() => server.security.reload()).toThrow("does not belong to the certificate");
  expect(await newConnection(server.address)).toBe(before);
  rmSync(live.key);
  expect(() => server.security.reload()).toThrow("there is no such file");
  const since = clients.endedCount;
  await waitUntil("connections in between", () => clients.endedCount > since + 100, {
    timeoutMs: NOTICED_WITHIN_MS,
  });
  copyFileSync(next.key, live.key);
  const after = await waitUntil(
    "the new certificate",
    async () => {
      const serial = await newConnection(server.address);
      return serial !== before && serial;
    },
    { timeoutMs: NOTICED_WITHIN_MS },
  );
  const until = clients.endedCount;
  await waitUntil("connections after", () => clients.endedCount > until + 50, {
    timeoutMs: NOTICED_WITHIN_MS,
  });
  await clients.stop();

  expect(clients.failures).toEqual([]);
  expect(clients.endedCount).toBeGreaterThan(200);
  expect(stream.ends).toEqual([]);
  expect(after).toBe(await newConnection(server.address));
});

test("an HTTP port serves a reloaded certificate, and keeps the previous one if the new file is invalid", async () => {
  const server = await aSecureServer({ tls: live });
  const pages = { "/healthz": () => ({ status: 200, body: "ok\n" }) };
  const admin = await startAdminPort("127.0.0.1:0", pages, { security: server.security });
  onTestFinished(() => admin.stop());
  const clients = connecting(admin.address);
  const before = await newConnection(admin.address);
  writeFileSync(live.cert, "half a file");
  expect(() => server.security.reload()).toThrow("it is not PEM");
  expect(await newConnection(admin.address)).toBe(before);
  put(ca.issue());
  server.security.reload();
  expect(await newConnection(admin.address)).not.toBe(before);
  await clients.stop();
  expect(clients.failures).toEqual([]);
});

test("during a CA rollover, clients of both CAs are accepted while both CAs are in the bundle", async () => {
  const folder = scratchFolder();
  const bundle = join(folder, "clients.crt");
  const next = new TestCa(folder, "next");
  const list = async (client: KeyPairFiles): Promise<string> => {
    const access = openControlPlaneAccess({ ca: ca.path, ...client }, systemClock, quietLog);
    const api = connectApi(server.address, access);
    return await api.registry
      .listServices({ namespace: "" })
      .then(
        () => "in",
        () => "out",
      )
      .finally(() => api.close());
  };
  const [oldClient, newClient] = [ca.issue(), next.issue()];
  writeFileSync(bundle, ca.pem);
  const server = await aSecureServer({ tls: { ...live, clientCa: bundle } });
  expect([await list(oldClient), await list(newClient)]).toEqual(["in", "out"]);
  writeFileSync(bundle, ca.pem + next.pem);
  server.security.reload();
  expect([await list(oldClient), await list(newClient)]).toEqual(["in", "in"]);
  writeFileSync(bundle, next.pem);
  server.security.reload();
  expect([await list(oldClient), await list(newClient)]).toEqual(["out", "in"]);
});
