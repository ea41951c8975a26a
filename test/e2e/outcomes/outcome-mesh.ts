import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { Mesh } from "../../../src/apps/library/main.ts";
import { freeAddress } from "../../support/harness/free-port.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { trackWeirAlarms } from "../alarms/alert-trackers.ts";
import { type AgentProcess, startAgent } from "../harness/agents.ts";
import { startSecuredControlPlane } from "../harness/control-plane.ts";
import type { Stage } from "../harness/stage.ts";
import type { CallerEntryPoints } from "./counting-client.ts";
import { startInstances } from "./instances.ts";
import type { OutcomeTestCase } from "./situations.ts";

export const WAIT_TIMEOUT_MS = 120_000;

/** The small run's service retention. It is shorter than the measurement, so an empty service could be forgotten. */
const RETENTION = "30s";

export interface OutcomeMesh {
  readonly listeners: CallerEntryPoints;
  readonly admin: string;
  /** A bearer token with the reader role. */
  readonly token: string;
  /** The agents that register the instances that stop before the measurement. */
  readonly leaving: readonly AgentProcess[];
  /** Runs a command as the operator. @returns its output */
  weir(...args: string[]): Promise<string>;
  check(): ReturnType<Stage["command"]>;
}

/** Starts a strict mesh with the test cases' services, and an agent, a gateway and the library as callers. */
export async function startOutcomeMesh(
  stage: Stage,
  cells: readonly OutcomeTestCase[],
  isSmall: boolean,
): Promise<OutcomeMesh> {
  const edge = await freeAddress();
  const flags = isSmall
    ? ["--retention", RETENTION, "--alarms", (await trackWeirAlarms(stage)).path]
    : [];
  const plane = await startSecuredControlPlane(stage, { flags });
  const { address: controlPlane, adminAddress: admin, access, weir } = plane;
  const tokenOf = (...services: string[]) =>
    weir("token", "create", ...services.flatMap((service) => ["--service", service]));
  await waitUntil("the mesh is strict", () => weir("security", "strict"), {
    timeoutMs: WAIT_TIMEOUT_MS,
  });
  const resources = join(stage.directory, "resources.yaml");
  await writeFile(resources, documentsOf(cells));
  await weir("apply", "-f", resources);

  const ports = await startInstances(stage);
  const provide = async (id: string, own: readonly OutcomeTestCase[]): Promise<AgentProcess> => {
    const instances = own.map(({ service, protocol }) => ({
      service,
      id,
      probe: { none: true },
      ports: [{ name: "main", port: ports[protocol], protocol }],
    }));
    const join = await tokenOf(...own.map(({ service }) => service));
    return startAgent(stage, { id, controlPlane, config: { join, instances } });
  };
  // A join token covers at most 16 services.
  const groups = Map.groupBy(
    cells,
    ({ situation, way, shape }) => `${way}-${situation.isGone ? "leaving" : shape}`,
  );
  const leaving: AgentProcess[] = [];
  for (const [name, own] of groups) {
    const provider = await provide(`at-${name}`, own);
    if (own[0]?.situation.isGone) leaving.push(provider);
  }

  const servicesBy = (way: OutcomeTestCase["way"]) =>
    cells.flatMap((cell) => (cell.way === way ? cell.service : []));
  const caller = { timeouts: { connect: "10s" } };
  const config = { ...caller, join: await tokenOf("web"), subscribe: servicesBy("agent") };
  const agent = await startAgent(stage, { id: "web", controlPlane, config });
  const gatewayAdmin = await freeAddress();
  stage.weir("gateway", [
    ...["gateway", "--route", "edge", "--http", edge, "--admin", gatewayAdmin],
    ...["--state-dir", "gateway", "--server", controlPlane, "--timeouts-connect", "10s"],
    ...["--join", await tokenOf("edge")],
  ]);
  await waitUntil(
    "the gateway is ready",
    async () => {
      return (await fetch(`http://${gatewayAdmin}/ready`)).ok;
    },
    { timeoutMs: WAIT_TIMEOUT_MS },
  );
  const library = await Mesh.connect({
    ...caller,
    controlPlane: [controlPlane],
    subscribe: servicesBy("library"),
    join: await tokenOf("shop"),
    stateDir: join(stage.directory, "library"),
    timeoutMs: WAIT_TIMEOUT_MS,
  });
  stage.onClose(() => library.close());
  return {
    listeners: { agent: new URL(agent.origin).host, gateway: edge, dispatcher: library.dispatcher },
    token: await weir("token", "create", "--role", "reader", "--name", "monitor", "--bearer"),
    leaving,
    admin,
    weir,
    check: () => stage.command(["check", "-o", "json", ...access]),
  };
}

function documentsOf(cells: readonly OutcomeTestCase[]): string {
  const rules = cells.map(({ service }) => ({
    matches: [{ host: `${service}.test` }],
    backends: [{ service }],
  }));
  const own = cells.flatMap(({ service: name, situation: { resource } }) =>
    resource ? { ...resource, name } : [],
  );
  const all = [...own, { kind: "Route", name: "edge", spec: { rules } }];
  return all.map((document) => JSON.stringify(document)).join("\n---\n");
}
