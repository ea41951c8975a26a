import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect, nkeys } from "nats";
import { beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { connectApi } from "../../../src/client/grpc/api-client.ts";
import { markedCodeBlocksIn } from "../../support/docs/text-fences.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { TestCa } from "../../support/identity/certificates.ts";
import { aRunningServer } from "../../support/mesh/mesh.ts";
import { natsCredentials } from "../../support/replication/nats-credentials.ts";
import { findNatsServer, NatsServerProcess } from "../../support/replication/nats-server.ts";

/** Tests every NATS configuration shown in docs/tasks/nats.md with real replicas. */

const DOC = "docs/tasks/nats.md";

beforeEach(() => {
  vi.stubEnv("WEIR_LOG_LEVEL", "silent");
});

function documented(kind: string, name: string): string {
  const text = markedCodeBlocksIn(DOC, kind).get(name);
  if (text === undefined) throw new Error(`${DOC} has no <!-- ${kind}: ${name} -->`);
  return text;
}

/** Inlines the documented permissions file in place of its `include`. */
function withPermissions(text: string): string {
  const folder = scratchFolder();
  const path = join(folder, "weir-permissions.conf");
  writeFileSync(path, documented("nats", "permissions"));
  // NATS resolves includes relative to the configuration file, which the test writes to another folder.
  return text.replaceAll('include "weir-permissions.conf"', documented("nats", "permissions"));
}

async function natsWith(config: string): Promise<NatsServerProcess> {
  const server = await NatsServerProcess.start({ config, hasJetStream: true });
  onTestFinished(() => server.stop());
  return server;
}

/** Converts a documented command line to settings, replacing the values that are keys of `files`. */
function flagsOf(name: string, files: Readonly<Record<string, string>>): Record<string, string> {
  const words = documented("flags", name).replaceAll("\\\n", " ").trim().split(/\s+/).slice(2);
  const flags: Record<string, string> = {};
  for (let at = 0; at < words.length; at += 2) {
    const flag = (words[at] ?? "").replace(/^--/, "");
    const setting = flag.replaceAll(/-(\w)/g, (_, letter: string) => letter.toUpperCase());
    const value = words[at + 1] ?? "";
    flags[setting] = files[value] ?? value;
  }
  return flags;
}

/** Checks that two replicas find each other and share a policy, without any NATS permission error. */
async function replicasWork(flags: Readonly<Record<string, string>>): Promise<void> {
  const servers = [
    await aRunningServer({ ...flags, replicaId: "one" }),
    await aRunningServer({ ...flags, replicaId: "two" }),
  ];
  const [one, two] = servers.map(({ grpcAddress }) => connectApi(grpcAddress));
  if (one === undefined || two === undefined) throw new Error("two replicas");
  onTestFinished(() => {
    one.close();
    two.close();
  });
  await waitUntil("both see two members in sync", async () => {
    const views = await Promise.all([one.admin.listMembers({}), two.admin.listMembers({})]);
    return views.every(({ members, isSynced }) => members.length === 2 && isSynced);
  });
  const policy = { namespace: "default", service: "orders", balancing: "peak_ewma" };
  const unset = { etag: "", revision: 0n, changedAt: undefined, changedBy: "" };
  const request = { policy: { ...policy, ...unset }, validateOnly: false, requestId: "once" };
  await waitUntil("a policy is stored", async () => {
    return await one.policies.applyPolicy(request);
  });
  await waitUntil("the other replica was told", async () => {
    return (await two.policies.listPolicies({ namespace: "" })).policies.length === 1;
  });
  await waitUntil("one of them leads", async () => {
    return (await one.admin.listMembers({})).leader !== "";
  });
  for (const api of [one, two]) {
    const { bus } = await api.admin.listMembers({});
    expect(bus).toMatchObject({ isConnected: true, denied: [], lastProblem: "" });
  }
}

function fileOf(content: string): string {
  const path = join(scratchFolder(), "secret");
  writeFileSync(path, content);
  return path;
}

describe.skipIf(findNatsServer() === undefined)("the configurations of docs/tasks/nats.md", () => {
  test("the documented NATS password configuration works with exactly the documented permissions", async () => {
    const nats = await natsWith(withPermissions(documented("nats", "password")));
    const files = {
      "nats://10.0.0.1:4222": nats.url,
      "/etc/weir/nats-password": fileOf("change-me\n"),
    };
    await replicasWork(flagsOf("password", files));
  });

  test("the documented NATS permissions allow flow control subjects in both the old and the new format", async () => {
    const nats = await natsWith(withPermissions(documented("nats", "password")));
    const connection = await connect({ servers: nats.url, user: "weir", pass: "change-me" });
    onTestFinished(() => connection.close());
    const refusals = connection.status()[Symbol.asyncIterator]();
    for (const scope of ["", "_.ACCOUNT.", "hub.ACCOUNT."]) {
      connection.publish(`$JS.FC.${scope}KV_weir-prod-policies.consumer.1`);
    }
    connection.publish("$JS.FC.KV_others.consumer.1");
    const { value: first } = await refusals.next();
    expect(first?.permissionContext?.subject).toBe("$JS.FC.KV_others.consumer.1");
  });

  test("the documented NATS nkey configuration works", async () => {
    const key = nkeys.createUser();
    const shown = withPermissions(documented("nats", "nkey"));
    const nats = await natsWith(shown.replace(/nkey: "U\w+"/, `nkey: "${key.getPublicKey()}"`));
    const files = {
      "nats://10.0.0.1:4222": nats.url,
      "/etc/weir/nats.nkey": fileOf(Buffer.from(key.getSeed()).toString()),
    };
    await replicasWork(flagsOf("nkey", files));
  });

  test("NATS operator credentials work with the documented permission subjects", async () => {
    const subjects = [...documented("nats", "permissions").matchAll(/"([^"]+)"/g)];
    const publish = subjects.map(([, subject = ""]) => subject);
    const { config, creds } = natsCredentials({ publish, subscribe: ["weir.prod.>"] });
    const nats = await natsWith(config);
    const files = { "nats://10.0.0.1:4222": nats.url, "/etc/weir/nats.creds": fileOf(creds) };
    await replicasWork(flagsOf("creds", files));
  });

  test("the documented NATS mutual TLS configuration works", async () => {
    const ca = new TestCa(scratchFolder());
    const server = ca.issue({ names: "IP:127.0.0.1" });
    const client = ca.issue({ commonName: "replica" });
    const shown = withPermissions(documented("nats", "tls"))
      .replace("/etc/nats/server.crt", server.cert)
      .replace("/etc/nats/server.key", server.key)
      .replace("/etc/nats/ca.crt", ca.path);
    const nats = await natsWith(shown);
    const files = {
      "tls://10.0.0.1:4222": nats.url.replace("nats://", "tls://"),
      "/etc/weir/nats-password": fileOf("change-me"),
      "/etc/weir/nats-ca.crt": ca.path,
      "/etc/weir/nats.crt": client.cert,
      "/etc/weir/nats.key": client.key,
    };
    await replicasWork(flagsOf("tls", files));
  });

  test("a replica reports the denied subject if a documented NATS permission is missing", async () => {
    const shown = withPermissions(documented("nats", "password"));
    const missing = shown.replace('subscribe: { allow: ["weir.prod.>"] }', "");
    expect(missing).not.toBe(shown);
    const nats = await natsWith(missing.replace('"weir.prod.>"', ""));
    const files = {
      "nats://10.0.0.1:4222": nats.url,
      "/etc/weir/nats-password": fileOf("change-me"),
    };
    const { grpcAddress } = await aRunningServer({
      ...flagsOf("password", files),
      replicaId: "one",
    });
    const api = connectApi(grpcAddress);
    onTestFinished(() => api.close());
    const denied = await waitUntil("it is told", async () => {
      const { bus } = await api.admin.listMembers({});
      return bus?.denied.find(({ subject }) => subject.startsWith("weir.prod."));
    });
    expect(denied.fix).toContain('allow: ["weir.prod.>"]');
  });

  test("replicas store policies on a three-server NATS cluster that is configured as documented", async () => {
    const ports = await Promise.all(Array.from({ length: 6 }, () => freePort()));
    const routes = ports.slice(3);
    const servers = await Promise.all(
      routes.map(async (route, index) => {
        const server = new ClusteredNats(index, ports, route);
        return await server.start();
      }),
    );
    const urls = servers.map(({ url }) => url).join(",");
    await replicasWork({
      cluster: "prod",
      nats: urls,
      natsUser: "weir",
      natsPasswordFile: fileOf("change-me"),
    });
  });
});

/** One NATS server of the documented cluster configuration, on loopback addresses. */
class ClusteredNats {
  readonly #config: string;
  readonly #port: number;

  constructor(index: number, ports: readonly number[], route: number) {
    this.#port = ports[index] ?? 0;
    const users = withPermissions(documented("nats", "password"));
    this.#config = documented("nats", "server")
      .replace('include "weir-users.conf"', users)
      .replace('"nats-1"', `"nats-${index + 1}"`)
      .replace(/^listen: .*$/m, "")
      .replace(/^http: .*$/m, "")
      .replace("/var/lib/nats", scratchFolder())
      .replace("10.0.0.1:6222", `127.0.0.1:${route}`)
      .replaceAll(/10\.0\.0\.(\d):6222/g, (_, host) => `127.0.0.1:${ports[2 + Number(host)]}`);
  }

  async start(): Promise<NatsServerProcess> {
    const server = await NatsServerProcess.start({ config: this.#config, port: this.#port }).catch(
      // Servers before 2.10 reject `sync_interval`, so retry without it.
      () => {
        const config = this.#config.replace(/^ *sync_interval: .*$/m, "");
        return NatsServerProcess.start({ config, port: this.#port });
      },
    );
    onTestFinished(() => server.stop());
    return server;
  }
}
