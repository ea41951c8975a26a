import { isDeepStrictEqual } from "node:util";
import { installCondaProgram } from "../../e2e/harness/conda-program.ts";
import { startControlPlane } from "../../e2e/harness/control-plane.ts";
import type { Stage } from "../../e2e/harness/stage.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import type { ProbeComparison } from "./comparison.ts";
import { healthCheckProbes } from "./consul-checks.ts";
import { commandProbes, dnsProbes } from "./consul-clients.ts";
import { catalogProbes, queryProbes, registrationProbes } from "./consul-reference.ts";
import { sequenceProbes } from "./consul-sequences.ts";
import { type ConsulComparer, ConsulTestClient } from "./consul-side.ts";

/** The time to wait for a real Consul agent, which updates its catalog shortly after responding. */
const SYNC_MS = 1_500;

export async function compareWithConsul(stage: Stage): Promise<ProbeComparison[]> {
  const program = await installCondaProgram("consul", "1.7.3");
  const [real, weir] = [await startConsul(stage, program), await startWeir(stage, program)];
  const all: ProbeComparison[] = [];
  const both = (ask: (side: ConsulTestClient) => Promise<unknown>) =>
    Promise.all([ask(real), ask(weir)]);
  const prober: ConsulComparer = {
    async write(name, ask) {
      const [theirs, ours] = await both(ask);
      all.push({ probe: `consul/${name}`, real: theirs, weir: ours });
    },
    async read(name, ask) {
      const untilMs = performance.now() + SYNC_MS;
      let [theirs, ours] = await both(ask);
      while (!isDeepStrictEqual(theirs, ours) && performance.now() < untilMs) {
        await new Promise((resolve) => setTimeout(resolve, 25));
        [theirs, ours] = await both(ask);
      }
      all.push({ probe: `consul/${name}`, real: theirs, weir: ours });
    },
    async prepare(ask) {
      await both(ask);
    },
  };
  const parts = [
    registrationProbes,
    queryProbes,
    catalogProbes,
    healthCheckProbes,
    dnsProbes,
    commandProbes,
    sequenceProbes,
  ];
  for (const part of parts) {
    await part(prober);
    await both((side) => side.clear());
  }
  return all;
}

/** Starts Consul with its address as its node name, because Weir names nodes by address. */
async function startConsul(stage: Stage, program: string): Promise<ConsulTestClient> {
  const [http, dns] = [await freePort(), await freePort()];
  const ports = {
    http,
    dns,
    server: await freePort(),
    "serf-lan": await freePort(),
    "serf-wan": -1,
    grpc: -1,
  };
  stage.spawnCommand("consul", [
    ...[
      program,
      "agent",
      "-dev",
      "-bind",
      "127.0.0.1",
      "-client",
      "127.0.0.1",
      "-node",
      "127.0.0.1",
    ],
    ...[
      "-hcl",
      "disable_update_check=true",
      "-hcl",
      'check_update_interval="0s"',
      "-log-level",
      "warn",
    ],
    ...Object.entries(ports).flatMap(([name, port]) => [`-${name}-port`, String(port)]),
  ]);
  return waitUntilListed(new ConsulTestClient(http, dns, program));
}

async function startWeir(stage: Stage, program: string): Promise<ConsulTestClient> {
  const [http, dns] = [await freePort(), await freePort()];
  const flags = ["--consul", `127.0.0.1:${http}`, "--dns", `127.0.0.1:${dns}`];
  await startControlPlane(stage, { settleAfter: "0s", flags });
  return waitUntilListed(new ConsulTestClient(http, dns, program));
}

async function waitUntilListed(side: ConsulTestClient): Promise<ConsulTestClient> {
  await waitUntil("a server lists itself", async () => {
    const { body } = await side.get("catalog/service/consul");
    return Array.isArray(body) && body.length > 0;
  });
  return side;
}
