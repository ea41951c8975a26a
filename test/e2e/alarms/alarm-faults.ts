import { fileURLToPath } from "node:url";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { startAgent } from "../harness/agents.ts";
import type { Stage } from "../harness/stage.ts";
import type { AlarmMesh, StandaloneServer } from "./alarm-mesh.ts";

const SHOP = fileURLToPath(new URL("../harness/shop-worker.ts", import.meta.url));

/** A fault to inject into a mesh, and the single alert that must report it. */
export interface AlarmFault {
  readonly name: string;
  /** The alert's name in packaging/prometheus/alerts.yml. */
  readonly alert: string;
  /** The id of the corresponding built-in alarm rule. */
  readonly rule: string;
  make(): Promise<void> | void;
  repair(): Promise<void> | void;
}

export function serviceAlarmFaults({ orders }: AlarmMesh): AlarmFault[] {
  return [
    {
      name: "every request fails",
      alert: "WeirServiceFailing",
      rule: "service-errors",
      make: () => orders.answers(500),
      repair: () => orders.answers(200),
    },
    {
      name: "every request takes three seconds",
      alert: "WeirServiceSlow",
      rule: "service-slow",
      make: () => orders.takes(3_000),
      repair: () => orders.takes(0),
    },
    {
      name: "the only instance no longer listens",
      alert: "WeirServiceEmpty",
      rule: "service-without-endpoints",
      make: () => orders.stop(),
      repair: () => orders.again(),
    },
  ];
}

/** Returns faults of the control plane's clients: agents and instances. */
export async function clientAlarmFaults(
  stage: Stage,
  { replicas, mesh }: AlarmMesh,
): Promise<AlarmFault[]> {
  const [controlPlane = ""] = replicas.map(({ address }) => address);
  const config = { subscribe: ["news"] };
  const agent = await startAgent(stage, { id: "web", controlPlane, config });
  const stock = stage.script("stock", SHOP, [controlPlane, "stock", "s-1,s-2,s-3"]);
  await new Promise<void>((resolve) => stock.child.stdout?.once("data", () => resolve()));
  let news: { close(): Promise<unknown> } | undefined;
  return [
    {
      name: "an agent is frozen",
      alert: "WeirAgentsBehind",
      rule: "agent-stale",
      async make() {
        agent.program().signal("SIGSTOP");
        news = await mesh.register({ service: "news", port: 9 });
      },
      async repair() {
        agent.program().signal("SIGCONT");
        await news?.close();
      },
    },
    {
      name: "all instances of a service go silent at once",
      alert: "WeirExpiryFrozen",
      rule: "expiry-frozen",
      make: () => stock.signal("SIGSTOP"),
      repair: () => stock.signal("SIGCONT"),
    },
  ];
}

/** Returns faults of the replicas and of NATS. */
export function clusterAlarmFaults({ replicas, nats, permit, time }: AlarmMesh): AlarmFault[] {
  const [first, ...others] = nats;
  const last = replicas.at(-2);
  return [
    {
      name: "a replica is killed",
      alert: "WeirReplicaDown",
      rule: "member-dead",
      make: () => last?.kill(),
      repair: () => last?.restart(),
    },
    {
      name: "a replica's clock is two seconds ahead",
      alert: "WeirClockWrong",
      rule: "member-clock",
      make: () => time.set(2),
      repair: () => time.set(0),
    },
    {
      name: "NATS is down",
      alert: "WeirNatsDisconnected",
      rule: "nats-unreachable",
      make: () => first?.kill(),
      repair: () => first?.start(),
    },
    {
      name: "NATS denies a subject",
      alert: "WeirNatsPermissionMissing",
      rule: "nats-permission",
      make: () => permit('"weir.weir.v1.*.traffic.>"'),
      repair: () => permit(""),
    },
    {
      name: "two of three NATS servers are down",
      alert: "WeirPoliciesReadOnly",
      rule: "policies-read-only",
      make: async () => void (await Promise.all(others.map((server) => server.kill()))),
      repair: async () => void (await Promise.all(others.map((server) => server.start()))),
    },
  ];
}

/** Returns faults of a standalone server. */
export function standaloneAlarmFaults({ certify, disk, change }: StandaloneServer): AlarmFault[] {
  return [
    {
      name: "a certificate ends in five days",
      alert: "WeirCertificateExpires",
      rule: "certificate-expires-soon",
      make: () => certify(5),
      repair: () => certify(30),
    },
    {
      name: "a disk is full",
      alert: "WeirReplicaDegraded",
      rule: "server-degraded",
      async make() {
        disk.fill();
        await waitUntil("a change cannot be written", async () => {
          await change();
          return true;
        });
      },
      repair: () => disk.free(),
    },
  ];
}
