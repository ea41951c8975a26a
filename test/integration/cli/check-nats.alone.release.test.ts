import { beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import type { RunningServer } from "../../../src/apps/control-plane/main.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { aRunningServer } from "../../support/mesh/mesh.ts";
import { WEIR_VERSION } from "../../support/programs/version.ts";
import { runWeirCheck, type WeirCheckResult } from "../../support/programs/weir-check.ts";
import { WeirProcess } from "../../support/programs/weir-process.ts";
import { startNatsServer } from "../../support/replication/nats-bus.ts";
import { findNatsServer } from "../../support/replication/nats-server.ts";

/** The findings that may appear for a single, newly started server when NATS is healthy. */
const SINGLE_SERVER_FINDINGS = [
  ...["cluster-alone", "advertise-missing", "nothing-registered", "no-agents"],
  "server-unsettled",
];

beforeEach(() => {
  vi.stubEnv("WEIR_LOG_LEVEL", "silent");
});

async function aReplica(replicaId: string, nats: string, more: Record<string, string> = {}) {
  return aRunningServer({ replicaId, nats, stateDir: scratchFolder(), ...more }, WEIR_VERSION);
}

/** Repeats `weir check` until it reports a finding. @param id the finding id, or alternatives separated by `|` */
async function checkUntil(
  { grpcAddress }: RunningServer,
  id: string,
  ...more: readonly string[]
): Promise<WeirCheckResult> {
  const wanted = id.split("|");
  const runRound = async (): Promise<WeirCheckResult | undefined> => {
    const run = await runWeirCheck("--server", grpcAddress, ...more);
    return run.ids.some((found) => wanted.includes(found)) ? run : undefined;
  };
  const found = await waitUntil(`weir check says ${id}`, runRound);
  if (found === undefined) throw new Error("it was found");
  return found;
}

async function page({ adminAddress }: RunningServer, path: string): Promise<string> {
  return (await fetch(`http://${adminAddress}${path}`)).text();
}

describe.skipIf(findNatsServer() === undefined)("weir check on a cluster", () => {
  test("weir check reports an unreachable NATS server", async () => {
    const server = await aReplica("one", `nats://127.0.0.1:${await freePort()}`);
    const run = await checkUntil(server, "nats-unreachable");
    expect(run.of("nats-unreachable")).toMatch(/nothing listens there.* \| nc -vz/);
    expect(run.ids).not.toContain("server-degraded");
    expect(run.ids).not.toContain("policies-read-only");
    expect(run.exit).toBe(1);
  });

  test("weir check reports a NATS authentication failure", async () => {
    const nats = await startNatsServer({ config: "authorization { user: a, password: b }" });
    const run = await checkUntil(await aReplica("one", nats.url), "nats-auth");
    expect(run.of("nats-auth")).toMatch(/--nats-creds FILE/);
  });

  test("weir check reports missing NATS permissions, a small max_payload and an unsafe sync interval", async () => {
    const monitor = `127.0.0.1:${await freePort()}`;
    const nats = await startNatsServer({
      hasJetStream: true,
      config: [
        `http: "${monitor}"`,
        'authorization { users: [{ user: a, password: b, permissions: { publish: ["weir.other.>"], subscribe: ["weir.other.>"] } }] }',
        "max_payload: 32KB",
      ].join("\n"),
    });
    const server = await aReplica("one", nats.url.replace("//", "//a:b@"));
    const run = await checkUntil(server, "nats-permission", "--nats-monitor", monitor);
    expect(run.of("nats-permission")).toMatch(
      /lacks the subscribe permission .*allow: \["weir\.weir\.>"\]/,
    );
    expect(run.of("nats-max-payload")).toMatch(/32768 bytes/);
    expect(run.of("policies-forbidden")).toMatch(/\$JS\.API/);
    expect(run.of("nats-sync-interval")).toMatch(/sync_interval: always/);
  });

  test("weir check reports that JetStream is disabled", async () => {
    const nats = await startNatsServer();
    const server = await aReplica("one", nats.url);
    const run = await checkUntil(server, "jetstream-off");
    expect(run.of("jetstream-off")).toMatch(/jetstream \{ store_dir/);
    // Poll, because the replica is also reported as isolated until its next membership check.
    const found = async () =>
      (await runWeirCheck("--server", server.grpcAddress)).ids.filter(
        (id) => !SINGLE_SERVER_FINDINGS.includes(id),
      );
    await waitUntil(async () => expect(await found()).toEqual(["jetstream-off"]));
  });

  test("weir check accepts two healthy replicas, and reports a killed replica", async () => {
    const nats = await startNatsServer({ hasJetStream: true });
    const [here, there] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
    const one = await aReplica("one", nats.url, { listen: here, advertise: here });
    const two = new WeirProcess([
      ...["server", "--replica-id", "two", "--nats", nats.url, "--listen", there],
      ...["--admin", "127.0.0.1:0", "--advertise", there, "--settle-after", "0s"],
    ]);
    onTestFinished(async () => {
      await two.end("SIGKILL");
    });
    await waitUntil("both are in step", async () => {
      const metrics = await page(one, "/metrics");
      return /cluster_peer_agrees\{peer="two"\} 1/.test(metrics);
    });
    await waitUntil("it is ready", async () =>
      /\[\+\]synced ok\n.*\n\[\+\]bus ok\n/.test(await page(one, "/readyz?verbose")),
    );
    // The replicas may settle at different times.
    await waitUntil(async () =>
      expect((await runWeirCheck("--server", here)).ids).toEqual(["nothing-registered"]),
    );
    const members = new WeirProcess(["members", "--server", here, "-o", "json"]);
    expect(await members.exited).toBe(0);
    expect(JSON.parse(members.stdout)).toMatchObject({
      members: [
        { id: "one", isSelf: true },
        { id: "two", state: "ALIVE", address: there, digest: "agrees" },
      ],
      bus: { isConnected: true, server: nats.url },
    });
    await two.end("SIGKILL");
    const run = await checkUntil(one, "member-suspect|member-dead");
    expect(run.of("member-suspect") + run.of("member-dead")).toMatch(
      /^(replica|server) two .*last heartbeat/,
    );
  });
});
