import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freeAddress } from "../support/harness/free-port.ts";
import { waitUntil } from "../support/harness/wait-until.ts";
import { WeirProcess } from "../support/programs/weir-process.ts";
import { NatsServerProcess } from "../support/replication/nats-server.ts";

const REQUEST_EVERY_MS = 100;

/**
 * The sample mesh's ports. `grpc`, `admin`, `consul` and `dns` belong to the first replica, `agent` and `listen` to the
 * agent, and `monitor` to NATS. Nothing listens on `closed`.
 */
const PORTS = [
  "grpc",
  "admin",
  "consul",
  "dns",
  "agent",
  "listen",
  "monitor",
  "service",
  "closed",
] as const;

export type SampleMeshPort = (typeof PORTS)[number];

/** Two replicas, an agent with traffic, a policy and an alarm, so that every command and page has output. */
export interface SampleMesh {
  /** The `host:port` address of each port. */
  readonly at: Readonly<Record<SampleMeshPort, string>>;
  /** Starts `weir ARGS` in the mesh's folder, with the first replica as its server. */
  weir(args: readonly string[]): WeirProcess;
  stop(): Promise<void>;
}

const portOf = (at: string): number => Number(at.split(":")[1]);

export async function startSampleMesh(): Promise<SampleMesh> {
  const folder = mkdtempSync(join(tmpdir(), "weir-compat-"));
  const at = {} as Record<SampleMeshPort, string>;
  for (const name of PORTS) at[name] = await freeAddress();
  const nats = await NatsServerProcess.start({
    hasJetStream: true,
    config: `http: "${at.monitor}"`,
  });
  const service = createServer((_, response) => response.end("ok")).listen(
    portOf(at.service),
    "127.0.0.1",
  );
  const running: WeirProcess[] = [];
  const weir = (args: readonly string[]): WeirProcess => {
    const process = new WeirProcess(args, { cwd: folder, env: { WEIR_SERVER: at.grpc } });
    running.push(process);
    return process;
  };
  const traffic = setInterval(() => {
    fetch(`http://${at.listen}/orders`)
      .then((response) => response.text())
      .catch(() => undefined);
  }, REQUEST_EVERY_MS);
  const stop = async (): Promise<void> => {
    clearInterval(traffic);
    await Promise.all(running.map((process) => process.end("SIGKILL")));
    service.close();
    await nats.stop();
    rmSync(folder, { recursive: true, force: true });
  };
  try {
    writeFiles(folder, at);
    const replica = (id: string, grpc: string, admin: string, ...more: string[]) =>
      weir([
        ...["server", "--replica-id", id, "--listen", grpc, "--admin", admin],
        ...[
          "--nats",
          nats.url,
          "--state-dir",
          id,
          "--settle-after",
          "0s",
          "--alarms",
          "alarms.yaml",
          ...more,
        ],
      ]);
    replica(
      "one",
      at.grpc,
      at.admin,
      "--advertise",
      at.grpc,
      "--consul",
      at.consul,
      "--dns",
      at.dns,
    );
    // The second replica advertises no address, so that the agent stays connected to the first.
    replica("two", await freeAddress(), await freeAddress());
    weir(["agent", "--config", "agent.yaml"]);
    await waitUntil("both replicas are settled and requests pass", async () => {
      const { members } = (await (await fetch(`http://${at.admin}/members`)).json()) as {
        members: { isSettled: boolean }[];
      };
      const isSettled = members.filter((member) => member.isSettled).length === 2;
      return isSettled && (await fetch(`http://${at.listen}/orders`)).ok;
    });
    await waitUntil(
      "the policy is applied",
      async () => (await weir(["policy", "apply", "-f", "orders.yaml"]).exited) === 0,
    );
    return { at, weir, stop };
  } catch (error) {
    await stop();
    throw new Error(`${error}\n${running.map(({ stderr }) => stderr.slice(-1_000)).join("\n")}`);
  }
}

function writeFiles(folder: string, at: SampleMesh["at"]): void {
  const probe = { tcp: true, interval: "200ms", rise: 1 };
  const orders = {
    service: "orders",
    port: portOf(at.service),
    probe,
    metadata: { version: "v1" },
    lease: "5m",
  };
  const files = {
    "agent.yaml": {
      id: "web",
      controlPlane: [at.grpc],
      listen: at.listen,
      admin: at.agent,
      locality: { region: "eu", zone: "a" },
      subscribe: ["orders", "broken"],
      routes: [{ pathPrefix: "/orders", service: "orders" }],
      instances: [
        { ...orders, id: "orders-1", defaults: { policy: "random" } },
        { ...orders, id: "orders-2", priority: 1, defaults: { policy: "random" } },
        { service: "broken", id: "broken-1", port: portOf(at.closed), probe, lease: "5m" },
      ],
    },
    "alarms.yaml": {
      // This URL returns an error, so that the alarm channel pages show a delivery failure.
      webhook: { url: `http://${at.admin}/no-such-page` },
      groupWait: "0s",
      rules: { "service-without-endpoints": { for: "0s" } },
    },
    "orders.yaml": { service: "orders", balancing: "peak_ewma" },
    "desks.yaml": { kind: "Policy", name: "desks", spec: { balancing: "random" } },
    "carts.yaml": { service: "carts", balancing: "random" },
  };
  for (const [name, content] of Object.entries(files))
    writeFileSync(join(folder, name), JSON.stringify(content));
}
